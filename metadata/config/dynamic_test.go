package config

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func alter(cluster bool, kv ...string) error {
	l := Layers{Broker: m(kv...)}
	if cluster {
		l = Layers{Cluster: m(kv...)}
	}
	return ValidateDynamicBroker(l, slices.Sorted(maps.Keys(m(kv...))), cluster)
}

func TestUpdateModesLikeKafka(t *testing.T) {
	described := DescribeBroker(Layers{})
	forLines(t, "testdata/kafka_update_modes.txt", func(f []string) {
		name, mode := f[0], f[1]
		if name == "log.flush.scheduler.interval.ms" {
			mode = "cluster" // read-only in Kafka
		}
		k, ok := BrokerKey(name)
		require.True(t, ok, name)
		value := k.Default
		if !k.HasDefault {
			value = "1000"
		}
		require.Equal(t, mode == "cluster", alter(true, name, value) == nil, name)
		require.Equal(t, mode == "cluster" || mode == "broker", alter(false, name, value) == nil, name)
		if mode != "none" {
			require.False(t, find(t, described, name).ReadOnly, name)
			require.NoError(t, alter(false, "listener.name.x."+name, value))
		}
	})
}

func TestDynamicBroker(t *testing.T) {
	require.NoError(t,
		alter(true, "no.such.key", "x", "leader.replication.throttled.rate", "0", "listener.name.x.max.connections", "5"))
	require.NoError(t, alter(true, maxConnectionsPerIPKey, "0", perIPOverridesKey, "::1:5"))
	require.NoError(t, ValidateDynamicBroker(Layers{}, []string{"log.dirs"}, false), "any key may be deleted")
	require.ErrorContains(t, alter(true, "listener.name.x.plain.sasl.jaas.config", "x"), "broker id must be specified")
	require.ErrorContains(t,
		ValidateDynamicBroker(Layers{Broker: m(maxConnectionsPerIPKey, "0")}, []string{perIPOverridesKey}, true),
		"refuse every client", "the broker depends on the deleted cluster default")
	for _, c := range [][3]string{
		{"log.dirs", "x", "Cannot update these configs dynamically: [log.dirs]"},
		{"log.retention.ms", "x", "Not a number of type LONG"},
		{"log.retention.ms", "0", "at least 1"},
		{maxConnectionsKey, "0", "at least 1"},
		{"listener.name.x.max.connections", "0", "at least 1"},
		{connectionRateKey, "0", "at least 1"},
		{maxConnectionsPerIPKey, "0", perIPOverridesKey},
		{perIPOverridesKey, "host", "host:count"},
		{"num.io.threads", "0", "at least 1"},
		{"follower.replication.throttled.rate", "-1", "at least 0"},
		{"group.consumer.assignment.interval.ms", "15001", "no more than 15000"},
		{"listeners", "PLAINTEXT://localhost:1", "restart"},
		{"listener.security.protocol.map", "PLAINTEXT:SSL", "cannot change while"},
	} {
		require.ErrorContains(t, alter(false, c[0], c[1]), c[2])
	}
}

func TestDescribeUnknownAndPrefixedKeys(t *testing.T) {
	const prefixed = "listener.name.a.max.connections"
	l := Layers{Broker: m(prefixed, "7"), Cluster: m("plugin.token", "secret", maxConnectionsKey, "9")}
	for _, values := range [][]Value{DescribeBroker(l), DescribeCluster(l.Cluster)} {
		v := find(t, values, "plugin.token")
		require.True(t, v.Sensitive && v.Null && v.ReadOnly)
		require.Equal(t, []Synonym{{"plugin.token", "", true, SourceDynamicAll}}, v.Synonyms)
	}
	v := find(t, DescribeBroker(l), prefixed)
	require.Equal(t, Int, v.Key.Type)
	require.Equal(t, []Synonym{
		{prefixed, "7", false, SourceDynamicBroker},
		{maxConnectionsKey, "9", false, SourceDynamicAll},
		{maxConnectionsKey, "2147483647", false, SourceDefault},
	}, v.Synonyms)
}

func TestDynamicValuesApply(t *testing.T) {
	const interval = "group.consumer.assignment.interval.ms"
	l := Layers{
		Broker: m(maxConnectionsKey, "5", "listener.name.a.max.connections", "2", "listener.name.c.max.connections", "1"),
		Cluster: m(maxConnectionsKey, "6", perIPOverridesKey, "::1:3, [::2]:0,host:4",
			interval, "0", "log.retention.mss", "5"),
		Static: m(maxConnectionsKey, "7", maxConnectionsPerIPKey, "8", "num.io.threads", "4"),
	}
	listeners := []Endpoint{{Name: "A"}, {Name: "B"}}
	require.Equal(t, Connections{
		Total:     ConnectionLimit{5, NoConnectionLimit},
		PerIP:     8,
		Overrides: map[string]int{"::1": 3, "::2": 0, "host": 4},
		Listeners: map[string]ConnectionLimit{"A": {2, NoConnectionLimit}, "B": {NoConnectionLimit, NoConnectionLimit}},
	}, EffectiveConnections(l, listeners))
	require.Zero(t, l.DynamicDuration(interval, time.Hour))
	require.Equal(t, time.Hour, Layers{}.DynamicDuration(interval, time.Hour))
	require.Equal(t, SourceDynamicAll, find(t, DescribeGroup(nil, l), "consumer.assignment.interval.ms").Source)
	warnings := DynamicWarnings(l, listeners)
	require.Len(t, warnings, 2)
	require.Equal(t, "listener.name.c.max.connections", warnings[0].Key)
	require.Contains(t, warnings[1].Text, "did you mean log.retention.ms?")
}
