package units

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMillis(t *testing.T) {
	for ms, want := range map[int64]string{
		-5:                 "0 ms",
		200:                "200 ms",
		1500:               "1 s 500 ms",
		90_000:             "1 min 30 s",
		3_600_001:          "1 h",
		86_400_000:         "1 day",
		604_799_000:        "6 days 23 h",
		86_400_000_000_000: "1000000 days",
	} {
		require.Equal(t, want, Millis(ms))
	}
}
