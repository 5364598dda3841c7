package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMirroredConfigs(t *testing.T) {
	const before, after = "message.timestamp.before.max.ms", "message.timestamp.after.max.ms"
	source := map[string]string{
		"cleanup.policy":                      "",
		"retention.ms":                        "5",
		"segment.bytes":                       "7",
		MirrorNameKey:                         "earlier",
		"message.timestamp.difference.max.ms": "9",
	}
	_, err := MirroredConfigs(source)
	require.ErrorContains(t, err, "retention.bytes")

	source["retention.bytes"] = "-1"
	want := map[string]string{"cleanup.policy": "", "retention.ms": "5", "retention.bytes": "-1", before: "9", after: "9"}
	got, err := MirroredConfigs(source)
	require.NoError(t, err)
	require.Equal(t, want, got)

	source[before], source[after], want[after] = maxInt64, "3", "3"
	got, _ = MirroredConfigs(source)
	require.Equal(t, want, got)
}
