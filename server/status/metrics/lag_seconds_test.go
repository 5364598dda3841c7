package metrics

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/groupcoord"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/server/status"
)

func TestAnUnknownAgeHidesOnlyAZero(t *testing.T) {
	const stuck, caughtUp, unknown, absent = 1, 2, 3, -1
	ages := map[status.Position]time.Duration{{Offset: stuck}: time.Hour, {Offset: caughtUp}: 0}
	for _, c := range []struct {
		offsets []groupcoord.GroupOffset
		want    time.Duration
	}{
		{[]groupcoord.GroupOffset{{Offset: stuck}, {Offset: caughtUp}}, time.Hour},
		{[]groupcoord.GroupOffset{{Offset: unknown}, {Offset: stuck}}, time.Hour},
		{[]groupcoord.GroupOffset{{Offset: stuck, Partial: true}}, time.Hour},
		{[]groupcoord.GroupOffset{{Offset: caughtUp}}, 0},
		{[]groupcoord.GroupOffset{{Offset: unknown}, {Offset: caughtUp}}, absent},
		{[]groupcoord.GroupOffset{{Offset: caughtUp, Partial: true}}, absent},
	} {
		groups := groupPositions{}
		for _, o := range c.offsets {
			groups.add(o, cluster.TopicPartition{})
		}
		groups.markPartial(c.offsets)
		got, exported := groups[groupTopic{}].oldestAge(ages)
		if !exported {
			got = absent
		}
		require.Equal(t, c.want, got, "%+v", c.offsets)
	}
}

func TestOnlyRecordsThatExpireByAgeHaveAShareOfRetention(t *testing.T) {
	const absent = -1
	for _, c := range []struct {
		configs map[string]string
		want    float64
	}{
		{map[string]string{}, 0.75},
		{map[string]string{"cleanup.policy": "compact,delete"}, 0.75},
		{map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1000"}, 0.75},
		{map[string]string{config.AttachModeKey: string(config.AttachFollowed)}, 0.75},
		{map[string]string{"retention.ms": "2000"}, 1.5},
		{map[string]string{"retention.ms": "0"}, 3000},
		{map[string]string{"retention.ms": "-1", "retention.bytes": "1000"}, absent},
		{map[string]string{"cleanup.policy": "compact"}, absent},
		{map[string]string{config.AttachModeKey: string(config.AttachFrozen)}, absent},
		{map[string]string{config.AttachModeKey: string(config.AttachBranch)}, absent},
	} {
		layers := config.Layers{Topic: c.configs, Static: map[string]string{"log.retention.ms": "4000"}}
		got, expires := shareOfRetention(3*time.Second, config.EffectiveTopic(layers))
		if !expires {
			got = absent
		}
		require.InDelta(t, c.want, got, 1e-9, "%v", c.configs)
	}
}
