package configfile

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
)

// MirrorMaker creates a topic with the keys that the manual's file does not exclude. Kafka refuses an unknown one.
func TestTheWayBackCopiesOnlyKeysThatEveryKafkaKnows(t *testing.T) {
	known := strings.Fields(`cleanup.policy compression.type delete.retention.ms file.delete.delay.ms flush.messages
		flush.ms index.interval.bytes max.compaction.lag.ms max.message.bytes min.cleanable.dirty.ratio
		min.compaction.lag.ms preallocate retention.bytes retention.ms segment.bytes segment.index.bytes
		segment.jitter.ms segment.ms`)
	text, err := os.ReadFile("../../docs/migrate/back-to-kafka.properties")
	require.NoError(t, err)
	settings, err := ParseProperties(string(text))
	require.NoError(t, err)
	excluded := regexp.MustCompile("^(" + strings.ReplaceAll(settings["config.properties.exclude"], ",", "|") + ")$")
	for _, key := range config.TopicKeys() {
		require.Equal(
			t,
			!slices.Contains(known, key.Name),
			excluded.MatchString(key.Name),
			"whether %s is excluded",
			key.Name,
		)
	}
}
