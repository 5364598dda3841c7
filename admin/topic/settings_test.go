package topic

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/config"
)

// described returns the settings as a broker sends them.
func described(l config.Layers) (s Settings) {
	for _, v := range config.DescribeTopic(l) {
		c := kadm.Config{Key: v.Name, Value: &v.Value, Source: kmsg.ConfigSource(v.Source)}
		for _, synonym := range v.Synonyms {
			c.Synonyms = append(c.Synonyms, kadm.ConfigSynonym{
				Key:    synonym.Name,
				Value:  &synonym.Value,
				Source: kmsg.ConfigSource(synonym.Source),
			})
		}
		s = append(s, c)
	}
	return s
}

func TestLossesOfAChange(t *testing.T) {
	// The broker keeps records for 2 hours, and tiers new topics.
	for _, c := range []struct{ has, set, reset, loss string }{
		{set: "retention.ms=7199999", loss: "retention.ms"},
		{set: "retention.ms=7200000"},
		{set: "retention.ms=-1"},
		{set: "retention.ms=soon"}, // the broker refuses it
		{has: "retention.ms=-1", set: "retention.ms=999999999999", loss: "retention.ms"},
		{has: "retention.ms=7200001", reset: "retention.ms", loss: "retention.ms"},
		{has: "retention.ms=60000", reset: "retention.ms"},
		{set: "retention.bytes=1000000000", loss: "retention.bytes"},
		{set: "local.retention.ms=1"},
		{set: "cleanup.policy=compact", loss: "Compaction starts"},
		{has: "cleanup.policy=compact", set: "retention.ms=1"},
		{has: "cleanup.policy=compact", set: "cleanup.policy=compact,delete", loss: "retention.ms"},
		{has: "cleanup.policy=compact", reset: "cleanup.policy", loss: "retention.ms"},
		{has: "cleanup.policy=compact", set: "delete.retention.ms=1", loss: "tombstones"},
		{has: "cleanup.policy=compact min.compaction.lag.ms=9", reset: "min.compaction.lag.ms", loss: "older records"},
		{set: "delete.retention.ms=1"},
		{set: "remote.storage.enable=false", loss: "its objects are deleted"},
		{has: "remote.storage.enable=true", reset: "remote.storage.enable", loss: "its objects are deleted"},
	} {
		l := config.Layers{
			Topic:           map[string]string{},
			Static:          map[string]string{"log.retention.hours": "2"},
			TieredByDefault: true,
		}
		for pair := range strings.FieldsSeq(c.has) {
			key, value, _ := strings.Cut(pair, "=")
			l.Topic[key] = value
		}
		losses := described(l).Losses("t", Change{
			Partitions: -1,
			Set:        strings.Fields(c.set),
			Reset:      strings.Fields(c.reset),
		})
		if c.loss == "" {
			require.Empty(t, losses, "%+v", c)
			continue
		}
		require.Len(t, losses, 1, "%+v", c)
		require.Contains(t, losses[0], c.loss, "%+v", c)
	}
	require.Empty(t, Settings{}.Losses("t", Change{Partitions: 60}))
	require.Len(t, Settings{}.Losses("__consumer_offsets", Change{Partitions: 60}), 1)
}

func TestWhichChangesEndCompaction(t *testing.T) {
	with := func(policy string) Settings {
		return Settings{{Key: "cleanup.policy", Value: &policy, Source: kmsg.ConfigSourceDynamicTopicConfig}}
	}
	deletes := Change{Set: []string{"cleanup.policy=delete"}}
	require.True(t, with("compact").endsCompaction(deletes))
	require.True(t, with("compact").endsCompaction(Change{Set: []string{"cleanup.policy=compact,delete"}}))
	require.True(t, with("compact").endsCompaction(Change{Reset: []string{"cleanup.policy"}}))
	require.False(t, with("delete").endsCompaction(deletes))
	require.False(t, with("delete").endsCompaction(Change{Set: []string{"retention.ms=-1"}}))
	require.False(t, with("delete").endsCompaction(Change{Set: []string{"cleanup.policy=compact"}}))
}
