package locallog

import (
	"time"

	"strandline/internal/cluster"
)

// SegmentBoundary tells a follower where one of its leader's segments begins, and how old it is.
// Replicas with the same segments remove the same records at the same time.
type SegmentBoundary struct {
	Base cluster.Offset
	// Age and Idle are the times since the segment's first and last write. They are
	// durations because the brokers' clocks may differ.
	Age, Idle time.Duration
}

// Boundaries describes the segments that begin in [from, to). If includeContaining is true, it also describes the
// segment that contains from. It allocates nothing for an empty result.
func (l *Log) Boundaries(from, to cluster.Offset, includeContaining bool) (found []SegmentBoundary) {
	s := l.segments.Load()
	for _, seg := range s.list[s.indexOf(from):] {
		if max(seg.Base(), from) >= to {
			break
		}
		if includeContaining || seg.Base() >= from {
			info, now := seg.Info(), l.now()
			if info.Sealed && info.Next > to {
				info.Created = now // otherwise segment.ms could roll the follower's segment before it is complete
			}
			found = append(found, SegmentBoundary{info.Base, now.Sub(info.Created), now.Sub(info.Modified)})
		}
	}
	return found
}
