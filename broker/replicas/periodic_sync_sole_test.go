package replicas

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk/disktest"
)

// syncCounter counts the syncs of logs on a disk where each takes a while.
type syncCounter struct{ started, running, mostAtOnce atomic.Int64 }

func (c *syncCounter) startNode(t *testing.T, syncTakes time.Duration) *node {
	fs := disktest.NewFault(disktest.NewCrash(1), func(op disktest.Op) error {
		if isLogSync(op) {
			c.started.Add(1)
			if running := c.running.Add(1); running > c.mostAtOnce.Load() {
				c.mostAtOnce.Store(running)
			}
			time.Sleep(syncTakes)
			c.running.Add(-1)
		}
		return nil
	})
	return startNode(t, fs, newController(t), patientLeader, oneDir)
}

func TestASoleReplicaIsSyncedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := new(syncCounter).startNode(t, 0)
		defer n.kill()
		topic := n.ctl.create("t", 1, nil)
		n.activate()
		for _, pause := range []time.Duration{time.Minute, 330 * time.Millisecond, 670 * time.Millisecond, time.Second} {
			time.Sleep(pause)
			n.produce(topic, 0, 1)
			synctest.Wait()
			require.Zero(t, n.m.OldestUnsyncedAge(), "after %v", pause)
		}
	})
}

func TestSoleReplicasTakeTurnsOnASlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var syncs syncCounter
		n := syncs.startNode(t, 90*time.Millisecond)
		defer n.kill()
		topic := n.ctl.create("t", 10, nil)
		n.activate()
		for range 2000 {
			for number := range int32(10) {
				n.produce(topic, number, 1)
			}
			time.Sleep(10 * time.Millisecond)
			require.Less(t, n.m.OldestUnsyncedAge(), 1200*time.Millisecond)
		}
		require.EqualValues(t, 1, syncs.mostAtOnce.Load())
	})
}

func TestASoleReplicaIsSyncedSoonBesideManyReplicatedLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const followed, seconds = 200, 12
		var syncs syncCounter
		n := syncs.startNode(t, 0)
		defer n.kill()
		sole, other := n.ctl.create("t", 1, nil), n.ctl.createFollowed(followed)
		n.activate()
		for range seconds {
			for number := range int32(followed) {
				n.produceToLeader(other, number)
			}
			for range 100 {
				n.produce(sole, 0, 1)
				time.Sleep(10 * time.Millisecond)
				since := n.get(sole, 0).UnsyncedSince()
				require.True(t, since.IsZero() || time.Since(since) <= 200*time.Millisecond, time.Since(since))
			}
		}
		require.LessOrEqual(t, syncs.started.Load(), int64(seconds*ageSyncsPerRoundMax+ageSyncGroup+1))
	})
}

func TestSoleReplicasGetOnlyTheSyncsThatOldRecordsLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const followed, seconds = 450, 30
		var syncs syncCounter
		n := syncs.startNode(t, 0)
		defer n.kill()
		sole, other := n.ctl.create("t", 1, nil), n.ctl.createFollowed(followed)
		n.activate()
		for range seconds {
			for number := range int32(followed) {
				n.produceToLeader(other, number)
			}
			for range 100 {
				n.produce(sole, 0, 1)
				time.Sleep(10 * time.Millisecond)
			}
			require.LessOrEqual(t, n.m.OldestUnsyncedAge(), 12*time.Second)
		}
		require.InDelta(t, seconds*ageSyncsPerRoundMax-50, syncs.started.Load(), 60)
	})
}
