package classic

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
)

// watching returns a group that rebalances on a growth. Its member has joined, and has yet to assign.
func watching(t *testing.T, topics partitionCounts) *deployment {
	d := &deployment{t: t, cfg: generous, topics: topics, protocolType: group.ConsumerProtocol}
	d.cfg.Topics = func() Topics { return d.topics }
	d.cfg.RebalancesOnGrowth = true
	d.g = New(d.cfg, "g", start)
	d.restart(metadata("t+u"))
	d.apply(d.g.Tick(start))
	d.causes = nil
	return d
}

func TestEachGrowthCausesOneRebalance(t *testing.T) {
	d := watching(t, partitionCounts{"t": 2})
	require.NoError(t, d.sync(partitionsOfT(0, 1)))
	for range 2 {
		d.topics["t"]++ // before any heartbeat of this generation
		require.ErrorIs(t, d.heartbeat(), group.ErrRebalanceInProgress)
		require.ErrorIs(t, d.heartbeat(), group.ErrRebalanceInProgress)
		require.NoError(t, d.join(d.joined.MemberID, "A", metadata("t+u")))
		require.NoError(t, d.sync(partitionsOfT(0, 1)), "the leader's metadata is old")
	}
	d.topics["other"] = 1
	require.NoError(t, d.heartbeat())
	require.Equal(t, []group.RebalanceKind{group.PartitionUnassigned, group.PartitionUnassigned}, d.causes)
}

func TestAChangeWhileTheLeaderAssigns(t *testing.T) {
	for _, c := range []struct {
		name          string
		before, after int32
		assigned      []int32
		want          error
	}{
		{"a growth that it misses", 2, 3, []int32{0, 1}, group.ErrRebalanceInProgress},
		{"a growth that it sees", 2, 3, []int32{0, 1, 2}, nil},
		{"it leaves out an older partition", 2, 3, []int32{0, 2}, nil},
		{"a new topic that it misses", 0, 2, nil, nil},
		{"a new topic that it sees, and that grows", 0, 2, []int32{0}, group.ErrRebalanceInProgress},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := watching(t, partitionCounts{"t": c.before})
			d.topics["t"] = c.after
			require.NoError(t, d.heartbeat(), "nothing is assigned yet")
			require.NoError(t, d.sync(partitionsOfT(c.assigned...)))
			require.ErrorIs(t, d.heartbeat(), c.want)
		})
	}
}

func TestADeletedTopicDoesNotHideAGrowth(t *testing.T) {
	d := watching(t, partitionCounts{"t": 2, "u": 5})
	require.NoError(t, d.sync(partitionsOfT(0, 1)))
	d.topics = partitionCounts{"t": 3}
	require.ErrorIs(t, d.heartbeat(), group.ErrRebalanceInProgress)
}

func TestTopicsOfMembersIncludesThoseThatWait(t *testing.T) {
	g := New(generous, "g", start)
	require.Empty(t, g.TopicsOfMembers())
	g.Join(start, request(1, "m"))
	require.Equal(t, map[string]bool{"t": true}, g.TopicsOfMembers())
}
