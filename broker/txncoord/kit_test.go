package txncoord

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/coordruntime"
	"strandline/broker/partition"
	"strandline/broker/storage/locallog"
	"strandline/broker/txn"
	"strandline/broker/txnroute"
	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/internal/expiry/expirytest"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

var both = []txn.Partition{{Topic: "a", Partition: 0}, {Topic: "b", Partition: 1}}

// kit is a Coordinator over one real partition, on a fake clock.
type kit struct {
	*Coordinator
	t       *testing.T
	log     *replica
	image   atomic.Pointer[image.Image]
	epoch   cluster.LeaderEpoch
	skew    atomic.Int64 // of the wall clock
	deposed atomic.Bool
	gate    chan struct{} // markers wait while it holds a value

	mu      sync.Mutex
	markers []txnroute.Marker
}

// replica is a partition that can refuse appends, or leave them uncommitted.
type replica struct {
	*partition.Partition
	refuse, hold atomic.Bool
	batches      atomic.Int64
}

func (r *replica) Append(req partition.AppendRequest) (partition.AppendResult, *partition.PendingAck, error) {
	if r.refuse.Load() {
		return partition.AppendResult{}, nil, partition.ErrNotEnoughReplicas
	}
	r.batches.Add(1)
	return r.Partition.Append(req)
}

func (r *replica) FlushAppended() {
	if !r.hold.Load() {
		r.Partition.FlushAppended()
	}
}

func bubble(t *testing.T, run func(t *testing.T, k *kit)) {
	bubbleOn(t, disktest.NewCrash(1), "/d", run)
}

func bubbleOn(t *testing.T, fs disk.FS, dir string, run func(t *testing.T, k *kit)) {
	synctest.Test(t, func(t *testing.T) {
		k := &kit{t: t, gate: make(chan struct{}, 1)}
		now := func() time.Time { return time.Now().Add(time.Duration(k.skew.Load())).Round(0) }
		tp, one := cluster.TopicPartition{Topic: cluster.NewTopicID()}, []cluster.BrokerID{1}
		img := images.Of(t, append([]command.Record{
			command.ControllerStarted{Node: 1},
			command.ClusterCreated{ClusterID: "c"},
			command.TopicCreated{ID: tp.Topic, Name: txn.Topic, Partitions: 1},
			command.PartitionsAdded{
				Topic:      tp.Topic,
				Total:      1,
				Partitions: []command.NewPartition{{Leader: 1, Replicas: one, ISR: one}},
			},
		}, image.Empty().BaseLevelRecords()...)...)
		k.image.Store(img)
		views, err := coordruntime.OpenViews(coordruntime.ViewsConfig{FS: fs, Dir: dir + "/views"})
		require.NoError(t, err)
		defer views.Close()

		settings := config.EffectiveTopic(config.Layers{
			Topic: map[string]string{"cleanup.policy": "compact", "flush.messages": "1", "max.message.bytes": "65536"},
		})
		require.NoError(t, disk.EnsureDir(fs, dir+"/log"))
		log, err := locallog.Open(locallog.Config{
			FS:       fs,
			Dir:      dir + "/log",
			Settings: partition.LogSettings(settings),
			LogStart: cluster.NoOffset,
		})
		require.NoError(t, err)
		k.log = &replica{Partition: partition.New(partition.Config{
			TopicPartition: tp,
			Topic:          txn.Topic,
			Self:           1,
			Settings:       settings,
			Log:            log,
			HighWatermark:  cluster.NoOffset,
			Now:            now,
		})}
		defer k.log.Close(true)

		broker, _, err := config.ParseBroker(map[string]string{
			"transactional.id.expiration.ms":                             "600000",
			"transaction.remove.expired.transaction.cleanup.interval.ms": "60000",
		})
		require.NoError(t, err)
		var ids atomic.Int64
		k.Coordinator = New(Config{
			Expiry:        expirytest.Clock(now),
			Node:          1,
			Transactions:  broker.Transactions,
			Views:         views,
			Markers:       k,
			Now:           now,
			Image:         k.image.Load,
			Leads:         func(cluster.TopicPartition) bool { return !k.deposed.Load() },
			NewProducerID: func(context.Context) (cluster.ProducerID, error) { return cluster.ProducerID(ids.Add(1)), nil },
		})
		defer k.Close()
		k.Runtime().Host(k.log)
		k.elect(1)
		run(t, k)
	})
}

// apply commits records to the metadata.
func (k *kit) apply(records ...command.Record) {
	old := k.image.Load()
	img, _, err := old.Apply(image.Position{Index: old.Index() + 1, Term: 1}, command.Command{
		Level:           command.Level,
		ControllerEpoch: 1,
		Sequence:        old.Index(),
		Records:         records,
	})
	require.NoError(k.t, err)
	k.image.Store(img)
}

// elect begins a leader epoch. This broker is number 1.
func (k *kit) elect(leader cluster.BrokerID) {
	k.epoch++
	finish, err := k.log.BeginRole(partition.Leadership{
		Leader:         leader,
		LeaderEpoch:    k.epoch,
		PartitionEpoch: cluster.PartitionEpoch(k.epoch),
		Replicas:       []cluster.BrokerID{1, 2},
		ISR:            []cluster.BrokerID{leader},
	})
	require.NoError(k.t, err)
	require.Nil(k.t, finish, "there is no tier to read")
	synctest.Wait()
}

func (k *kit) WriteMarkers(ctx context.Context, m txnroute.Marker, _ []txn.Partition) error {
	select {
	case k.gate <- struct{}{}:
		<-k.gate
	case <-ctx.Done():
		return ctx.Err()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.markers = append(k.markers, m)
	return nil
}

func (k *kit) holdMarkers() (release func()) {
	k.gate <- struct{}{}
	return func() { <-k.gate }
}

func (k *kit) written() []txnroute.Marker {
	synctest.Wait()
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.markers
}

// begin starts an instance and a transaction, with a timeout of one minute.
func (k *kit) begin(id string) txn.Producer {
	p, err := k.Init(k.t.Context(), id, txn.NoProducer, 60000)
	require.NoError(k.t, err)
	require.NoError(k.t, k.add(id, p))
	return p
}

func (k *kit) add(id string, p txn.Producer) error {
	return k.Add(k.t.Context(), id, p, txn.Version2, both, 0)
}

func (k *kit) commit(id string, p txn.Producer) txn.Producer {
	p, err := k.End(k.t.Context(), id, p, txn.Version2, true, 0)
	require.NoError(k.t, err)
	return p
}

// after lets time pass and returns an id's state.
func (k *kit) after(d time.Duration, id string) txn.State {
	<-time.After(d)
	synctest.Wait()
	m, err := k.Describe(k.t.Context(), id)
	require.NoError(k.t, err)
	return m.State
}

// waiting starts a request that must not be answered yet.
func (k *kit) waiting(request func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- request() }()
	synctest.Wait()
	require.Empty(k.t, done)
	return done
}

func TestNewRefusesAMissingExpiry(t *testing.T) {
	require.PanicsWithValue(t, "txncoord: Config needs Expiry", func() { New(Config{}) })
}
