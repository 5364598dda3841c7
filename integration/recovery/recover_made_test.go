package recovery

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/image"
	"strandline/metadata/watch"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/backup"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/drivers"
	"strandline/tiering/objstore/mem"
	"strandline/tiering/recovery"
	"strandline/tiering/segmentobject"
)

// madeStore is a store as a lost cluster leaves it, written without that cluster.
type madeStore struct {
	manifest.Writer
	t     *testing.T
	topic cluster.TopicID
}

// makeStore writes the topic t. Each object has one record, and only a partition's last has real bytes.
func makeStore(t *testing.T, store objstore.Store, partitions int32, objects cluster.Offset) madeStore {
	owner := location.NewOwnership(location.OwnershipConfig{Store: store, ClusterID: "lost"})
	require.NoError(t, owner.PutOwner(t.Context(), location.Owner{LocationID: "here", Generation: 1}))
	s := madeStore{
		manifest.Writer{Store: store, Layout: manifest.Layout{Store: store.Location(), Location: "here"}},
		t,
		cluster.NewTopicID(),
	}
	for n := range partitions {
		tp := cluster.TopicPartition{Topic: s.topic, Partition: n}
		builder := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: objects - 1})
		builder.Add(time.Now().UnixMilli(), nil, []byte("last"))
		batch := builder.Build()
		last, err := segmentobject.Build(t.Context(), segmentobject.Source{
			TopicName: "t",
			Topic:     s.topic,
			Partition: n,
			Base:      objects - 1,
			End:       objects,
			Created:   time.Now(),
			Batches:   bytes.NewReader(batch),
			Bytes:     int64(len(batch)),
			Epochs:    []leaderepoch.Entry{{}},
		})
		require.NoError(t, err)
		body, err := io.ReadAll(io.NewSectionReader(last, 0, last.Size()))
		require.NoError(t, err)
		m := manifest.Manifest{TopicName: "t", Partition: tp, PartitionCount: partitions, RemoteEnd: objects, CreatedMs: 1}
		_, err = s.Write(t.Context(), nil, m, func(cluster.Offset) iter.Seq2[manifest.Segment, error] {
			return func(yield func(manifest.Segment, error) bool) {
				for base := range objects {
					seg := manifest.Segment{ID: cluster.NewSegmentID(), Base: base, End: base + 1, Object: last.Summary()}
					seg.Key = s.Layout.SegmentKey(tp, base, seg.ID)
					s.put(seg.Key, body, nil)
					if !yield(seg, nil) {
						return
					}
				}
			}
		})
		require.NoError(t, err)
	}
	return s
}

func (s madeStore) put(key string, data []byte, err error) {
	if err == nil {
		_, err = s.Store.Put(s.t.Context(), key, objstore.NewBytesBody(data), objstore.PutOptions{})
	}
	require.NoError(s.t, err)
}

func (s madeStore) key(series backup.Series, sequence uint64) string {
	return backup.ObjectName{Generation: 1, Series: series, Sequence: sequence}.Key(s.Layout)
}

func makeFolder(t *testing.T, partitions int32, objects cluster.Offset) (madeStore, map[string]string) {
	_, set := folderStore(t)
	store, err := drivers.OpenGuarded(t.Context(), drivers.Config{URL: set["remote.store.url"]},
		objstore.DefaultGuardConfig())
	require.NoError(t, err)
	t.Cleanup(func() { _ = store.Close() })
	return makeStore(t, store, partitions, objects), set
}

func TestInterruptedRecoveryContinues(t *testing.T) {
	t.Parallel()
	made, set := makeFolder(t, 2, 5)
	id := backup.TopicID(made.topic)
	rights, err := access.Tables{}.Apply([]access.Row{
		access.Quota{Entity: access.Entity{User: access.NameOf("alice")}, Key: access.ProducerByteRate, Value: 1e6}.Row(),
	})
	require.NoError(t, err)
	data, err := backup.Encode(&backup.Snapshot{
		CreatedMs:      2,
		NextProducerID: 5000,
		Access:         rights.Export(),
		BrokerConfigs:  map[string]string{"log.segment.bytes": "7654321"},
		Topics: []backup.Topic{
			{
				ID:              id,
				Name:            "t",
				Partitions:      2,
				Replication:     3,
				TieredByDefault: true,
				Inherited:       map[string]string{"retention.ms": "-1", "cleanup.policy": "delete"},
			},
			{ID: backup.TopicID(cluster.NewTopicID()), Name: "local", Partitions: 1, Replication: 3},
		},
	})
	made.put(made.key(backup.SnapshotSeries, 1), data, err)
	made.put(made.key(backup.SnapshotSeries, 2), data[1:], nil)
	data, err = backup.Encode(&backup.Offsets{
		Groups: []backup.Group{{
			ID: "g", Offsets: []backup.Offset{{Topic: id, Offset: 3, Metadata: "m"}, {Topic: id, Partition: 1, Offset: 99}},
		}},
	})
	made.put(made.key(0, 1), data, err)

	// One broker cannot create this offsets topic, so the run waits before its last step.
	set["offsets.topic.replication.factor"] = "3"
	s := startSite(t, 1, set)
	plan := s.recover()
	require.Equal(t, 1, plan.Quotas)
	warnings := strings.Join(plan.Warnings, "\n")
	require.Contains(t, warnings, made.key(backup.SnapshotSeries, 2))
	require.Contains(t, warnings, "t gets retention.ms=-1")
	require.Equal(t, []recovery.ConfigDifference{{Key: "retention.ms", Was: "-1", Now: "-1", Own: true}},
		slices.DeleteFunc(plan.Topics[1].Differences, func(d recovery.ConfigDifference) bool { return !d.Own }))
	command := exec.Command(kit.Binary(t), "tier", "recover", "--execute", "-b", s.Node(1).Addr)
	require.NoError(t, kit.StartChild(command))
	kit.Eventually(t, kit.ClusterTimeout, "the topic exists", func() bool {
		return len(kit.PartitionsOf(s.Metadata(1), "t")) == 2
	})
	s.refused("has not finished", "tier", "resume")
	require.NoError(t, command.Process.Kill())
	require.Error(t, command.Wait())
	s.Node(1).Set("offsets.topic.replication.factor", "1")
	s.Node(1).Restart(true)
	require.EqualValues(t, -1, kit.PartitionsOf(s.Metadata(1), "t")[0].Leader)

	require.Len(t, s.recover("--execute").Topics, 2)
	require.Equal(t, map[string]string{"t-0": "3 m", "t-1": "5 "}, s.offsets("g"))
	s.Write("local", 0, "x")
	s.Write("t", 1, "next")
	require.Equal(t, "last\nnext\n", s.run("consume", "t", "--partition", "1", "--offset", "4", "--count", "2"))
	configs, err := s.admin().DescribeTopicConfigs(t.Context(), "t")
	require.NoError(t, err)
	described, err := json.Marshal(configs)
	require.NoError(t, err)
	require.Contains(t, string(described), "7654321")
	require.Zero(t, s.recover().Quotas)
}

func TestLargeStoreIsRecovered(t *testing.T) {
	kit.OnlyLong(t)
	made, set := makeFolder(t, 1000, 100)
	snapshot, err := backup.Encode(&backup.Snapshot{
		CreatedMs: 2,
		Topics: []backup.Topic{
			{ID: backup.TopicID(made.topic), Name: "t", Partitions: 1000, Replication: 1, TieredByDefault: true},
		},
	})
	made.put(made.key(backup.SnapshotSeries, 1), snapshot, err)
	s := startSite(t, 1, set)
	began := time.Now()
	s.recover("--execute")
	require.Equal(t, "last\n", s.run("consume", "t", "--partition", "999", "--offset", "99", "--count", "1"))
	t.Logf("1,000 partitions with 100,000 objects serve after %v", time.Since(began))
}

// farStore takes 100 ms for each read and for each page of a listing.
type farStore struct{ objstore.Store }

const farDelay = 100 * time.Millisecond

func (s farStore) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	<-time.After(farDelay)
	return s.Store.Get(ctx, key, off, n)
}

func (s farStore) List(ctx context.Context, prefix, after string) iter.Seq2[objstore.Info, error] {
	return func(yield func(objstore.Info, error) bool) {
		<-time.After(farDelay)
		listed := 0
		for info, err := range s.Store.List(ctx, prefix, after) {
			if listed++; listed%1000 == 0 {
				<-time.After(farDelay)
			}
			if !yield(info, err) {
				return
			}
		}
	}
}

type emptyCluster struct{ watch.Watch }

func (emptyCluster) Image() *image.Image    { return image.Empty() }
func (emptyCluster) Catalog() watch.Catalog { return tiertest.NewCatalog() }

func TestPlanBehindADistantStoreTakesSeconds(t *testing.T) {
	objects := cluster.Offset(2)
	if kit.Long() {
		objects = 100
	}
	synctest.Test(t, func(t *testing.T) {
		store := objstore.NewGuard(farStore{makeStore(t, mem.New(), 1000, objects).Store}, objstore.DefaultGuardConfig())
		defer func() { _ = store.Close() }()
		service := recovery.NewService(recovery.ServiceConfig{
			Store:     store,
			Ownership: location.NewOwnership(location.OwnershipConfig{Store: store}),
			Metadata:  emptyCluster{},
			CatchUp:   func(context.Context) error { return nil },
			Now:       time.Now,
		})
		defer service.Close()
		began, run := time.Now(), recovery.Progress{State: recovery.Running}
		for run.State == recovery.Running {
			answer, err := service.Recover(t.Context(), nil)
			require.NoError(t, err)
			run = answer.(recovery.Progress)
		}
		require.Equal(t, recovery.Done, run.State, run.Error)
		require.Equal(t, objects, run.Plan.Topics[0].Partitions[999].End, fmt.Sprint(run.Plan.Lost))
		t.Log("the plan took", time.Since(began))
		require.Less(t, time.Since(began), 15*time.Second)
	})
}
