package groupcoord

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// electInTopic gives topic "t" a leader, or none, in the next leader epoch.
func (k *kit) electInTopic(leader cluster.BrokerID) {
	tp, p := findPartition(k.w.Image(), "t", 0)
	change := command.PartitionChange{
		PartitionEpoch: p.PartitionEpoch + 1,
		LeaderEpoch:    p.LeaderEpoch + 1,
		Leader:         leader,
	}
	if leader != cluster.NoBroker {
		change.ISR = p.Replicas
	}
	k.w.apply(command.PartitionsChanged{Topic: tp.Topic, Changes: []command.PartitionChange{change}})
}

func (k *kit) setCuts(cuts ...cluster.Cut) {
	tp, _ := findPartition(k.w.Image(), "t", 0)
	k.w.apply(image.CutsRecords(map[cluster.TopicPartition]cluster.Cuts{tp: cuts})...)
}

func (k *kit) startFetch(req group.OffsetFetchRequest) *later[group.OffsetFetchResponse] {
	req.MemberEpoch = -1
	req.Partitions = []group.FetchPartition{{Topic: "t"}}
	return start(func() (group.OffsetFetchResponse, error) { return k.groups.FetchOffsets(k.t.Context(), "g", req) })
}

func TestAFetchBeforeTheCutIsKnownWaitsForIt(t *testing.T) {
	transacting(t, func(t *testing.T, k *kit) {
		require.NoError(t, k.commit("g", "t", 200, group.JoinResponse{}))
		k.electInTopic(cluster.NoBroker)
		fetch := k.startFetch(group.OffsetFetchRequest{})
		require.True(t, fetch.pending(), "before the election")
		k.setCuts(cluster.Cut{Epoch: 2, Offset: cluster.NoOffset})
		k.electInTopic(self)
		<-time.After(cutWaitPerRequest / 2)
		require.True(t, fetch.pending(), "before the leader's report")
		k.setCuts(cluster.Cut{Epoch: 2, Offset: 100})
		require.EqualValues(t, 100, fetch.wait(t).Offsets[0].Offset)
		require.Empty(t, k.groups.cutWaits.began)

		k.pass()
		k.setCuts()
		k.restart()
		k.fetches(100, 100) // the sweep has stored it

		k.setCuts(cluster.Cut{Epoch: 2, Offset: 100})
		require.NoError(t, k.commit("g", "t", 900, group.JoinResponse{}))
		k.electInTopic(self)
		k.fetches(900, 900)
	})
}

func TestTheWaitForACutEnds(t *testing.T) {
	transacting(t, func(t *testing.T, k *kit) {
		require.NoError(t, k.commit("g", "t", 200, group.JoinResponse{}))
		k.electInTopic(cluster.NoBroker)
		require.EqualValues(t, 200, k.startFetch(group.OffsetFetchRequest{All: true}).wait(t).Offsets[0].Offset)
		stable := k.startFetch(group.OffsetFetchRequest{RequireStable: true}).wait(t)
		require.ErrorIs(t, stable.Offsets[0].Err, group.ErrUnstableOffset)
		require.True(t, stable.AwaitsCut())
		<-time.After(cutWaitMax)
		k.fetches(200, 200)
	})
}

func TestALoweredOffsetDoesNotReplaceAPendingOne(t *testing.T) {
	transacting(t, func(t *testing.T, k *kit) {
		require.NoError(t, k.offer(1, 200))
		k.end(1, true)
		k.electInTopic(self)
		require.NoError(t, k.offer(2, 120))
		k.setCuts(cluster.Cut{Epoch: 1, Offset: 100})
		k.pass()
		k.fetches(100, unstable)
		k.end(2, true)
		k.fetches(120, 120)
	})
}

func TestTheWaitForASilentLeaderEndsAlthoughTheMetadataChanges(t *testing.T) {
	transacting(t, func(t *testing.T, k *kit) {
		require.NoError(t, k.commit("g", "t", 200, group.JoinResponse{}))
		k.setCuts(cluster.Cut{Epoch: 1, Offset: cluster.NoOffset})
		k.electInTopic(self)
		require.True(t, k.startFetch(group.OffsetFetchRequest{RequireStable: true}).wait(t).AwaitsCut())
		<-time.After(cutWaitMax)
		k.groups.cutWaits.forgetEnded(k.w.Image())
		k.fetches(200, 200)
	})
}

func TestOnlyANewCoordinatorAwaitsAnElection(t *testing.T) {
	transacting(t, func(t *testing.T, k *kit) {
		require.NoError(t, k.commit("g", "t", 200, group.JoinResponse{}))
		<-time.After(electionWaitAfterStart)
		k.electInTopic(cluster.NoBroker)
		require.False(t, k.startFetch(group.OffsetFetchRequest{}).pending())
		k.fetches(200, 200)
		require.Contains(t, k.log.String(), "or they may skip records")

		k.restart()
		require.True(t, k.startFetch(group.OffsetFetchRequest{}).wait(t).AwaitsCut())
	})
}

func TestAnOldCoordinatorAwaitsAComparisonAndThenTheCutsOffset(t *testing.T) {
	transacting(t, func(t *testing.T, k *kit) {
		waits := func() bool { return k.startFetch(group.OffsetFetchRequest{}).wait(t).AwaitsCut() }
		require.NoError(t, k.commit("g", "t", 200, group.JoinResponse{}))
		k.electInTopic(cluster.NoBroker)
		require.True(t, waits())
		<-time.After(cutWaitMax)
		require.False(t, waits())

		k.w.apply(command.BrokerRegistered{ID: self, Features: map[string]request.FeatureRange{image.CutsFeature: {}}})
		b, _ := k.w.Image().Broker(self)
		k.w.apply(command.BrokerState{ID: self, Epoch: b.Epoch})
		tp, p := findPartition(k.w.Image(), "t", 0)
		k.w.apply(command.PartitionsChanged{Topic: tp.Topic, Changes: []command.PartitionChange{{
			PartitionEpoch: p.PartitionEpoch + 1,
			LeaderEpoch:    p.LeaderEpoch,
			Leader:         cluster.NoBroker,
			LastKnownELR:   p.Replicas,
			Layout:         &command.Layout{Replicas: p.Replicas, OutOfSync: []command.Copy{{Broker: self}}, MinISR: 1},
		}}})
		require.True(t, waits(), "the last leader is back")
		<-time.After(cutWaitMax)
		require.False(t, waits())

		k.setCuts(cluster.Cut{Epoch: 2, Offset: cluster.NoOffset})
		k.electInTopic(self)
		require.True(t, waits(), "before the leader's report")
	})
}
