package groupcoord

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/metadata/command"
)

func TestAHeartbeatSeesSettingsBeforeSubscribersAreCalled(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.w.topic("orders", 1)
		defer k.w.lag()()
		k.w.apply(command.GroupConfigsChanged{
			Group:   "g",
			Changes: []command.ConfigChange{{Key: "consumer.heartbeat.interval.ms", Value: "7000"}},
		})
		require.Equal(t, 7*time.Second, k.mustBeat("g", "m", 0, "orders").HeartbeatInterval)
	})
}

func TestLateDeltasDoNotTakeTopicsBack(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		before := k.groups.topics.get()
		deliver := k.w.lag()
		k.w.topic("orders", 1)
		k.w.topic("payments", 1)

		early := k.groups.topics.get()
		_, ok := early.Topic("payments")
		require.True(t, ok)
		require.Greater(t, early.CreatedVersion(), before.CreatedVersion())

		deliver()
		require.Same(t, early, k.groups.topics.get())

		k.w.topic("refunds", 1)
		require.Greater(t, k.groups.topics.get().CreatedVersion(), early.CreatedVersion())
	})
}
