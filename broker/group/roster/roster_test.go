package roster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
)

func TestAStaticMemberReturnsToItsPartitions(t *testing.T) {
	g := newGroup()
	old := g.add("old", "i", CurrentAssignment{Epoch: 1, Assigned: held(epochs{0: 1}), Revoking: held(epochs{1: 1})})
	g.SetTargetAssignments(g.put, start, []string{"old"}, []Assignment{{orders: {0}}})
	g.put(testTypes.Current, "old", old.AssignmentAfterStaticLeave())
	require.Equal(t, map[int32]string{0: "old"}, g.Holders[orders], "leaving confirms a revocation")

	m := g.ReplaceStaticMember(g.put, old, "new", instanceID("i"))
	require.True(t, m.Equal(CurrentAssignment{Assigned: held(epochs{0: 0})}))
	require.Equal(t, map[int32]string{0: "new"}, g.Holders[orders])
	require.Equal(t, map[string]Assignment{"new": {orders: {0}}}, g.Targets)
	require.EqualValues(t, FirstEpoch, g.Epoch, "no rebalance")
	_, err := g.FindMember("old", "i", true)
	require.ErrorIs(t, err, group.ErrFencedInstance)
	found, err := g.FindMember("", "i", true)
	require.NoError(t, err)
	require.Same(t, m, found)
}

func TestADeletedGroupLeavesOnlyTombstones(t *testing.T) {
	g := newGroup()
	g.put(testTypes.Group, "", Epoch{Epoch: 7, Hash: 1})
	g.add("m", "i", CurrentAssignment{Assigned: held(epochs{0: 1})}).Session = g.ArmDeadline(start)
	g.SetTargetAssignments(g.put, start, []string{"m", "gone"}, []Assignment{{}, {}})
	require.ErrorIs(t, g.CheckDelete(), group.ErrNonEmptyGroup)
	g.WriteTombstones(g.put)
	g.put(testTypes.Group, "", nil)
	for key, value := range g.log {
		require.Nil(t, value, "%q", key)
	}
	require.NoError(t, g.CheckDelete())
	require.Equal(t, group.Empty, g.State())
	require.Zero(t, g.Deadline())
	requireSameAfterReplay(t, g, rand.New(rand.NewPCG(1, 0)))
}

func TestOnlyAChangeOfItsTopicsGivesAGroupANewEpoch(t *testing.T) {
	g, topics := newGroup(), &oneTopic{}
	for _, c := range []struct {
		name  string
		topic Topic
		epoch int32
	}{
		{"another topic", Topic{Name: "other"}, 1},
		{"created", Topic{Name: "t", Partitions: 1}, 2},
		{"more partitions", Topic{Name: "t", Partitions: 2}, 3},
		{"created again", Topic{Name: "t", ID: orders, Partitions: 2}, 4},
		{"racks", Topic{Name: "t", ID: orders, Partitions: 2, Racks: [][]string{{"a", "b"}}}, 5},
		{"order of racks", Topic{Name: "t", ID: orders, Partitions: 2, Racks: [][]string{{"b", "a"}}}, 5},
		{"deleted", Topic{}, 6},
	} {
		topics.topic, topics.version = c.topic, topics.version+1
		require.True(t, g.BumpEpoch(g.put, false, topics, slices.Values([]string{"t"})))
		require.False(t, g.BumpEpoch(g.put, false, topics, slices.Values([]string{"t"})), "each version is compared once")
		require.Equal(t, c.epoch, g.Epoch, c.name)
	}
}

func TestEachTopicIsLookedUpOnce(t *testing.T) {
	source := &oneTopic{topic: Topic{ID: orders, Name: "t"}}
	topics := CacheTopics(source)
	for range 2 {
		require.Equal(t, []NamedPartitions{{source.topic, []int32{0}}},
			WithTopicNames(topics, Assignment{orders: {0}, {9}: {1}}))
		_, exists := topics.Topic("deleted")
		require.False(t, exists)
	}
	require.Equal(t, 3, source.lookups)
}

func TestTargetAssignmentsKeepTheirInterval(t *testing.T) {
	g := newGroup()
	g.SetTargetAssignments(g.put, start, []string{"a", "b"}, []Assignment{{orders: {0}}, {}})
	require.False(t, g.NeedsNewTargetAssignment(start.Add(time.Hour), time.Second), "the epoch is the same")
	g.put(testTypes.Group, "", Epoch{Epoch: 2})
	for after, due := range map[time.Duration]bool{-1: true, 0: false, time.Second - 1: false, time.Second: true} {
		require.Equal(t, due, g.NeedsNewTargetAssignment(start.Add(after), time.Second), after)
	}
	g.writes = 0
	g.SetTargetAssignments(g.put, start, []string{"a", "b"}, []Assignment{{orders: {0}}, {orders: {1}}})
	require.Equal(t, 2, g.writes, "an unchanged target is not written again")
}

// expire removes the members that have missed a deadline, and returns their ids.
func (g *testGroup) expire(after time.Duration) (ids []string) {
	g.ExpireMembers(start.Add(after), func(gone ...*Member) {
		for _, m := range gone {
			ids = append(ids, m.ID)
			g.DeleteMember(g.put, m)
		}
	})
	return ids
}

func TestMembersAreRemovedAtTheirDeadlines(t *testing.T) {
	g := newGroup()
	g.add("silent", "", CurrentAssignment{}).Session = g.ArmDeadline(start.Add(time.Second))
	g.StartRevocationTimer(start, g.add("stable", "", CurrentAssignment{Epoch: 1}))
	g.StartRevocationTimer(start, g.add("slow", "", CurrentAssignment{Epoch: 1, State: UnrevokedPartitions}))
	g.StartRevocationTimer(start, g.add("quick", "", CurrentAssignment{Epoch: 1, State: UnrevokedPartitions}))
	g.put(testTypes.Current, "quick", CurrentAssignment{Epoch: 2})
	require.Empty(t, g.expire(time.Second-1))
	require.Equal(t, []string{"silent"}, g.expire(time.Second))
	require.Equal(t, start.Add(time.Minute), g.Deadline())
	require.Equal(t, []string{"slow"}, g.expire(time.Minute))
	require.Zero(t, g.Deadline())
}

func TestManyExpiredMembersAreRemovedInBatches(t *testing.T) {
	g := newGroup()
	for i := range ExpiredMembersPerBatchMax + 1 {
		g.add(fmt.Sprint(i), "", CurrentAssignment{}).Session = g.ArmDeadline(start)
	}
	ids := g.MemberIDs()
	require.Equal(t, ids[:ExpiredMembersPerBatchMax], g.expire(0))
	require.Equal(t, ids[ExpiredMembersPerBatchMax:], g.expire(0))
}
