package cluster

import (
	"fmt"
	"math"
	"time"

	"strandline/admin/report"
	"strandline/admin/units"
)

const (
	// SmallSegmentBytes is the segment.bytes that LongMovesAdvice suggests.
	SmallSegmentBytes = 128 << 20
	// longMoves is the time above which a plan gets advice.
	longMoves = 10 * time.Minute
)

// LongMovesAdvice says how to shorten moves that take over ten minutes. It returns "" for shorter moves, and for those
// whose time is unknown because they have no limit.
func LongMovesAdvice(e report.CopyEstimate) string {
	if e.Rate <= 0 {
		return ""
	}
	seconds := float64(e.BusiestBytes) / float64(e.Rate)
	if seconds <= longMoves.Seconds() {
		return ""
	}
	minutes := int64(math.Ceil(min(seconds/60, math.MaxInt32)))
	neededMiB := int64(math.Ceil(float64(e.BusiestBytes) / longMoves.Seconds() / (1 << 20)))
	advice := fmt.Sprintf(
		"At %s/s, the moves take about %s; if the disks and the network allow, --rate %dMiB ends them within 10 min.",
		units.Bytes(e.Rate), units.Millis(minutes*time.Minute.Milliseconds()), neededMiB)
	if 2*e.LargeSegmentBytes > e.Bytes {
		advice += fmt.Sprintf(" Most of the bytes are records that the tier lacks. After `strandline tier flush`, moves "+
			"that have not begun copy less. For later moves, give busy topics segment.bytes=%dMiB.", SmallSegmentBytes>>20)
	}
	return advice
}
