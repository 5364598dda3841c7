package repair

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit/images"
	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/internal/expiry/expirytest"
	"strandline/internal/hold"
	"strandline/internal/peer"
	"strandline/internal/ratelimit"
	"strandline/metadata/catalog"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
	"strandline/tiering/remotelog"
	"strandline/tiering/segmentobject"
	"strandline/tiering/sweep"
	"strandline/tiering/verify"
)

const (
	uploadedRecords = 3
	uploadedEpoch   = 1
	currentEpoch    = 5
)

// world is a partition with replicas on the brokers 1 and 2, and one uploaded object.
type world struct {
	t       *testing.T
	tp      cluster.TopicPartition
	images  *images.Builder
	network *memnet.Net
	store   objstore.Store
	owner   *location.Ownership
	catalog *tiertest.Catalog
	// producer, if set, writes all records in one transaction that stays open.
	producer *recordbatch.Producer
	original catalog.Segment
}

func newWorld(t *testing.T, producer *recordbatch.Producer) *world {
	w := &world{
		t:        t,
		images:   images.New(t),
		network:  memnet.New(),
		store:    mem.New(),
		catalog:  tiertest.NewCatalog(),
		producer: producer,
	}
	w.images.AddBroker(command.BrokerRegistered{ID: 1})
	w.images.AddBroker(command.BrokerRegistered{ID: 2})
	w.tp = w.images.AddTopic(command.TopicCreated{Name: "t"}, images.Healthy(1, 2))
	w.owner = location.NewOwnership(location.OwnershipConfig{Store: w.store, ClusterID: "c"})
	w.catalog.SetEpoch(w.tp, currentEpoch)
	w.upload()
	w.original = w.live()
	return w
}

func (w *world) batch(offset cluster.Offset, epoch cluster.LeaderEpoch) recordbatch.Batch {
	o := recordbatch.Options{BaseOffset: offset, LeaderEpoch: epoch}
	if w.producer != nil {
		o.Producer = &recordbatch.Producer{ID: w.producer.ID, BaseSequence: int32(offset)}
		o.Transactional = true
	}
	b := recordbatch.NewBuilder(o)
	b.Add(1000, nil, fmt.Append(nil, "value ", offset))
	return b.Build()
}

func (w *world) uploadedBatches() (data []byte) {
	for offset := range cluster.Offset(uploadedRecords) {
		data = append(data, w.batch(offset, uploadedEpoch)...)
	}
	return data
}

func (w *world) upload() {
	ctx := w.t.Context()
	layout, err := w.owner.Check(ctx)
	require.NoError(w.t, err)
	id := cluster.NewSegmentID()
	data := w.uploadedBatches()
	object, err := segmentobject.Build(ctx, segmentobject.Source{
		TopicName:   "t",
		Topic:       w.tp.Topic,
		Segment:     id,
		End:         uploadedRecords,
		LeaderEpoch: currentEpoch,
		Batches:     bytes.NewReader(data),
		Bytes:       int64(len(data)),
		Created:     time.Now(),
		Epochs:      []leaderepoch.Entry{{Epoch: uploadedEpoch}},
	})
	require.NoError(w.t, err)
	span := request.SegmentSpan{ID: id, End: uploadedRecords, LeaderEpoch: currentEpoch, Location: layout.Location}
	span.Key = layout.SegmentKey(w.tp, 0, id)
	_, err = w.store.Put(ctx, span.Key, object, object.PutOptions())
	require.NoError(w.t, err)
	deadline := time.Now().Add(time.Hour)
	for _, req := range []request.Request{
		request.StartSegment{Partition: w.tp, LeaderEpoch: currentEpoch, Span: span, Deadline: deadline},
		request.PublishSegment{Partition: w.tp, LeaderEpoch: currentEpoch, ID: id, Object: object.Summary()},
	} {
		_, err = w.catalog.Submit(ctx, req)
		require.NoError(w.t, err)
	}
}

func (w *world) live() catalog.Segment {
	s, found, err := w.catalog.FindOffset(w.tp, uploadedRecords-1)
	require.NoError(w.t, err)
	require.True(w.t, found)
	return s
}

func (w *world) loseObject() {
	require.NoError(w.t, w.store.Delete(w.t.Context(), w.original.Key))
}

func (w *world) storedSegments() (keys []string) {
	for info, err := range w.store.List(w.t.Context(), "", "") {
		require.NoError(w.t, err)
		if strings.HasSuffix(info.Key, manifest.SegmentSuffix) {
			keys = append(keys, info.Key)
		}
	}
	return keys
}

// broker is a Repairer whose rounds the test runs.
type broker struct {
	*Repairer
	w       *world
	replica *partition.Partition
	// witnesses are the brokers that must confirm an upload (M5).
	witnesses []location.Broker
	wholeLogs request.WholeLogs
}

func endpointOf(id cluster.BrokerID) peer.Endpoint {
	return peer.Endpoint{Node: id, Address: fmt.Sprintf("b%d:1", id)}
}

func (w *world) newMesh(id cluster.BrokerID) *peer.Mesh {
	host := w.network.Host(fmt.Sprint("b", id))
	listener, err := host.Listen(":1")
	require.NoError(w.t, err)
	mesh := peer.New(host, peer.Identity{Node: id})
	mesh.Split(listener, peer.InterBroker, peer.Guard{})
	mesh.ResolveBrokers(func(to cluster.BrokerID) (peer.Endpoint, bool) { return endpointOf(to), true })
	w.t.Cleanup(func() { require.NoError(w.t, mesh.Close()) })
	return mesh
}

func (w *world) newBroker(id cluster.BrokerID) *broker {
	b := &broker{w: w}
	fs := disktest.NewCrash(1)
	require.NoError(w.t, disk.EnsureDir(fs, "/data"))
	succeed := func(context.Context) error { return nil }
	cfg := Config{
		Self:           id,
		Store:          w.store,
		Ownership:      w.owner,
		Remote:         remotelog.New(remotelog.Config{Store: w.store, Catalog: w.catalog}),
		Image:          w.images.Image,
		Catalog:        w.catalog,
		Submitter:      w.catalog,
		CatchUp:        succeed,
		Mesh:           w.newMesh(id),
		Files:          location.Files{FS: fs, Ballast: fs, MetadataDir: "/data"},
		Replica:        func(cluster.TopicPartition) (*partition.Partition, bool) { return b.replica, true },
		WholeLogs:      func(context.Context, cluster.TopicID) request.WholeLogs { return b.wholeLogs },
		Permit:         func() *hold.Hold { return nil },
		Limit:          &ratelimit.Limiter{},
		Scratch:        func(int64) (disk.File, error) { return fs.Create("/data/scratch") },
		UploadDeadline: time.Hour,
		Logger:         slog.New(slog.NewTextHandler(w.t.Output(), nil)),
		Expiry:         expirytest.Clock(time.Now),
	}
	cfg.Checker = location.NewChecker(location.CheckerConfig{
		Mesh:   cfg.Mesh,
		Store:  w.store,
		Others: func() []location.Broker { return b.witnesses },
		Logger: cfg.Logger,
	})
	b.Repairer = Open(cfg)
	b.sweeper = sweep.New(sweep.Config{
		Expiry:       expirytest.Clock(time.Now),
		Store:        w.store,
		Ownership:    w.owner,
		Catalog:      w.catalog,
		Due:          w.catalog.Due,
		Responsible:  tiertest.Responsible,
		KeepsRecords: tiertest.KeepsNoRecords,
		Clustered:    tiertest.NotClustered,
		Confirm:      tiertest.Allow,
	})
	b.verifier = verify.NewService(verify.Config{
		Store:       w.store,
		Catalog:     w.catalog,
		Image:       cfg.Image,
		Ownership:   w.owner,
		CatchUp:     succeed,
		ConfirmPath: succeed,
		Sweeper:     b.sweeper,
		Remote:      cfg.Remote,
		Save:        b.SaveFindings,
		Self:        id,
		Mesh:        cfg.Mesh,
	})
	w.t.Cleanup(func() {
		require.NoError(w.t, b.Close(context.Background()))
		b.verifier.Close()
		cfg.Checker.Close()
		require.NoError(w.t, cfg.Remote.Close())
	})
	return b
}

// host gives the broker a replica with one record at each of the offsets.
func (b *broker) host(epoch cluster.LeaderEpoch, offsets ...cluster.Offset) {
	t := b.w.t
	settings := config.EffectiveTopic(config.Layers{})
	settings.Tiered = true
	log, err := locallog.Open(locallog.Config{
		FS:       b.cfg.Files.FS,
		Dir:      "/data/t-0",
		Settings: partition.LogSettings(settings),
		LogStart: cluster.NoOffset,
		Now:      time.Now,
	})
	require.NoError(t, err)
	for _, offset := range offsets {
		_, err := log.AppendReplicated(b.w.batch(offset, epoch))
		require.NoError(t, err)
	}
	b.replica = partition.New(partition.Config{
		TopicPartition: b.w.tp,
		Topic:          "t",
		Self:           b.cfg.Self,
		Settings:       settings,
		Log:            log,
		HighWatermark:  log.EndOffset(),
	})
	t.Cleanup(func() { require.NoError(t, b.replica.Close(false)) })
	finish, err := b.replica.BeginRole(partition.Leadership{Leader: cluster.NoBroker, LeaderEpoch: currentEpoch})
	require.NoError(t, err)
	require.Nil(t, finish)
}

// suspectObject records a finding about the uploaded object, as a failed read does.
func (b *broker) suspectObject() {
	s := b.w.original
	finding := remotelog.Finding{Key: s.Key, Partition: b.w.tp, Segment: s.ID, Problem: "missing"}
	b.cfg.Remote.AddUnconfirmedFindings([]remotelog.Finding{finding})
}
