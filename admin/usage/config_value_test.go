package usage

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConfigValuesTakeUnits(t *testing.T) {
	for _, c := range []struct{ key, value, want string }{
		{"retention.ms", "7d", "604800000"},
		{"segment.ms", "1h30m", "5400000"},
		{"retention.bytes", "10GiB", "10737418240"},
		{"log.segment.bytes", "1.5 MB", "1500000"},
		{"leader.replication.throttled.rate", "1KiB", "1024"},
	} {
		require.Equal(t, c.want, ConfigValue(c.key, c.value))
	}
	for key, values := range map[string][]string{
		"retention.ms":        {"-1", "5", "", "9223372036854775807", "-1d", "1us", "6M", "10GiB", "999999999999d"},
		"retention.bytes":     {"-1", "9007199254740993", "1,5GB", "0.1B", "9EiB", "7d", "1.5"},
		"log.retention.hours": {"7d"},
	} {
		for _, value := range values {
			require.Equal(t, value, ConfigValue(key, value))
		}
	}
}
