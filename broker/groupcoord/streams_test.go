package groupcoord

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/broker/group/streams"
	"strandline/broker/partition"
)

const noInitialDelay = "group.streams.initial.rebalance.delay.ms"

// stream sends a heartbeat of the member m of an application that reads the topic t.
func (k *kit) stream(epoch int32) (group.JoinResponse, error) {
	req := streams.Request{MemberID: "m", MemberEpoch: epoch, RebalanceTimeout: time.Minute}
	if epoch == group.JoinEpoch {
		req.Owned, req.Topology = &streams.Assignment{}, &streams.Topology{
			Subtopologies: []streams.Subtopology{{ID: "0", Sources: []string{"t"}}},
		}
	}
	resp, err := k.groups.StreamsHeartbeat(k.t.Context(), "g", req)
	return group.JoinResponse{MemberID: "m", Generation: resp.MemberEpoch}, err
}

func (k *kit) mustStream(epoch int32) group.JoinResponse {
	k.t.Helper()
	m, err := k.stream(epoch)
	require.NoError(k.t, err)
	return m
}

// The offsets are older than the group's records, as after a compaction (KAFKA-20254). The
// group is Stable before any member is heard again (KAFKA-19661).
func TestAStreamsGroupIsStableAfterAReload(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.w.topic("t", 2)
		require.NoError(t, k.commit("g", "t", 5, group.JoinResponse{Generation: -1}))
		m := k.mustStream(0)
		for _, reload := range []func(){k.restart, func() { k.again(k.of("g")) }} {
			reload()
			d, err := k.groups.DescribeStreams(t.Context(), "g")
			require.NoError(t, err)
			require.Equal(t, group.Stable, d.State)
			require.Len(t, d.Members[0].Assigned.Active, 2)
			require.Equal(t, group.Listing{GroupID: "g", ProtocolType: "streams", State: group.Stable, Type: group.Streams},
				k.list()["g"])
			require.Contains(t, k.groups.Stats().Groups, GroupCount{group.Streams, group.Stable, 1})
			require.EqualValues(t, 5, k.committed("g", "t"))
			require.Equal(t, m, k.mustStream(m.Generation))
		}
	}, noInitialDelay, "0")
}

func TestAStreamsGroupAndAnEmptyClassicGroupReplaceEachOther(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		ctx := t.Context()
		k.w.topic("t", 1)
		old := k.stable("g", "t")
		require.NoError(t, k.commit("g", "t", 5, old))
		_, err := k.stream(0)
		require.ErrorIs(t, err, group.ErrGroupIDNotFound)
		_, err = k.groups.Leave(ctx, "g", group.LeaveRequest{Members: []group.LeavingMember{{MemberID: old.MemberID}}})
		require.NoError(t, err)

		k.of("g").fail(partition.ErrNotEnoughReplicas)
		_, err = k.stream(0)
		require.ErrorIs(t, err, group.ErrCoordinatorNotAvailable)
		k.of("g").fail(nil)
		require.Equal(t, group.Classic, k.list()["g"].Type)

		m := k.mustStream(0)
		require.EqualValues(t, 5, k.committed("g", "t"))
		require.NoError(t, k.commit("g", "t", 6, m))
		require.ErrorIs(t, k.join(ctx, "g", "", "t").err, group.ErrInconsistentProtocol)
		_, err = k.beat("g", "consumer", 0, "t")
		require.ErrorIs(t, err, group.ErrGroupIDNotFound)

		k.mustStream(group.LeaveEpoch)
		require.Equal(t, group.Streams, k.list(group.Empty)["g"].Type)
		k.stable("g", "t")
		k.restart()
		require.Equal(t, group.Classic, k.list()["g"].Type)
		require.EqualValues(t, 6, k.committed("g", "t"))
	}, noInitialDelay, "0")
}

func TestOffsetsOfAStreamsGroup(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		ctx := t.Context()
		k.w.topic("t", 1)
		m := k.mustStream(0)
		require.NoError(t, k.commit("g", "t", 5, m))
		require.ErrorIs(t, k.commit("g", "t", 6, group.JoinResponse{Generation: -1}), group.ErrUnknownMember)
		for want, req := range map[error]group.OffsetFetchRequest{
			nil:                       {MemberID: "m", MemberEpoch: m.Generation},
			group.ErrStaleMemberEpoch: {MemberID: "m", MemberEpoch: 1},
			group.ErrUnknownMember:    {MemberID: "other"},
		} {
			_, err := k.groups.FetchOffsets(ctx, "g", req)
			require.ErrorIs(t, err, want)
		}
		deleted, err := k.groups.DeleteOffsets(ctx, "g", group.OffsetDeleteRequest{
			Partitions: []group.PartitionName{{Topic: "t"}},
		})
		require.NoError(t, err)
		require.ErrorIs(t, deleted.Partitions[0], group.ErrSubscribedToTopic)
		require.ErrorIs(t, k.groups.Delete(ctx, "g"), group.ErrNonEmptyGroup)
		k.mustStream(group.LeaveEpoch)
		require.NoError(t, k.groups.Delete(ctx, "g"))
		require.Empty(t, k.list())

		// The member's session ends, its offset expires, and the group with it.
		require.NoError(t, k.commit("g", "t", 7, k.mustStream(0)))
		k.pass()
		k.pass()
		require.Empty(t, k.list())
	}, noInitialDelay, "0", "offsets.retention.minutes", "1")
}

// No request can bring such a string now, but a topology that was stored earlier may have one.
func TestAStoredTopologyKeepsItsLongString(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.w.topic("t", 1)
		k.w.topic("store", 1)
		long := strings.Repeat("v", 40_000)
		changelog := streams.InternalTopic{Name: "store", Configs: []streams.KeyValue{{Key: "k", Value: long}}}
		topology := streams.Topology{Subtopologies: []streams.Subtopology{
			{ID: "0", Sources: []string{"t"}, Changelogs: []streams.InternalTopic{changelog}},
		}}
		require.Contains(t, string(topology.Encode()), "\x02k\xc1\xb8\x02"+long)
		joined, err := k.groups.StreamsHeartbeat(t.Context(), "g", streams.Request{
			MemberID:         "m",
			RebalanceTimeout: time.Minute,
			Owned:            &streams.Assignment{},
			Topology:         &topology,
		})
		require.NoError(t, err)

		k.restart()
		d, err := k.groups.DescribeStreams(t.Context(), "g")
		require.NoError(t, err)
		require.Equal(t, long, d.Topology.Subtopologies[0].Changelogs[0].Configs[0].Value)
		require.Equal(t, joined.MemberEpoch, k.mustStream(joined.MemberEpoch).Generation)
	}, noInitialDelay, "0")
}
