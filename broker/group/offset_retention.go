package group

import "time"

// What a topic adds to the retention of its offsets. Throw-away groups often read compacted topics, so those add little.
const (
	extraRetentionMax       = 365 * 24 * time.Hour
	extraRetentionCompacted = 28 * 24 * time.Hour
)

// ExtraOffsetRetention returns what a topic adds to the default retention of offsets. An idle group then keeps its
// position for as long as the records that were written in its first idle days. retention is the topic's retention.ms.
func ExtraOffsetRetention(deletes, compacts bool, retention time.Duration) time.Duration {
	switch {
	case deletes:
		return min(retention, extraRetentionMax)
	case compacts:
		return extraRetentionCompacted
	}
	return extraRetentionMax
}
