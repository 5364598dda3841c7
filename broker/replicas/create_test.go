package replicas

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/internal/due"
	"strandline/metadata/command"
	"strandline/metadata/image"
)

// TestCreationWaitsForNoDisk makes many partitions without a sync for each, and
// writes to one with flush.messages=1, which has to survive a power loss that
// takes everything that was not synced. The others begin anew after it.
func TestCreationWaitsForNoDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const many = 50
		crash := disktest.NewCrash(1)
		fs := disktest.NewFault(crash, nil)
		ctl := newController(t)
		n := startNode(t, fs, ctl, nil, "/a")
		n.activate()
		synctest.Wait()
		var syncs atomic.Int64
		fs.SetInjector(func(op disktest.Op) error {
			if op.Kind == disktest.OpSyncData || op.Kind == disktest.OpSyncDir {
				syncs.Add(1)
			}
			return nil
		})
		topic := ctl.create("many", many, map[string]string{"flush.messages": "1"})
		synctest.Wait()
		for i := range int32(many) {
			require.NotNil(t, n.get(topic, i))
		}
		require.Less(t, syncs.Load(), int64(many/2))
		const written = 7
		n.produce(topic, written, 3)
		lost := crash.Clone(nil)
		n.kill()

		n = startNode(t, lost, ctl.fork(t), nil, "/a")
		n.activate()
		synctest.Wait()
		for i := range int32(many) {
			want := cluster.Offset(0)
			if i == written {
				want = 3
			}
			require.Equal(t, want, n.get(topic, i).LogEndOffset())
		}
		n.stop()
	})
}

// TestEveryReplicaIsSwept holds that flush.ms also reaches the replicas that find no free
// place among the flushes at first.
func TestEveryReplicaIsSwept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const many = 5 * sweepFlushesMax
		ctl := newController(t)
		n := startNode(t, disktest.NewCrash(1), ctl, nil, "/a")
		n.activate()
		topic := ctl.create("many", many, map[string]string{"flush.ms": "1"})
		synctest.Wait()
		time.Sleep(3 * housekeepingEvery) // all are at rest
		for i := range int32(many) {
			n.produce(topic, i, 1)
		}
		time.Sleep(2 * time.Second)
		synctest.Wait()
		for i := range int32(many) {
			require.Equal(t, cluster.Offset(1), n.get(topic, i).FlushedOffset())
		}
		n.stop()
	})
}

// Both holds give a topic the same settings, but only one withholds its writes.
func TestChangeOfATopicMakesItsReplicasDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctl := newController(t)
		n := startNode(t, disktest.NewCrash(1), ctl, nil, "/a")
		n.activate()
		topic := ctl.create("held", 3, nil)
		ctl.apply(command.FeatureSet{Name: image.VersionFeature, Level: image.BaseLevel})
		queue := n.m.Queue()
		for _, hold := range []cluster.RecoveryHold{cluster.HoldOffline, cluster.HoldDeletion} {
			ctl.apply(command.TopicHeld{Topic: topic, Hold: hold})
			synctest.Wait()
			visited := 0
			queue.Visit(time.Now(), func(cluster.TopicPartition) time.Time {
				visited++
				return due.Never
			})
			require.Equal(t, 3, visited)
		}
		n.stop()
	})
}
