package locallog

import (
	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
)

// TimestampMatch is the result of an offset lookup by timestamp.
type TimestampMatch struct {
	Offset      cluster.Offset
	Timestamp   int64
	LeaderEpoch cluster.LeaderEpoch
}

// OffsetForTimestampFrom finds the first local record whose timestamp is at least ts.
// It looks at or above both from and the log start, and below bound.
func (l *Log) OffsetForTimestampFrom(ts int64, from, bound cluster.Offset) (TimestampMatch, bool, error) {
	var found TimestampMatch
	var ok bool
	err := l.withCurrentSegments(func(s *segmentList) (err error) {
		found, ok, err = l.searchSegments(s.list, ts, from, bound)
		return err
	})
	return found, ok, err
}

func (l *Log) searchSegments(
	segs []*segment.Segment, ts int64, from, bound cluster.Offset,
) (TimestampMatch, bool, error) {
	for _, seg := range segs {
		if seg.Base() >= bound {
			break
		}
		if err := seg.VerifyMaxTimestamp(); err != nil {
			return TimestampMatch{}, false, err
		}
		if seg.Info().MaxTimestamp < ts {
			continue
		}
		if found, ok, err := l.searchTimestamp(seg, ts, max(from, l.StartOffset()), bound); err != nil || ok {
			return found, ok, err
		}
	}
	return TimestampMatch{}, false, nil
}

// searchTimestamp finds the first record of seg in [start, bound) whose timestamp is at least ts. It may have to decode
// several batches, because a batch's matching records may all lie below start.
func (l *Log) searchTimestamp(
	seg *segment.Segment, ts int64, start, bound cluster.Offset,
) (TimestampMatch, bool, error) {
	var d recordbatch.Decoder
	for from := start; ; {
		b, ok, err := seg.FirstBatchAtOrAfterTime(ts, from, bound)
		if err != nil || !ok {
			return TimestampMatch{}, false, err
		}
		o, at, ok, err := recordbatch.OffsetForTimestampFrom(b, ts, start, &d)
		if err != nil {
			return TimestampMatch{}, false, err
		}
		if ok {
			return TimestampMatch{o, at, b.PartitionLeaderEpoch()}, o < bound, nil
		}
		from = b.NextOffset()
	}
}

// RuleOutTimes asks each segment in the query's range. If the query gets late, it returns false and the offset from
// which to ask again. The caller keeps truncations out meanwhile.
func (l *Log) RuleOutTimes(q segment.TimeQuery) (resume cluster.Offset, answered bool) {
	s := l.segments.Load()
	for _, seg := range s.list[s.indexOf(q.From):] {
		from := max(q.From, seg.Base())
		if from >= q.End {
			break
		}
		if !seg.RuleOutTimes(q) {
			return from, false
		}
	}
	return q.End, true
}

// MaxTimestamp finds the first local record below bound with the greatest timestamp.
func (l *Log) MaxTimestamp(bound cluster.Offset) (TimestampMatch, bool, error) {
	var found TimestampMatch
	var ok bool
	err := l.withCurrentSegments(func(s *segmentList) (err error) {
		found, ok, err = l.maxTimestamp(s.list, bound)
		return err
	})
	return found, ok, err
}

func (l *Log) maxTimestamp(segs []*segment.Segment, bound cluster.Offset) (TimestampMatch, bool, error) {
	start := l.StartOffset()
	greatest := make([]int64, len(segs)) // each segment's greatest timestamp, from batch headers
	for i, seg := range segs {
		if err := seg.VerifyMaxTimestamp(); err != nil {
			return TimestampMatch{}, false, err
		}
		ts, any, err := seg.MaxTimestamp(start, bound)
		if err != nil {
			return TimestampMatch{}, false, err
		}
		greatest[i] = ts
		if !any {
			greatest[i] = recordbatch.NoTimestamp
		}
	}
	counted := make([]bool, len(segs))
	for {
		i := 0
		for j, ts := range greatest {
			if ts > greatest[i] {
				i = j
			}
		}
		if greatest[i] <= recordbatch.NoTimestamp {
			return TimestampMatch{}, false, nil
		}
		found, ok, err := firstWithMaxTimestamp(segs[i], greatest[i], start, bound)
		if err != nil || ok {
			return found, ok, err
		}
		if counted[i] {
			return l.bisectMaxTimestamp(segs, greatest[i], bound)
		}
		// Compaction has emptied the batch with the greatest timestamp.
		counted[i] = true
		ts, any, err := segs[i].MaxTimestampOfRecords(start, bound)
		if err != nil {
			return TimestampMatch{}, false, err
		}
		greatest[i] = ts
		if !any {
			greatest[i] = recordbatch.NoTimestamp
		}
	}
}

// bisectMaxTimestamp finds the greatest record timestamp, at most high, by binary search. It is the fallback for when
// no readable record has the timestamp in a batch header: the record may lie below the log start, or the header may be
// wrong, because earlier builds did not validate compressed batches.
func (l *Log) bisectMaxTimestamp(
	segs []*segment.Segment, high int64, bound cluster.Offset,
) (TimestampMatch, bool, error) {
	best, ok, err := l.searchSegments(segs, 0, 0, bound)
	if err != nil || !ok {
		return TimestampMatch{}, false, err
	}
	for best.Timestamp < high {
		middle := high - (high-best.Timestamp)/2
		switch found, ok, err := l.searchSegments(segs, middle, 0, bound); {
		case err != nil:
			return TimestampMatch{}, false, err
		case ok:
			best = found
		default:
			high = middle - 1
		}
	}
	return best, true, nil
}

// firstWithMaxTimestamp finds the first record from start on with a segment's greatest timestamp.
func firstWithMaxTimestamp(
	seg *segment.Segment, greatest int64, start, bound cluster.Offset,
) (TimestampMatch, bool, error) {
	var d recordbatch.Decoder
	for from := start; ; {
		b, any, err := seg.FirstBatchAtOrAfterTime(greatest, from, bound)
		if err != nil || !any {
			return TimestampMatch{}, false, err
		}
		o, any, err := recordbatch.OffsetOfMaxTimestamp(b, &d)
		if err == nil && any && o < start {
			o, _, any, err = recordbatch.OffsetForTimestampFrom(b, greatest, start, &d)
		}
		if err != nil || any {
			return TimestampMatch{o, greatest, b.PartitionLeaderEpoch()}, any, err
		}
		from = b.NextOffset()
	}
}
