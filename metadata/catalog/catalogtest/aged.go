package catalogtest

import (
	"crypto/sha256"
	"fmt"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// Segment returns a segment of the offsets [10n, 10n+10) and one byte. Its id depends only on n, but is in no order.
func Segment(n int) request.RestoredSegment {
	key := fmt.Sprint("segment-", n)
	hash := sha256.Sum256([]byte(key))
	base := cluster.Offset(10 * n)
	return request.RestoredSegment{
		SegmentSpan: request.SegmentSpan{ID: cluster.SegmentID(hash[:16]), Base: base, End: base + 10, Key: key},
		Object:      request.ObjectSummary{SegmentBytes: 1, IndexPosition: 1, ObjectBytes: 1},
	}
}
