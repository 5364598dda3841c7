package topic

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/config"
)

// tieredWithLocalLimits inherits its local limit of size, and has its own of age.
var tieredWithLocalLimits = Settings{
	{Key: tierKey, Value: new("true")},
	{Key: "local.retention.ms", Value: new("86400000"), Source: kmsg.ConfigSource(config.SourceTopic)},
	{Key: "local.retention.bytes", Value: new("4194304"), Synonyms: []kadm.ConfigSynonym{
		{Key: "log.local.retention.bytes", Value: new("4194304"), Source: kmsg.ConfigSource(config.SourceStatic)},
	}},
}

func TestALimitBelowTheLocalOneSaysWhatToChange(t *testing.T) {
	explain := func(refusal error, set ...string) error {
		return explainLocalLimit(refusal, Change{Set: set}, func() (Settings, error) { return tieredWithLocalLimits, nil })
	}
	err := explain(kerr.InvalidConfig, "retention.bytes=1MB")
	require.ErrorIs(t, err, kerr.InvalidConfig)
	require.Regexp(t, `retention.bytes would be .*\(1000000\).* \(4194304\); set local.retention.bytes no higher`, err)
	require.ErrorContains(t, explain(kerr.InvalidConfig, "retention.ms=1h"), "set local.retention.ms no higher")
	for _, other := range [][]string{
		{"retention.bytes=1MB", "local.retention.bytes=-2"},
		{"retention.bytes=1MB", "local.retention.bytes=1MB"},
		{"local.retention.bytes=-3"},
	} {
		require.Equal(t, kerr.InvalidConfig, explain(kerr.InvalidConfig, other...), other)
	}
	require.Equal(t, kerr.PolicyViolation, explain(kerr.PolicyViolation, "retention.bytes=1MB"))
}

func TestAChangeThatWasAppliedIsNotPending(t *testing.T) {
	pending := tieredWithLocalLimits.Pending(Change{
		Set:   []string{"local.retention.ms=86400000", "local.retention.bytes=4194304"},
		Reset: []string{"retention.ms", "local.retention.ms"},
	})
	require.Equal(t, []string{"local.retention.bytes=4194304"}, pending.Set, "an inherited value can be pinned")
	require.Equal(t, []string{"local.retention.ms"}, pending.Reset)
}
