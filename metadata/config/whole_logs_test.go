package config

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func keysOf(text string) map[string]string {
	keys := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(pair, "=")
		keys[key] = value
	}
	return keys
}

func TestWhichTopicsKeepWholeLogs(t *testing.T) {
	broker := keysOf("log.local.retention.ms=7200000 log.local.retention.bytes=1000")
	for own, want := range map[string]bool{
		"":                            true,
		"local.retention.ms=-1":       true,
		"local.retention.bytes=-2":    true,
		"retention.ms=1000":           true,
		"retention.bytes=10":          true,
		"local.retention.ms=0":        false,
		"local.retention.bytes=0":     false,
		"remote.storage.enable=true":  false,
		"remote.storage.enable=false": false,
		"cleanup.policy=delete":       false,
		"remote.storage.enable=true local.retention.bytes=-1 retention.bytes=10": true,
		"local.retention.ms=1 local.retention.bytes=-1":                          true,
	} {
		l := Layers{Topic: keysOf("cleanup.policy=compact,delete " + own), Static: broker, TieredByDefault: true}
		require.Equal(t, want, EffectiveTopic(l).KeepsWholeLogs, own)
		require.NoError(t, ValidateTopic(TopicCheck{Layers: l, TierAvailable: true}), own)
	}
}

func TestCompactedTopicsAreTieredByDefaultOnlyWithAStore(t *testing.T) {
	const key = " log.remote.storage.compacted.enable="
	for _, c := range []struct {
		store, tiered bool
		static        string
		want          bool
	}{
		{true, true, "", true},
		{true, false, "", false},
		{false, true, "", false},
		{true, true, key + "false", false},
		{false, false, key + "true", true},
		{false, false, "voters=3 log.remote.storage.enable=true has-store=true", true}, // a controller
		{true, true, "voters=3 log.remote.storage.enable=true", false},                 // some broker has no store
	} {
		b := Broker{TierByDefault: c.tiered}
		b.Store.Explicit = c.store
		require.Equal(t, c.want, b.TopicDefaults(keysOf(c.static)).TieredCompacted, "%+v", c)
	}
	refusing := Layers{Topic: keysOf("cleanup.policy=compact remote.storage.enable=false")}
	require.False(t, IsTieredByDefault(refusing, true, true))
}
