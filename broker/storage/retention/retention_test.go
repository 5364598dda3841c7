package retention

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
)

func TestASegmentStaysAtExactlyTheAgeLimit(t *testing.T) {
	for _, limit := range []time.Duration{0, time.Hour} {
		require.False(t, TooOld(limit-time.Millisecond, limit))
		require.False(t, TooOld(limit, limit))
		require.True(t, TooOld(limit+time.Millisecond, limit))
	}
	require.False(t, TooOld(config.Forever, config.Forever))
	require.False(t, TooOld(config.Forever, -1))
}

func TestASegmentGoesOnceTheRestFillsTheSizeLimit(t *testing.T) {
	require.False(t, BeyondSize(99, 100))
	require.True(t, BeyondSize(100, 100))
	require.True(t, BeyondSize(0, 0))
	require.False(t, BeyondSize(1<<62, config.Unlimited))
	require.False(t, BeyondSize(1<<62, -1))
}
