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

func TestALongRetentionSparesASegmentForADay(t *testing.T) {
	const day, month = 24 * time.Hour, 30 * 24 * time.Hour
	for name, c := range map[string]struct{ limit, age, sinceArrival, want time.Duration }{
		"a backfill":                {7 * day, month, time.Hour, 6*day + time.Hour},
		"at the day's end":          {7 * day, month, day, month},
		"young records":             {7 * day, time.Hour, time.Hour, time.Hour},
		"a purge":                   {2 * day, month, 0, month},
		"just over two days":        {2*day + 1, month, 0, day + 1},
		"no limit":                  {-1, month, 0, month},
		"for ever":                  {config.Forever, month, -time.Hour, month},
		"a clock that is ahead":     {7 * day, month, -time.Hour, 6*day - time.Hour},
		"a clock that is far ahead": {7 * day, month, -month, month},
	} {
		require.Equal(t, c.want, AgeUnder(c.limit, c.age, c.sinceArrival), name)
	}
}

func TestATimestampInSecondsTellsNoAge(t *testing.T) {
	now := time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
	require.False(t, TellsAge(-1))
	require.False(t, TellsAge(now.Unix()))
	require.True(t, TellsAge(time.Date(1973, 4, 1, 0, 0, 0, 0, time.UTC).UnixMilli()))
}
