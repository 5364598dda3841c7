package topic

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/group"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

func ownSettings(pairs ...string) (s Settings) {
	for i := 0; i < len(pairs); i += 2 {
		s = append(s, kadm.Config{Key: pairs[i], Value: &pairs[i+1], Source: kmsg.ConfigSourceDynamicTopicConfig})
	}
	return s
}

func TestAHintKeepsTheMeaningOfAKey(t *testing.T) {
	for _, c := range [][3]string{
		{"log.retention.ms", "1000", "a topic has retention.ms)"},
		{"log.retention.bytes", "1", "a topic has retention.bytes)"},
		{"log.retention.hours", "24", "retention.ms, in milliseconds or with a unit, as in retention.ms=24h)"},
		{"retention.minutes", "5", "as in retention.ms=5min)"},
		{"log.roll.hours", "-1", "segment.ms, in milliseconds)"},
		{"message.max.bytes", "1", "a topic has max.message.bytes)"},
		{"log.retension.ms", "1", "did you mean retention.ms?"},
		{"cleanup.polcy", "compact", "did you mean cleanup.policy?"},
		{"num.partitions", "3", "--partitions"},
		{"log.retention.check.interval.ms", "1", "no topic can override"},
	} {
		require.Contains(t, keyHint(c[0], c[1]), c[2])
	}
	require.Empty(t, keyHint("colour", "red"))
}

func TestThePolicyAfterAChangeDecidesOnGrowth(t *testing.T) {
	compact, deletes := ownSettings(policyKey, "compact,delete"), ownSettings(policyKey, "delete")
	require.Equal(t, "is compacted", compact.compactionAfter(Change{}))
	require.Equal(t, "is compacted", deletes.compactionAfter(Change{Set: []string{"cleanup.policy=compact"}}))
	require.Empty(t, deletes.compactionAfter(Change{}))
	require.Empty(t, compact.compactionAfter(Change{Reset: []string{policyKey}}))
	require.Contains(t, Settings(nil).compactionAfter(Change{}), "may be compacted")
	require.Empty(t, Settings(nil).compactionAfter(Change{Set: []string{"cleanup.policy=delete"}}))
}

func TestWhichReadersCountAsRunning(t *testing.T) {
	reading := []group.Member{{Assignment: []group.Assignment{{Topic: "t"}}}}
	warnings := deletionWarnings("t", []group.Group{
		{Group: "stopped", State: "Empty"},
		{Group: "moved-on", State: "Stable", Members: []group.Member{{}}},
		{Group: "billing", State: "Stable", Members: reading},
		{Group: "joining", State: "PreparingRebalance"},
	}, nil, true)
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0], "read t: billing, joining.")
}

func TestADryRunRefusesAsABrokerDoes(t *testing.T) {
	for want, facts := range map[error]deletionFacts{
		kerr.TopicDeletionDisabled:    {disabled: true},
		kerr.TopicAuthorizationFailed: {denied: true},
		kerr.InvalidTopicException:    {topic: kadm.TopicDetail{Topic: cluster.SchemasTopic, IsInternal: true}},
		kerr.PolicyViolation:          {traits: report.TopicTraits{Protected: true}},
		kerr.InvalidRequest:           {awaitsResume: true},
	} {
		require.ErrorIs(t, facts.refusal(), want)
	}
	require.NoError(
		t,
		deletionFacts{awaitsResume: true, traits: report.TopicTraits{Attached: config.AttachFrozen}}.refusal(),
	)
}

func TestAnExistingTopicDiffersOnlyInMeaning(t *testing.T) {
	s := ownSettings(policyKey, "compact,delete", "retention.ms", "86400000", "min.cleanable.dirty.ratio", "0.5",
		"segment.ms", "1000")
	wanted, err := parseKeyValuePairs(
		[]string{"cleanup.policy=delete, compact", "retention.ms=1d", "min.cleanable.dirty.ratio=0.50", "segment.ms=2s"})
	require.NoError(t, err)
	require.Equal(t, []Difference{{"segment.ms", "2000", "1000"}}, s.differences(wanted))
	require.Equal(t, "unknown", Settings(nil).differences(wanted)[0].Actual)

	topic := kadm.TopicDetail{Partitions: kadm.PartitionDetails{0: {Replicas: []int32{1, 2}}}}
	require.Empty(t, layoutDifferences(topic, -1, -1))
	require.Empty(t, layoutDifferences(topic, 1, 2))
	require.Equal(t, []Difference{{"partitions", "3", "1"}, {"replicationFactor", "3", "2"}},
		layoutDifferences(topic, 3, 3))
}

func TestTheLastWriteIsThatOfAllPartitions(t *testing.T) {
	lastWrite := func(offsets map[int32]kadm.ListedOffset) (u Use) {
		u.setLastWrite(kadm.ListedOffsets{"t": offsets}, nil)
		return u
	}
	require.Equal(t, Use{}, lastWrite(map[int32]kadm.ListedOffset{0: {Timestamp: -1}}))
	require.Equal(t, Use{LastWriteMs: output.IntOf(9)},
		lastWrite(map[int32]kadm.ListedOffset{0: {Timestamp: 9}, 1: {Timestamp: 7}, 2: {Timestamp: -1}}))
	require.False(
		t,
		lastWrite(map[int32]kadm.ListedOffset{0: {Timestamp: 9}, 1: {Err: kerr.LeaderNotAvailable}}).LastWriteMs.OK,
	)
}

func TestACoordinatorsTopicIsDeletedOnlyByForce(t *testing.T) {
	for _, name := range []string{"__consumer_offsets", cluster.TransactionsTopic} {
		require.ErrorContains(t, guardInternalTopic(name, false), "--force")
		require.NoError(t, guardInternalTopic(name, true))
	}
	require.NoError(t, guardInternalTopic("orders", false))
}
