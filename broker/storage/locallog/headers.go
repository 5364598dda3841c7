package locallog

import (
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
)

// Headers calls visit with each local batch header, starting with the batch that contains or follows from. It stops
// when visit returns false or a batch starts at or above to, and returns the offset at which to resume.
func (l *Log) Headers(from, to cluster.Offset, visit func(h segment.Header) bool) (next cluster.Offset, err error) {
	next = from
	err = l.withCurrentSegments(func(s *segmentList) error {
		for _, seg := range s.list[s.indexOf(next):] {
			if seg.Base() >= to {
				break
			}
			more := true
			err := seg.Headers(next, func(h segment.Header) bool {
				if h.Next <= next { // already visited before a retry
					return true
				}
				if h.Base >= to {
					next, more = to, false
				} else {
					next = h.Next
					more = visit(h)
				}
				return more
			})
			if err != nil || !more {
				return err
			}
		}
		next = max(next, to)
		return nil
	})
	return next, err
}
