package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnyLocalRetentionReplacesTheBuiltinOne(t *testing.T) {
	require.False(t, EffectiveTopic(Layers{}).BuiltinLocalRetention)
	require.True(t, EffectiveTopic(Layers{TieredByDefault: true}).BuiltinLocalRetention)
	for _, key := range []string{"local.retention.ms", "local.retention.bytes"} {
		topic, broker := map[string]string{key: "-2"}, map[string]string{"log." + key: "1073741824"}
		for _, l := range []Layers{{Topic: topic}, {Broker: broker}, {Cluster: broker}, {Static: broker}} {
			l.TieredByDefault = true
			require.False(t, EffectiveTopic(l).BuiltinLocalRetention, "%+v", l)
		}
	}
}
