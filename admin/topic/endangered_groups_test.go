package topic

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/group"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/metadata/config"
)

func TestWhichGroupsAChangeOfConfigsEndangers(t *testing.T) {
	lag := func(topic string, n int64) group.Offset { return group.Offset{Topic: topic, Lag: output.IntOf(n)} }
	readers := []group.Group{
		{Group: "idle", Offsets: []group.Offset{lag("t", 0), lag("other", 9)}},
		{Group: "slow", Offsets: []group.Offset{lag("t", 0), lag("t", 9)}},
		{Group: "offline", Offsets: []group.Offset{{Topic: "t", Error: "no leader"}}},
		{Group: "silent", OffsetsErr: errors.New("no coordinator")},
	}
	const all, lagging = "These groups read t: idle, slow, offline, silent. ", "These groups lag in t: slow, offline, silent. "
	own := func(key, value string) config.Layers { return config.Layers{Topic: map[string]string{key: value}} }
	set := func(settings ...string) Change { return Change{Set: settings} }
	for _, c := range []struct {
		before config.Layers
		change Change
		want   []string
	}{
		{config.Layers{}, set("compression.type=zstd"), []string{all}},
		{config.Layers{}, set("compression.type=lz4"), []string{all}},
		{config.Layers{}, set("compression.type=snappy", "retention.ms=1h"), []string{all, lagging}},
		{config.Layers{}, set("compression.type=gzip", "retention.ms=30d"), nil},
		{own(codecKey, "zstd"), set("compression.type=zstd"), nil},
		{own(codecKey, "zstd"), Change{Reset: []string{codecKey}}, nil},
		{config.Layers{}, set("retention.bytes=1000"), []string{lagging}},
		{config.Layers{}, set("cleanup.policy=compact"), nil},
		{own("retention.ms", "-1"), Change{Reset: []string{"retention.ms"}}, []string{lagging}},
		{own(policyKey, "compact"), set("retention.ms=1h"), nil},
		{own(policyKey, "compact"), set("cleanup.policy=compact,delete"), []string{lagging}},
		{own(tierKey, "true"), set("remote.storage.enable=false"), []string{lagging}},
	} {
		got := warningsOf(described(c.before).dangers("t", c.change, false), "t", readers, true)
		require.Len(t, got, len(c.want), "%v", c.change)
		for i, want := range c.want {
			require.Contains(t, got[i], want)
		}
	}
}

func TestADeletionNamesAllWhoDependOnTheTopic(t *testing.T) {
	lag := func(n int64) []group.Offset { return []group.Offset{{Topic: "t", Lag: output.IntOf(n)}} }
	readers := []group.Group{
		{Group: "done", State: "Empty", Offsets: lag(0)},
		{Group: "stopped", State: "Empty", Offsets: lag(9)},
		{Group: "joining", State: "PreparingRebalance", Offsets: lag(9)},
	}
	queues := []group.Group{
		{Group: "jobs", Queue: &report.QueueWork{DeadLetterTopic: "t"}},
		{Group: "mails", Queue: &report.QueueWork{DeadLetterTopic: "other"}},
		{Group: "silent"},
	}
	got := deletionWarnings("t", readers, queues, true)
	require.Len(t, got, 3)
	require.Contains(t, got[0], "are running, and read t: joining. ")
	require.Contains(t, got[1], "have stopped reading t before its end: stopped. ")
	require.Contains(t, got[2], "send their dead letters to t: jobs. ")
	require.Len(t, deletionWarnings("t", nil, nil, false), 1)
}

func TestAWarningAllowsForGroupsThatCannotBeListed(t *testing.T) {
	dangers := Settings(nil).dangers("t", Change{Set: []string{"compression.type=zstd"}}, false)
	require.Empty(t, warningsOf(dangers, "t", nil, true))
	require.Contains(t, warningsOf(dangers, "t", nil, false)[0], "Groups that could not be listed may read t.")
	require.Contains(t, warningsOf(dangers, "t", []group.Group{{Group: "g"}}, false)[0], ": g, and maybe groups that")
}
