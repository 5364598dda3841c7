package topics

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/topic"
)

func TestANewTopicTakesOneValueForAKey(t *testing.T) {
	parse := func(configs string) ([]string, error) {
		return parseNewConfigs(url.Values{"retention.ms": {"86400000"}, "configs": {configs}})
	}
	settings, err := parse(" retention.ms = 1 day\r\n\r\nsegment.bytes=2,000,000")
	require.NoError(t, err)
	require.Equal(t, []string{"retention.ms=86400000", "segment.bytes=2000000"}, settings)
	for configs, want := range map[string]string{
		"retention.ms=1000":      "contradicts Retention",
		"flush.ms=1\nflush.ms=2": "contradicts an earlier line",
		"=1":                     "is not KEY=VALUE",
	} {
		_, err := parse(configs)
		require.ErrorContains(t, err, want)
	}
}

func TestTheEditsOfAFormMakeTheSameChange(t *testing.T) {
	form := url.Values{
		"partitions": {"1,000"}, "shown-partitions": {"3"},
		"value.retention.ms": {"unlimited"}, "value.max.compaction.lag.ms": {"unlimited"},
		"value.flush.ms": {""}, "shown.flush.ms": {"5"},
		"value.segment.ms": {"7 "}, "shown.segment.ms": {"7"},
		"value.cleanup.policy": {""}, "confirm": {"orders"},
	}
	edits := editsOf(form)
	require.False(t, edits.Has("value.segment.ms") || edits.Has("value.cleanup.policy") || edits.Has("confirm"))
	for _, f := range []url.Values{form, edits} {
		change, err := parseChange(f, 3)
		require.NoError(t, err)
		require.Equal(t, topic.Change{
			Partitions: 1000,
			Set:        []string{"max.compaction.lag.ms=9223372036854775807", "retention.ms=-1"},
			Reset:      []string{"flush.ms"},
		}, change)
	}
}

func TestAFormMayHaveAStaleCountOfPartitions(t *testing.T) {
	for typed, want := range map[string]int32{"5": -1, "": -1, "8": -1, "9": 9} {
		got, err := parseGrowth(url.Values{"partitions": {typed}, "shown-partitions": {"5"}}, 8)
		require.NoError(t, err)
		require.Equal(t, want, got, typed)
	}
	_, err := parseGrowth(url.Values{"partitions": {"6"}, "shown-partitions": {"5"}}, 8)
	require.ErrorContains(t, err, "the topic now has 8 partitions")
}

func TestALimitCanBeLiftedInWords(t *testing.T) {
	for _, word := range []string{"forever", "Forever", " unlimited "} {
		value, err := parseConfigValue("retention.ms", word)
		require.NoError(t, err)
		require.Equal(t, "-1", value)
	}
}
