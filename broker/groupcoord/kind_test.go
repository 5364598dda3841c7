package groupcoord

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
)

const third group.Type = "third"

// thirdKind borrows the records of consumer groups. Its groups have the methods of
// liveGroup and no others, and they never expire.
func thirdKind() groupKind {
	k := consumerKind
	k.typ = third
	k.load = func(g *Groups, now time.Time, id string, records []group.Record) (liveGroup, error) {
		c, err := loadConsumer(g, now, id, records)
		return thirdGroup{c}, err
	}
	return k
}

type thirdGroup struct{ liveGroup }

func (g thirdGroup) Listing() group.Listing {
	l := g.liveGroup.Listing()
	l.Type = third
	return l
}

func (thirdGroup) Expires() bool { return false }

func TestAnotherKindNeedsOnlyTheInterface(t *testing.T) {
	defer func(known []groupKind) { groupKinds = known }(groupKinds)
	bubble(t, func(t *testing.T, k *kit) {
		ctx := t.Context()
		k.w.topic("t", 1)
		m := group.JoinResponse{MemberID: "m", Generation: k.mustBeat("g", "m", 0, "t").MemberEpoch}
		require.Subset(t, k.groups.Stats().Rebalances, map[group.Type]int64{group.Classic: 0, group.Consumer: 1})
		k.close()
		groupKinds = []groupKind{thirdKind(), classicKind}
		k.open()

		refusesOtherProtocols := func() {
			t.Helper()
			require.ErrorIs(t, k.join(ctx, "g", "", "t").err, group.ErrInconsistentProtocol)
			require.ErrorIs(t, k.sync("g", m).err, group.ErrUnknownMember)
			require.ErrorIs(t, k.heartbeat("g", m), group.ErrUnknownMember)
			_, err := k.groups.Leave(ctx, "g", group.LeaveRequest{Members: []group.LeavingMember{{MemberID: "m"}}})
			require.ErrorIs(t, err, group.ErrUnknownMember)
			_, err = k.groups.Describe(ctx, "g")
			require.ErrorIs(t, err, group.ErrGroupIDNotFound)
			_, err = k.groups.DescribeConsumer(ctx, "g")
			require.ErrorIs(t, err, group.ErrGroupIDNotFound)
			_, err = k.beat("g", "other", 0, "t")
			require.ErrorIs(t, err, group.ErrGroupIDNotFound)
		}
		require.Equal(t, []string{"g"}, k.inMemory())
		require.Equal(t, []GroupCount{{third, group.Stable, 1}}, k.groups.Stats().Groups)
		require.Equal(t, third, k.list(group.Stable)["g"].Type)
		refusesOtherProtocols()
		require.NoError(t, k.commit("g", "t", 3, m))
		require.EqualValues(t, 3, k.committed("g", "t"))
		require.ErrorIs(t, k.groups.Delete(ctx, "g"), group.ErrNonEmptyGroup)

		// The member's session ends and its offset expires, but the group stays.
		k.pass()
		k.pass()
		refusesOtherProtocols()
		require.Empty(t, k.inMemory())
		require.Equal(t, third, k.list(group.Empty)["g"].Type)
		stats := k.groups.Stats()
		require.Equal(t, []GroupCount{{group.Classic, group.Empty, 0}, {third, group.Empty, 1}}, stats.Groups)
		require.EqualValues(t, 1, stats.Expired)
		require.Equal(t, map[group.Type]int64{group.Classic: 0, third: 1}, stats.Rebalances)

		require.NoError(t, k.groups.Delete(ctx, "g"))
		require.Empty(t, k.list())
	}, "offsets.retention.minutes", "1")
}
