// Package retention compares a log's oldest segment with the limits of age and size, as Kafka does.
//
// Local retention (broker/storage/cleaner), remote retention (tiering/sweep) and uploads (tiering/archive) must agree
// on this comparison. Otherwise a segment could be neither uploaded nor deleted. Each caller decides how old a segment
// is, and whether it may be deleted at all. The package is pure.
package retention

import "time"

// TooOld reports whether a segment is older than a limit such as retention.ms. At exactly that age it stays.
// A negative limit keeps every segment, and so does config.Forever.
func TooOld(age, limit time.Duration) bool {
	return limit >= 0 && age > limit
}

// BeyondSize reports whether the log after a segment still fills a limit such as retention.bytes. So retention never
// leaves less than the limit. A negative limit keeps every segment, and so does config.Unlimited.
func BeyondSize(bytesAfterSegment, limit int64) bool {
	return limit >= 0 && bytesAfterSegment >= limit
}
