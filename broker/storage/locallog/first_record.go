package locallog

import (
	"math"

	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
)

// firstRecordBatchesMax bounds the batches that one call of FirstRecord steps over.
const firstRecordBatchesMax = 4096

// FirstRecord finds the first record in [from, bound) that is not a transaction marker. If it finds none, the match
// has only the offset at which the search ended. That is below bound after a long run of markers.
func (l *Log) FirstRecord(from, bound cluster.Offset) (match TimestampMatch, found bool, _ error) {
	err := l.withCurrentSegments(func(s *segmentList) (err error) {
		if err := l.checkInRange(from, s); err != nil {
			return err
		}
		match, found, err = l.firstRecordIn(s.list[s.indexOf(from):], from, bound)
		return err
	})
	return match, found, err
}

func (l *Log) firstRecordIn(segs []*segment.Segment, from, bound cluster.Offset) (TimestampMatch, bool, error) {
	for range firstRecordBatchesMax {
		if len(segs) == 0 || from >= bound {
			return TimestampMatch{Offset: bound}, false, nil
		}
		h, ok, err := segs[0].FindBatch(from)
		if err != nil {
			return TimestampMatch{}, false, err
		}
		if !ok {
			segs = segs[1:]
			continue
		}
		if !h.Control && !h.Empty {
			// Compaction may have removed all of the batch's records from this offset on.
			match, found, err := l.searchTimestamp(segs[0], math.MinInt64, from, min(h.Next, bound))
			if err != nil || found {
				return match, found, err
			}
		}
		from = h.Next
	}
	return TimestampMatch{Offset: min(from, bound)}, false, nil
}
