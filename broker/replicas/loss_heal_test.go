package replicas

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/metadata/command"
	"strandline/metadata/image"
)

func TestHealSources(t *testing.T) {
	type ids = []cluster.BrokerID
	for name, c := range map[string]struct {
		replicas, isr, want ids // the first of the ISR leads, and broker 1 is damaged
		err                 error
	}{
		"the last in sync":     {ids{1, 2, 3}, ids{1}, nil, errNoOtherCopy},
		"a leader":             {ids{1, 2, 3}, ids{1, 2, 3}, ids{2, 3}, nil},
		"a follower":           {ids{1, 2, 3}, ids{3, 1, 2}, ids{3}, nil},
		"needed for min ISR":   {ids{1, 2, 3}, ids{2, 1}, nil, errNeededForMinISR},
		"no replica to await":  {ids{1, 2}, ids{2, 1}, ids{2}, nil},
		"a follower that lags": {ids{1, 2, 3}, ids{2, 3}, ids{2}, nil},
	} {
		got, err := healSources(1, &image.Partition{Replicas: c.replicas, ISR: c.isr, Leader: c.isr[0], MinISR: 2})
		require.Equal(t, c.want, got, name)
		require.Equal(t, c.err, err, name)
	}
}

// damagedLeader has found its second segment damaged. The peer is in sync, and answers checks as given.
func damagedLeader(t *testing.T, answer func(partition.CopyCheck) (partition.CopyProgress, error)) idle {
	n := newIdle(t, self, peer)
	n.m.cfg.CheckReplica = func(
		_ context.Context, _ cluster.BrokerID, _ cluster.TopicPartition, c partition.CopyCheck,
	) (partition.CopyProgress, error) {
		return answer(c)
	}
	n.change("zeroed", 10)
	require.ErrorAs(t, n.m.CheckFiles(n.tp), new(partition.Damage))
	time.Sleep(5 * healEvery)
	require.Equal(t, errNoOtherCopy, n.m.DamagedReplicas()[0].Obstacle)
	require.NoError(t, n.get(n.tp.Topic, 0).LogState().Offline)

	_, p, _ := n.ctl.Image().Partition(n.tp)
	n.ctl.apply(command.PartitionsChanged{Topic: n.tp.Topic, Changes: []command.PartitionChange{{
		PartitionEpoch: p.PartitionEpoch + 1,
		Leader:         self,
		LeaderEpoch:    p.LeaderEpoch,
		ISR:            []cluster.BrokerID{self, peer},
	}}})
	time.Sleep(5 * healEvery)
	return n
}

func soundCopy(c partition.CopyCheck) (partition.CopyProgress, error) {
	return partition.CopyProgress{Next: c.Next + 10, End: 30}, nil
}

func TestDamagedReplicaStaysUnlessTheOtherCopyIsVerified(t *testing.T) {
	for _, answer := range []func(partition.CopyCheck) (partition.CopyProgress, error){
		func(partition.CopyCheck) (olderRelease partition.CopyProgress, _ error) { return olderRelease, nil },
		func(c partition.CopyCheck) (partition.CopyProgress, error) {
			if c.Next == 20 {
				return partition.CopyProgress{}, errors.New("its last segment is damaged")
			}
			return soundCopy(c)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := damagedLeader(t, answer)
			require.NoError(t, n.get(n.tp.Topic, 0).LogState().Offline)
			require.ErrorContains(t, n.m.DamagedReplicas()[0].Obstacle, "broker 2")
			n.stop()
			next := n.next(n.fs)
			require.Empty(t, next.m.IncompleteReplicas(), "it stays electable")
			require.EqualValues(t, 20, next.m.DamagedReplicas()[0].TrimBefore)
		})
	}
}

func TestDamagedReplicaTruncatesOnlyUnderAVerifiedLeader(t *testing.T) {
	for leader, end := range map[cluster.BrokerID]cluster.Offset{peer: 10, cluster.NoBroker: 30} {
		synctest.Test(t, func(t *testing.T) {
			n := damagedLeader(t, soundCopy)
			wrong, _ := n.m.unreportedDirs()
			require.Equal(t, cluster.LostDirectory, wrong[n.tp])
			n.recordLost(leader)
			require.Equal(t, end, n.get(n.tp.Topic, 0).LogEndOffset())
			wrong, incomplete := n.m.unreportedDirs()
			require.Equal(t, n.m.dirs[0].ID, wrong[n.tp])
			require.Empty(t, incomplete)
		})
	}
}

func TestDamagedReplicaStaysUnlessTheControllerConfirmsTheISR(t *testing.T) {
	for obstacle, catchUp := range map[error]func(idle) error{
		context.DeadlineExceeded: func(idle) error { return context.DeadlineExceeded },
		errNoOtherCopy: func(n idle) error {
			n.ctl.place(n.tp, self, self, peer) // the peer has left the ISR during the check
			return nil
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			var peerAnswers atomic.Bool
			n := damagedLeader(t, func(c partition.CopyCheck) (partition.CopyProgress, error) {
				if !peerAnswers.Load() {
					return partition.CopyProgress{}, errors.New("no answer")
				}
				return soundCopy(c)
			})
			p := n.get(n.tp.Topic, 0)
			n.m.cfg.CatchUp = func(context.Context) error { return catchUp(n) }
			peerAnswers.Store(true)
			time.Sleep(5 * healEvery)
			require.NoError(t, p.LogState().Offline)
			require.ErrorIs(t, n.m.DamagedReplicas()[0].Obstacle, obstacle)
		})
	}
}

func TestHealingKeepsALogThatMayStillBeNeeded(t *testing.T) {
	type ids = []cluster.BrokerID
	for name, c := range map[string]struct {
		verified, isr, elr ids // the peer leads
		end                cluster.Offset
	}{
		"not needed":           {ids{peer}, ids{peer}, nil, 10},
		"in the ISR":           {ids{peer}, ids{peer, self}, nil, 30},
		"in the ELR":           {ids{peer}, ids{peer}, ids{self}, 30},
		"an unverified leader": {ids{peer + 1}, ids{peer}, nil, 30},
	} {
		synctest.Test(t, func(t *testing.T) {
			n, tp := withPeer(t, disktest.NewCrash(1))
			epoch := n.ctl.place(tp, peer, self, peer)
			r := n.m.hosted.lookup(tp)
			r.role.Lock()
			defer r.role.Unlock()
			r.role.heal = &healPlan{from: 10, sources: c.verified}
			roles := &image.Partition{Leader: peer, LeaderEpoch: epoch, ISR: c.isr, ELR: c.elr}
			require.NoError(t, n.m.refetchDamaged(r, roles))
			require.Equal(t, c.end, r.p.LogEndOffset(), name)
		})
	}
}

func TestLogWithAnUnprovedEndIsCopiedFromAVerifiedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newIdle(t, self, peer)
		n.stop()
		n.change("zeroed", 20)
		require.NoError(t, n.fs.Remove(oneDir+"/t-0/"+segment.Name(30, segment.SnapshotSuffix)))
		n.node = n.next(n.fs)
		require.Len(t, n.m.IncompleteReplicas(), 1)
		var sound atomic.Bool
		n.m.cfg.CheckReplica = func(
			_ context.Context, _ cluster.BrokerID, _ cluster.TopicPartition, c partition.CopyCheck,
		) (partition.CopyProgress, error) {
			if c.Verify && !sound.Load() {
				return partition.CopyProgress{}, errors.New("a wrong checksum")
			}
			return soundCopy(c)
		}
		n.activate()
		n.recordLost(peer)
		time.Sleep(2 * verifyRetryPause)
		require.True(t, exists(n.fs, oneDir+"/t-0/"+segment.Name(20, segment.LogSuffix)))
		sound.Store(true)
		time.Sleep(2 * verifyRetryPause)
		at, _ := n.get(n.tp.Topic, 0).FetchPosition()
		require.EqualValues(t, 20, at.Offset)
	})
}
