package groupcoord

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/broker/partition"
	"strandline/metadata/command"
)

// rebalanced checks the recent count and the last cause of the group g.
func (k *kit) rebalanced(count int64, kind group.RebalanceKind, member string) RecentRebalances {
	k.t.Helper()
	synctest.Wait()
	r, ok := k.groups.RecentRebalances("g")
	require.True(k.t, ok)
	require.NotNil(k.t, r.Last)
	require.Equal(k.t, []any{count, kind, member}, []any{r.Count, r.Last.Kind, r.Last.MemberID})
	require.Contains(k.t, k.log.String(), fmt.Sprintf("group=g type=%s reason=%q", r.Last.GroupType, kind.Text()))
	return r
}

func (k *kit) leaveSaying(member, reason string) {
	req := group.LeaveRequest{Members: []group.LeavingMember{{MemberID: member, Reason: reason}}}
	_, err := k.groups.Leave(k.t.Context(), "g", req)
	require.NoError(k.t, err)
}

func TestRebalancesOfGroupsThatTheBrokerAssigns(t *testing.T) {
	for typ, beat := range map[group.Type]func(k *kit, epoch int32) int32{
		group.Consumer: func(k *kit, epoch int32) int32 { return k.mustBeat("g", "m", epoch, "t").MemberEpoch },
		group.Share:    func(k *kit, epoch int32) int32 { return k.mustShare("g", epoch, "t").MemberEpoch },
		group.Streams:  func(k *kit, epoch int32) int32 { return k.mustStream(epoch).Generation },
	} {
		t.Run(string(typ), func(t *testing.T) {
			bubble(t, func(t *testing.T, k *kit) {
				id := k.w.topic("t", 1)
				epoch := beat(k, group.JoinEpoch)
				epoch = beat(k, epoch)
				k.rebalanced(1, group.MemberJoined, "m")
				k.w.apply(command.PartitionsAdded{Topic: id, First: 1, Total: 2, Partitions: alone(1)})
				beat(k, epoch)
				if typ == group.Streams {
					k.rebalanced(2, group.StreamsInputChanged, "")
				} else {
					k.rebalanced(2, group.TopicsChanged, "")
				}
				beat(k, group.LeaveEpoch)
				require.Nil(t, k.rebalanced(3, group.MemberLeft, "m").LastDeparture)
				beat(k, group.JoinEpoch)
				require.Equal(t, group.MemberLeft, k.rebalanced(4, group.MemberJoined, "m").LastDeparture.Kind)
				<-time.After(time.Minute)
				k.rebalanced(5, group.SessionExpired, "m")
				require.EqualValues(t, 5, k.groups.Stats().Rebalances[typ])
			}, noInitialDelay, "0")
		})
	}
}

func TestRebalancesOfAClassicGroup(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.stable("g", "t")
		k.rebalanced(1, group.MemberJoined, "m1")
		k.join(t.Context(), "g", "m1", "t").wait(t)
		k.rebalanced(2, group.MemberRejoined, "m1")
		slow := k.join(t.Context(), "g", "m1", "u").wait(t)
		k.rebalanced(3, group.SubscriptionChanged, "m1")
		onlyHeartbeats := func(j group.JoinResponse) {
			for range 3 {
				require.NotErrorIs(t, k.heartbeat("g", j), group.ErrUnknownMember)
				<-time.After(7 * time.Second)
			}
		}
		second := k.join(t.Context(), "g", "", "u")
		onlyHeartbeats(slow)
		k.rebalanced(4, group.JoinTimedOut, "m1")
		onlyHeartbeats(second.wait(t))
		k.rebalanced(5, group.SyncTimedOut, "m4")
		k.stable("g", "t")
		<-time.After(11 * time.Second)
		k.rebalanced(7, group.SessionExpired, "m5")
		k.leaveSaying(k.stable("g", "t").MemberID, strings.Repeat("é", 9000))
		require.Equal(t, strings.Repeat("é", 127)+"...", k.rebalanced(9, group.MemberLeft, "m6").Last.ClientReason)
		require.Contains(t, k.log.String(), "member=m6 client_id=client host=/h client_reason=éé")
	})
}

func TestRebalancesOfAConsumerGroup(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.w.topic("t", 2)
		slow := k.mustBeat("g", "slow", 0, "t")
		<-time.After(2 * time.Second)
		k.mustBeat("g", "two", 0, "t")
		k.mustBeat("g", "slow", slow.MemberEpoch)
		<-time.After(21 * time.Second)
		k.rebalanced(3, group.RevokeTimedOut, "slow")
		_, err := k.groups.ConsumerHeartbeat(t.Context(), "g", group.ConsumerHeartbeatRequest{
			MemberID:        "regex",
			SubscribedRegex: new("t.*"),
			Owned:           []group.TopicPartitions{},
		})
		require.NoError(t, err)
		k.rebalanced(4, group.RegexResolved, "regex")
		k.join(t.Context(), "g", "", "t").wait(t)
		k.rebalanced(5, group.MemberJoined, "m1")

		// Both leave at once, which makes the group a classic one.
		both := []group.LeavingMember{{MemberID: "two"}, {MemberID: "regex", Reason: "why"}}
		_, err = k.groups.Leave(t.Context(), "g", group.LeaveRequest{Members: both})
		require.NoError(t, err)
		last := k.rebalanced(6, group.MemberLeft, "regex").Last
		require.Equal(t, group.Classic, last.GroupType)
		require.Equal(t, "why", last.ClientReason)
	})
}

func TestLinesAboutRebalancesAreLimited(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		lines := func() int {
			synctest.Wait()
			return strings.Count(k.log.String(), "a group rebalances")
		}
		for i := range 10 {
			k.mustBeat("g", fmt.Sprint(i), 0, "t")
		}
		require.Equal(t, 1, lines())
		for i := range rebalanceLinesMax + 10 {
			k.mustBeat(fmt.Sprint(i), "m", 0, "t")
		}
		require.Equal(t, rebalanceLinesMax, lines())
		<-time.After(rebalanceLogInterval)
		require.Equal(t, 2*rebalanceLinesMax, lines(), "the sessions have expired")
		k.mustBeat("g", "m", 0, "t")
		k.rebalanced(12, group.MemberJoined, "m")
		require.Contains(t, k.log.String(), "recent_rebalances=12 suppressed=9")
	})
}

func TestRebalancesAreForgotten(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		none := func(why string) {
			r, ok := k.groups.RecentRebalances("g")
			require.True(t, ok, why)
			require.Nil(t, r.Last, why)
		}
		k.of("g").fail(partition.ErrNotEnoughReplicas)
		_, err := k.beat("g", "m", 0, "t")
		require.Error(t, err)
		none("the join was not stored")
		k.of("g").fail(nil)
		k.leaveSaying(k.stable("g", "t").MemberID, "")
		require.NoError(t, k.groups.Delete(t.Context(), "g"))
		none("the group was deleted")
		k.stable("g", "t")
		k.resign(k.of("g"))
		_, ok := k.groups.RecentRebalances("g")
		require.False(t, ok)
		k.again(k.of("g"))
		none("another broker was the coordinator")
	})
}

func TestTheHistoryOfRebalancesIsBounded(t *testing.T) {
	at := func(minute int64) time.Time { return time.Unix(minute*60, 0) }
	h := rebalanceHistory{partitions: map[int32]*partitionHistory{}}
	h.addPartition(at(0), 0)
	for _, step := range [][2]int64{{1, 1}, {30, 2}, {60, 3}, {61, 3}, {200, 1}, {199, 2}} {
		require.Equal(t, step[1], h.add(0, "g", Rebalance{At: at(step[0])}), "minute %d", step[0])
	}
	r, _ := h.recent(at(300), 0, "g")
	require.Equal(t, RecentRebalances{Window: time.Hour, Last: &Rebalance{At: at(199)}}, r)
	for i := range 300 {
		h.add(0, fmt.Sprintf("%30000d", i), Rebalance{At: at(300)})
	}
	require.LessOrEqual(t, h.bytes, historyBytesMax)
	r, _ = h.recent(at(305), 0, "g")
	require.Equal(t, RecentRebalances{Window: 5 * time.Minute}, r, "the window leaves out what was forgotten")
	h.removePartition(0)
	require.Zero(t, h.bytes)
}

func TestALoadedGroupRebalancesOnceForAnUnassignedPartition(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.w.topic("t", 2)
		j := k.stable("g", "t") // it assigns only the first partition
		require.NoError(t, k.heartbeat("g", j))
		k.restart()
		require.ErrorIs(t, k.heartbeat("g", j), group.ErrRebalanceInProgress)
		j = k.join(t.Context(), "g", j.MemberID, "t").wait(t)
		k.sync("g", j, group.Assignment{MemberID: j.MemberID, Assignment: assigned("t", 0)}).wait(t)
		require.NoError(t, k.heartbeat("g", j))
		k.rebalanced(1, group.PartitionUnassigned, "")
	})
}
