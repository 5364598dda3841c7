package cluster

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"strandline/admin/report"
)

func TestLongMovesAdvice(t *testing.T) {
	const (
		mib, gib = 1 << 20, 1 << 30
		faster   = "At 50 MiB/s, the moves take about 26 min; " +
			"if the disks and the network allow, --rate 128MiB ends them within 10 min."
		smaller = " Most of the bytes are records that the tier lacks. After `strandline tier flush`, moves that have " +
			"not begun copy less. For later moves, give busy topics segment.bytes=128MiB."
	)
	for name, c := range map[string]struct {
		rate, busiest, large int64
		want                 string
	}{
		"no limit":                   {0, 75 * gib, 200 * gib, ""},
		"ten minutes":                {50 * mib, 600 * 50 * mib, 200 * gib, ""},
		"no large segments":          {50 * mib, 75 * gib, 0, faster},
		"half are in large segments": {50 * mib, 75 * gib, 100 * gib, faster},
		"most are in large segments": {50 * mib, 75 * gib, 100*gib + 1, faster + smaller},
		"time and rate are rounded up": {1, 601, 0, "At 1 B/s, the moves take about 11 min; " +
			"if the disks and the network allow, --rate 1MiB ends them within 10 min."},
	} {
		e := report.CopyEstimate{Rate: c.rate, Bytes: 200 * gib, BusiestBytes: c.busiest, LargeSegmentBytes: c.large}
		assert.Equal(t, c.want, LongMovesAdvice(e), name)
	}
	assert.Empty(t, LongMovesAdvice(report.CopyEstimate{}), "an older broker gives no estimate")
}
