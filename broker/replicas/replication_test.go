package replicas

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/storage/logdir"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/metadata/command"
	"strandline/metadata/image"
)

const (
	peer   = cluster.BrokerID(2)
	oneDir = "/data/logs"
)

// place starts a leader epoch, with the leader alone in the ISR.
func (c *controller) place(
	tp cluster.TopicPartition, leader cluster.BrokerID, replicas ...cluster.BrokerID,
) cluster.LeaderEpoch {
	_, p, _ := c.Image().Partition(tp)
	c.apply(command.PartitionsChanged{Topic: tp.Topic, Changes: []command.PartitionChange{{
		PartitionEpoch: p.PartitionEpoch + 1,
		Leader:         leader,
		LeaderEpoch:    p.LeaderEpoch + 1,
		ISR:            []cluster.BrokerID{leader},
		Layout:         &command.Layout{Replicas: replicas, Dirs: make([]cluster.DirectoryID, len(replicas))},
	}}})
	synctest.Wait()
	return p.LeaderEpoch + 1
}

// rejoin registers the node without making it a leader.
func (n *node) rejoin() {
	n.ctl.apply(command.BrokerRegistered{ID: self, Incarnation: cluster.NewIncarnationID()})
	n.epoch = cluster.BrokerEpoch(n.ctl.Image().Index())
	n.m.Activate(n.epoch)
	n.ctl.unfence(n.epoch)
	synctest.Wait()
}

// withPeer starts a node that leads t-0, which has segments at 0, 10 and 20.
func withPeer(t *testing.T, fs disk.FS) (*node, cluster.TopicPartition) {
	n := startNode(t, fs, newController(t), nil, oneDir)
	t.Cleanup(n.kill)
	n.ctl.apply(command.FeatureSet{Name: image.VersionFeature, Level: image.BaseLevel}, command.NodeRegistered{})
	n.activate()
	tp := cluster.TopicPartition{Topic: n.ctl.create("t", 1, map[string]string{"internal.segment.bytes": "300"})}
	n.ctl.place(tp, self, self, peer)
	for range 3 {
		n.produce(tp.Topic, 0, 10)
	}
	return n, tp
}

func (n *node) next(fs disk.FS) *node {
	next := startNode(n.t, fs, n.ctl, nil, oneDir)
	n.t.Cleanup(next.kill)
	synctest.Wait()
	return next
}

func TestFailedReplicaIsNotEligibleForTheISR(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, tp := withPeer(t, disktest.NewCrash(1))
		_, active := n.m.brokerStateFunc(tp)(self)
		require.True(t, active)
		_, p, _ := n.ctl.Image().Partition(tp)
		n.ctl.apply(command.PartitionsChanged{Topic: tp.Topic, Changes: []command.PartitionChange{{
			PartitionEpoch: p.PartitionEpoch + 1,
			Leader:         peer,
			LeaderEpoch:    p.LeaderEpoch + 1,
			ISR:            []cluster.BrokerID{peer},
			Layout:         &command.Layout{Replicas: p.Replicas, Dirs: []cluster.DirectoryID{cluster.LostDirectory, {}}},
		}}})
		_, active = n.m.brokerStateFunc(tp)(self)
		require.False(t, active)
	})
}

func TestTruncationLowersTheCheckpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := disktest.NewCrash(1)
		n, tp := withPeer(t, fs)
		time.Sleep(2 * time.Minute)
		epoch := n.ctl.place(tp, peer, self, peer)
		require.NoError(t,
			n.get(tp.Topic, 0).TruncateToLeader(epoch, partition.Divergence{LeaderEpoch: epoch - 1, EndOffset: 10}))
		after := fs.Clone(nil)
		n.kill()
		n = n.next(after)
		require.EqualValues(t, 10, n.get(tp.Topic, 0).LogEndOffset())
		mark, _ := n.m.dirs[0].Marks.Get(logdir.Key{Topic: "t", Partition: 0})
		require.EqualValues(t, 10, mark)
		require.Empty(t, n.m.IncompleteReplicas())
	})
}

func TestVanishedFolderIsReportedUntilTheBrokerHasRegistered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := disktest.NewCrash(1)
		n, tp := withPeer(t, fs)
		n.kill()
		require.NoError(t, fs.RemoveAll(oneDir+"/t-0"))
		n.ctl.place(tp, peer, self, peer)
		n.next(fs).kill()
		n = n.next(fs)
		require.Equal(t, []cluster.TopicPartition{tp}, n.m.MissingReplicas())
		n.rejoin()
		require.Equal(t, peer, n.get(tp.Topic, 0).Role().Leader)
		n.stop()
		require.Empty(t, n.next(fs).m.MissingReplicas())
	})
}

func TestLostSegmentIsReportedAndFetchedAgain(t *testing.T) {
	for _, base := range []cluster.Offset{0, 10, 20} {
		synctest.Test(t, func(t *testing.T) {
			fs := disktest.NewCrash(1)
			n, tp := withPeer(t, fs)
			n.stop()
			require.NoError(t, fs.Remove(oneDir+"/t-0/"+segment.Name(base, segment.LogSuffix)))
			n.ctl.place(tp, peer, self, peer)
			n = n.next(fs)
			require.Equal(t, []cluster.TopicPartition{tp}, n.m.IncompleteReplicas())
			n.rejoin()
			at, _ := n.get(tp.Topic, 0).FetchPosition()
			require.Equal(t, peer, at.Leader)
			require.Equal(t, base, at.Offset)
			require.Zero(t, at.LogStartOffset)
		})
	}
}

func TestLossOutlastsRestartsBeforeRegistration(t *testing.T) {
	for _, policy := range []string{"delete", "compact"} {
		for _, base := range []cluster.Offset{0, 10, 20} {
			synctest.Test(t, func(t *testing.T) {
				fs := disktest.NewCrash(1)
				n, _ := withPeer(t, fs)
				configs := map[string]string{"internal.segment.bytes": "300", "cleanup.policy": policy}
				tp := cluster.TopicPartition{Topic: n.ctl.create("new", 1, configs)}
				n.ctl.place(tp, self, self, peer)
				for range 3 {
					n.produce(tp.Topic, 0, 10)
				}
				n.stop()
				require.NoError(t, fs.Remove(oneDir+"/new-0/"+segment.Name(base, segment.LogSuffix)))
				n.ctl.place(tp, peer, self, peer)
				n = n.next(fs)
				time.Sleep(2 * time.Minute)
				n.stop()

				n = n.next(fs)
				require.Equal(t, []cluster.TopicPartition{tp}, n.m.IncompleteReplicas(), "%s, %d", policy, base)
				n.rejoin()
				at, _ := n.get(tp.Topic, 0).FetchPosition()
				require.Equal(t, base, at.Offset)
				require.Zero(t, at.LogStartOffset)
				n.stop()
				require.Empty(t, n.next(fs).m.IncompleteReplicas())
			})
		}
	}
}

// A power loss before a log's first sync can lose the first segment and keep the second. A replica that took the
// second for its log start would pass that offset on to the others, once it leads.
func TestUnsyncedFirstSegmentIsFetchedAgain(t *testing.T) {
	for _, policy := range []string{"delete", "compact"} {
		for _, age := range []time.Duration{0, 2 * time.Minute} { // before and after the first checkpoint
			t.Run(policy+" "+age.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { loseUnsyncedFirstSegment(t, policy, age) })
			})
		}
	}
}

func loseUnsyncedFirstSegment(t *testing.T, policy string, age time.Duration) {
	fs := disktest.NewCrash(1)
	n, _ := withPeer(t, fs)
	configs := map[string]string{"internal.segment.bytes": "300", "cleanup.policy": policy}
	tp := cluster.TopicPartition{Topic: n.ctl.create("new", 1, configs)}
	n.ctl.place(tp, self, self, peer)
	time.Sleep(age)
	slots := n.m.dirs[0].slots
	for range cap(slots) { // no flush can start
		slots <- struct{}{}
	}
	for range 2 {
		n.produce(tp.Topic, 0, 10)
	}
	after := fs.Kill()
	n.kill()
	require.NoError(t, after.Remove(oneDir+"/new-0/"+segment.Name(0, segment.LogSuffix)))
	n.ctl.place(tp, peer, self, peer)
	n = n.next(after)
	n.rejoin()
	at, _ := n.get(tp.Topic, 0).FetchPosition()
	require.Equal(t, peer, at.Leader)
	require.Zero(t, at.LogStartOffset)
	require.Zero(t, at.Offset)
	require.Equal(t, []cluster.TopicPartition{tp}, n.m.IncompleteReplicas())
}

func TestFailedReplicaIsReportedAsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, tp := withPeer(t, disktest.NewCrash(1))
		synctest.Wait() // the reporter reads the config for the new replica
		reports := make(chan cluster.DirectoryID, 1)
		n.m.cfg.Assign = func(
			_ context.Context, dirs map[cluster.TopicPartition]cluster.DirectoryID, _ []cluster.TopicPartition,
		) error {
			reports <- dirs[tp]
			return nil
		}
		n.get(tp.Topic, 0).TakeOffline(&segment.CorruptError{Cause: errors.New("bad batch")})
		synctest.Wait()
		require.Len(t, reports, 1)
		require.Equal(t, cluster.LostDirectory, <-reports)
	})
}

func TestReplicaMovedAwayWhileDownLeavesNoFolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := disktest.NewCrash(1)
		n, tp := withPeer(t, fs)
		n.stop()
		n.ctl.place(tp, peer, peer)
		n = n.next(fs)
		n.rejoin()
		time.Sleep(time.Second)
		require.NotContains(t, strings.Join(list(t, fs, oneDir), " "), "t-0")
		n.ctl.place(tp, peer, peer, self)
		require.Zero(t, n.get(tp.Topic, 0).LogEndOffset())
	})
}

func TestReplicaThatMovesAwayAndBackInheritsNoCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := disktest.NewCrash(1)
		n, tp := withPeer(t, fs)
		n.stop()
		n = n.next(fs)
		n.rejoin()
		stored := func() string {
			data, err := disk.ReadFile(fs, oneDir+"/recovery-point-offset-checkpoint")
			require.NoError(t, err)
			return string(data)
		}
		n.ctl.place(tp, peer, peer)
		require.Contains(t, stored(), "t 0 30", "a move alone writes no checkpoint")
		n.ctl.place(tp, peer, peer, self)
		require.Zero(t, n.get(tp.Topic, 0).LogEndOffset())
		require.NotContains(t, stored(), "t 0 30")
	})
}

// hangingTier has records of one topic and never delivers their state.
type hangingTier struct {
	partition.RemoteLog
	topic cluster.TopicID
}

func (h hangingTier) RemoteEndOffset(tp cluster.TopicPartition) (cluster.Offset, bool) {
	return 5, tp.Topic == h.topic
}

func (h hangingTier) LogStartOffset(tp cluster.TopicPartition) (cluster.Offset, bool) {
	return 0, tp.Topic == h.topic
}

func (hangingTier) LastEpoch(cluster.TopicPartition) (cluster.LeaderEpoch, cluster.Offset) {
	return cluster.NoLeaderEpoch, 0
}

func (hangingTier) State(ctx context.Context, _ cluster.TopicPartition) (partition.RemoteState, error) {
	<-ctx.Done()
	return partition.RemoteState{}, ctx.Err()
}

func TestRolesWaitNeitherForTheStoreNorForOtherLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := disktest.NewFault(disktest.NewCrash(1), nil)
		n, tp := withPeer(t, fs)
		n.m.applying.Lock()
		tiered := cluster.TopicPartition{Topic: n.ctl.create("tiered", 2*concurrentRoleChangesMax, nil)}
		n.m.cfg.Remote = hangingTier{topic: tiered.Topic}
		n.m.applying.Unlock()
		synctest.Wait()
		require.False(t, n.m.LeadershipApplied(tiered))
		require.Equal(t, n.ctl.Image().Index(), n.m.AppliedIndex())

		fs.SetInjector(func(op disktest.Op) error {
			if strings.Contains(op.Name, "slow-0") {
				<-t.Context().Done()
				return disktest.ErrInjected
			}
			return nil
		})
		n.ctl.create("slow", 1, nil)
		synctest.Wait()
		for _, tp := range []cluster.TopicPartition{tp, tiered} {
			n.ctl.place(tp, peer, self, peer)
			require.Equal(t, peer, n.get(tp.Topic, 0).Role().Leader)
		}
		n.ctl.place(tp, self, self, peer)
		require.True(t, n.m.LeadershipApplied(tp))
	})
}

func TestAwaitLeadershipWakesOnceTheReplicaLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := withPeer(t, disktest.NewFault(disktest.NewCrash(1), nil))
		began := time.Now()
		n.m.applying.Lock()
		tp := cluster.TopicPartition{Topic: n.ctl.create("new", 1, nil)}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		require.False(t, n.m.AwaitLeadership(ended, tp))
		n.m.applying.Unlock()
		require.True(t, n.m.AwaitLeadership(t.Context(), tp))
		require.Zero(t, time.Since(began))
	})
}

func TestPauseAfterAnISRCheckIsShortBesideTheAllowedLag(t *testing.T) {
	require.Less(t, pauseAfterISRCheck(200, 30*time.Second), isrCheckIntervalMin, "a small cluster keeps its pace")
	require.Greater(t, pauseAfterISRCheck(5000, 30*time.Second), isrCheckIntervalMax)
	require.Equal(t, time.Second, pauseAfterISRCheck(1_000_000, 30*time.Second))
	require.Equal(t, 200*time.Millisecond, pauseAfterISRCheck(1_000_000, 2*time.Second))
}
