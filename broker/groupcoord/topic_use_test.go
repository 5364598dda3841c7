package groupcoord

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/metadata/command"
)

// users returns the groups that have something to do with a topic.
func (k *kit) users(topic string) map[string]group.TopicUse {
	list, err := k.groups.List(k.t.Context(), group.ListFilter{Topic: topic})
	require.NoError(k.t, err)
	uses := map[string]group.TopicUse{}
	for _, l := range list {
		if l.Use != group.NoUse {
			uses[l.GroupID] = l.Use
		}
	}
	return uses
}

func TestAListingTellsWhoUsesATopic(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.w.topic("t", 1)
		k.w.topic("t2", 1)
		require.NoError(t, k.commit("idle", "t", 1, group.JoinResponse{}))
		require.NoError(t, k.commit("idle elsewhere", "t2", 1, group.JoinResponse{}))
		k.stable("no commit yet", "t")
		k.stable("running elsewhere", "t2")
		require.NoError(t, k.commit("moved on", "t", 1, k.stable("moved on", "t2")))
		k.join(t.Context(), "rebalancing", "", "t2").wait(t)
		k.mustBeat("consumer", "m", 0, "t")
		k.mustShare("queue", 0, "t")
		_, err := k.shareBeat("queue", -1)
		require.NoError(t, err)
		k.mustShare("queue elsewhere", 0, "t2")
		_, err = k.shareBeat("queue elsewhere", -1)
		require.NoError(t, err)

		require.Equal(t, map[string]group.TopicUse{
			"idle":          group.HasOffsets,
			"moved on":      group.HasOffsets,
			"queue":         group.HasOffsets,
			"no commit yet": group.PossibleUse,
			"consumer":      group.PossibleUse,
			"rebalancing":   group.PossibleUse,
		}, k.users("t"))
		require.Empty(t, k.users(""))
	})
}

func TestOffsetsOfADeletedTopicAreNoUseOfItsSuccessor(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		id := k.w.topic("t", 1)
		require.NoError(t, k.commit("g", "t", 1, group.JoinResponse{}))
		deliver := k.w.lag() // so no sweep drops the offset
		defer deliver()
		k.w.apply(command.TopicDeleted{Topic: id})
		require.Empty(t, k.users("t"))
		k.w.topic("t", 1)
		require.Empty(t, k.users("t"))
		require.Len(t, k.list(), 1)
	})
}
