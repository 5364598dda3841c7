package quantity

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const day = 24 * time.Hour

// checkTable checks the texts that parse accepts, by result, and those that it refuses, by error.
func checkTable[T comparable](
	t *testing.T,
	parse func(string) (T, error),
	good map[T][]string,
	bad map[error][]string,
) {
	t.Helper()
	for want, texts := range good {
		for _, text := range texts {
			got, err := parse(text)
			require.NoError(t, err, text)
			require.Equal(t, want, got, text)
		}
	}
	for want, texts := range bad {
		for _, text := range texts {
			_, err := parse(text)
			require.ErrorIs(t, err, want, text)
		}
	}
}

func TestTimes(t *testing.T) {
	nine := time.Date(2026, 12, 30, 9, 0, 0, 0, time.UTC)
	zoneless := []string{"2026-12-30T09:00", "2026-12-30T09:00:00", "2026-12-30 09:00:00.000"}
	good := map[time.Time][]string{
		nine: {
			"2026-12-30T09:00:00Z", "2026-12-30T09:00Z", "@1798621200000", // the manual
			"2026-12-30 09:00:00+00:00", "2026-12-30T14:30:00+05:30", // Python
			"2026-12-30T10:00:00+0100", "2026-12-29T23:30:00-0930", // date +%FT%T%z
			"2026-12-30 09:00:00 UTC", // the console
			"2026-12-30 10:00:00 +0100", "2026-12-30 10:00+01", " 2026-12-30t9:00z\r\n",
		},
		nine.Add(-9 * time.Hour):            {"2026-12-30", " 2026-12-30\n"},
		nine.Add(123456 * time.Microsecond): {"2026-12-30 09:00:00.123456+00:00", "2026-12-30T09:00:00,123456000+00:00"},
	}
	checkTable(t, ParseTime, good, map[error][]string{
		ErrNotATime: {
			"", "@", "@-1", "@1.5", "1798621200000", "yesterday", "2026-12", "12/30/2026 09:00Z", "2026-12-30 09:00 CST",
			"2026-12-30 09:00 UTC+1", "2026-12-30T09:00+1", "2026-12-30T09:00:00 01:00",
		},
		errNoZone: zoneless,
		errNoSuchTime: {
			"2026-02-29",
			"2026-02-29T09:00Z",
			"2026-30-12T09:00Z",
			"2026-12-30T24:00Z",
			"2026-12-30T09:00+2500",
		},
	})
	good[nine] = append(good[nine], zoneless...)
	checkTable(t, ParseTimeInUTC, good, nil)
}

func TestDurations(t *testing.T) {
	checkTable(t, ParseDuration, map[time.Duration][]string{
		0:                  {"0", "0s", "0d", "PT0S"},
		30 * time.Minute:   {"30m", "30min", "30 minutes", ".5h", "pt30m"},
		3723 * time.Second: {"1h2m3s", "1h2min3s", "PT1H2M3S"},
		36 * time.Hour:     {"36h", "1.5d", "1d12h", "1 day 12 h", "P1DT12H"},
		7 * day:            {"7d", "1w", " 7 days ", "P7D", "P1W"},
		365 * day:          {"1y", "52w1d"},
		366 * day:          {"1y1440min", "1y23h60m"},
		math.MaxInt64:      {"106751d23h47m16.854775807s"},
	}, map[error][]string{
		errNotADuration: {
			"", "7", "d", "1h30", "6M", "6mo", "1,5h", "1 000s", "1e3s", "1h-5m", "-+0", "P", "PT", "P1DT", "P1H", "P1M",
			"P1Y", "PT-1H", "yesterday",
		},
		errNegative: {"-1h", "-1d"},
		errMonths:   {"1y6m", "1 year 6 m", "1y6m3d"},
		errTooLong:  {"293y", "200y200y", "200000d", "P200000D", "PT99999999999999999999H", "P106751DT99H"},
	})
}

func TestSizes(t *testing.T) {
	checkTable(t, ParseSize, map[int64][]string{
		0:         {"0", "0MiB"},
		1500:      {"1500", "1,500", "1,500 B", "1.5k"},
		1_500_000: {"1.5MB", "1.5 mb", "1,500,000", "15,00,000", "1,500.0KB"},
		10 << 30:  {"10GiB", "10Gi", "10,485,760KiB"},
	}, map[error][]string{
		ErrDecimalComma: {"1,5MB", "1,50 MiB", "1,500GB", "0,5M", ",5M", "0,500", "1,5", "1500,00", "1.000,5KB"},
		errNotASize:     {"", "fast", "a,b", "-1", "0.5", "0.1B", "8EiB", "7d", "1MB/s"},
	})
}

func TestASettingIsInItsKeysUnit(t *testing.T) {
	for _, c := range []struct {
		key, value string
		want       int64
	}{
		{"retention.ms", "1y", 31_536_000_000},
		{"quota.window.size.seconds", "30min", 1800},
		{"offsets.retention.minutes", "P1D", 1440},
		{"log.retention.hours", "1w", 168},
		{"segment.bytes", "1m", 1_000_000},
		{"reassignment.throttled.rate", "1KiB/s", 1024},
	} {
		got, hasUnit, err := ParseSetting(c.key, c.value)
		require.NoError(t, err)
		require.True(t, hasUnit)
		require.Equal(t, c.want, got, c.key)
	}
	_, _, err := ParseSetting("log.retention.hours", "30min")
	require.ErrorContains(t, err, "whole hours")
}
