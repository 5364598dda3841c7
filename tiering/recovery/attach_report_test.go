package recovery

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/history"
)

func TestAsOfTakesBackThePlansTimes(t *testing.T) {
	for _, text := range []string{history.TimeText(1798621200123), "@1798621200123", "2026-12-30T10:00:00.123+01:00"} {
		ms, err := ParseAsOf(text)
		require.NoError(t, err)
		require.EqualValues(t, 1798621200123, ms, text)
	}
	for _, text := range []string{"", "yesterday", "@1798621200", "@-5", "2026-12-30T09:00:00", "1798621200123"} {
		_, err := ParseAsOf(text)
		require.Error(t, err, text)
	}
}

func TestAsOfTakesNowAndAges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for text, age := range map[string]time.Duration{"now": 0, "NOW": 0, "-90m": 90 * time.Minute} {
			ms, err := ParseAsOf(text)
			require.NoError(t, err)
			require.Equal(t, time.Now().Add(-age).UnixMilli(), ms, text)
		}
		_, err := ParseAsOf("-5")
		require.ErrorContains(t, err, "or now, or an age")
	})
}

func TestATimeNeedsAZoneButNoSeconds(t *testing.T) {
	ms, err := ParseAsOf("2026-12-30T10:00+01:00")
	require.NoError(t, err)
	require.Equal(t, "2026-12-30T09:00:00Z", history.TimeText(ms))
	_, err = ParseAsOf("2026-12-30T09:00")
	require.Error(t, err)
}
