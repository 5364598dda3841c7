package replicas

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func TestOtherCopiesAreSortedByWhatTheyMayHave(t *testing.T) {
	type ids = []cluster.BrokerID
	const damageEnd, unknown = 20, cluster.NoOffset
	for name, c := range map[string]struct {
		inSync, running bool
		end             cluster.Offset
		want            OtherCopies
	}{
		"in sync":                     {true, true, 30, OtherCopies{InSync: ids{2}}},
		"in sync, but stopping":       {true, false, 30, OtherCopies{Silent: ids{2}}},
		"copied before the damage":    {false, true, 20, OtherCopies{CatchingUp: ids{2}}},
		"stopped after the copy":      {false, false, 20, OtherCopies{Silent: ids{2}}},
		"stuck at the damage":         {false, true, 19, OtherCopies{Lacking: ids{2}}},
		"stopped before the damage":   {false, false, 10, OtherCopies{Lacking: ids{2}}},
		"stopped under another epoch": {false, false, unknown, OtherCopies{Silent: ids{2}}},
		"runs, but does not fetch":    {false, true, unknown, OtherCopies{Silent: ids{2}}},
	} {
		p := &image.Partition{Leader: 1, Replicas: ids{1, 2}, ISR: ids{1}}
		if c.inSync {
			p.ISR = ids{1, 2}
		}
		got := sortOtherCopies(p, damageEnd,
			func(cluster.BrokerID) bool { return c.running },
			func(cluster.BrokerID) (cluster.Offset, bool) { return c.end, c.end != unknown })
		require.Equal(t, c.want, got, name)
	}
}

// addPeerByAMove leaves this broker the only original replica.
func (n idle) addPeerByAMove() {
	_, p, _ := n.ctl.Image().Partition(n.tp)
	n.ctl.apply(command.PartitionsChanged{Topic: n.tp.Topic, Changes: []command.PartitionChange{{
		PartitionEpoch: p.PartitionEpoch + 1,
		Leader:         self,
		LeaderEpoch:    p.LeaderEpoch,
		ISR:            []cluster.BrokerID{self},
		Layout:         &command.Layout{Replicas: p.Replicas, Dirs: p.Dirs, Adding: []cluster.BrokerID{peer}},
	}}})
	synctest.Wait()
}

func TestADamageReportTellsAMovesCopyFromAReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newIdle(t, self, peer)
		n.change("zeroed", 10)
		require.ErrorAs(t, n.m.CheckFiles(n.tp), new(partition.Damage))
		time.Sleep(5 * healEvery)
		d := n.m.DamagedReplicas()[0]
		require.Equal(t, OtherCopies{Silent: []cluster.BrokerID{peer}}, d.Others)
		require.False(t, d.OnlyOriginal || d.Drained || d.Follows)

		n.addPeerByAMove()
		n.ctl.apply(command.FeatureSet{Name: image.VersionFeature, Level: image.BaseLevel})
		n.ctl.apply(command.MovementSet{Movement: request.Movement{Drained: []cluster.BrokerID{self}}})
		d = n.m.DamagedReplicas()[0]
		require.True(t, d.OnlyOriginal)
		require.True(t, d.Drained)

		n.ctl.place(n.tp, peer, self, peer)
		require.True(t, n.m.DamagedReplicas()[0].Follows)
	})
}

func TestAFollowerThatEndsBeforeTheLastDamageLacksIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newIdle(t, self, peer)
		read := func(replica cluster.BrokerID, offset cluster.Offset) error {
			result, err := n.get(n.tp.Topic, 0).Read(partition.ReadRequest{
				Offset:             offset,
				MinOneBatch:        true,
				CurrentLeaderEpoch: cluster.NoLeaderEpoch,
				LastFetchedEpoch:   cluster.NoLeaderEpoch,
				Replica:            replica,
				Verify:             true,
			})
			result.Release()
			return err
		}
		require.NoError(t, read(peer, 10))
		time.Sleep(4 * disk.IdleFileCheckInterval)
		synctest.Wait()
		for _, base := range []cluster.Offset{0, 10} {
			n.change("zeroed", base)
			require.ErrorAs(t, read(cluster.NoBroker, base), new(partition.Damage))
		}
		time.Sleep(5 * healEvery)
		d := n.m.DamagedReplicas()[0]
		require.Len(t, d.Damage, 2)
		require.Equal(t, OtherCopies{Lacking: []cluster.BrokerID{peer}}, d.Others)
	})
}

func TestALogThatDoesNotOpenDuringAMoveAdvisesTheCancel(t *testing.T) {
	for _, moving := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n := newIdle(t, self, peer)
			if moving {
				n.addPeerByAMove()
			}
			n.stop()
			n.change("cut", 10)
			log := n.next(n.fs).log.String()
			require.Contains(t, log, "replica cannot be opened")
			require.NotContains(t, log, "give up", "another replica may have the records")
			if moving {
				require.Contains(t, log, "cancel that move")
			} else {
				require.Contains(t, log, "copied again as soon as another replica leads")
			}
		})
	}
}
