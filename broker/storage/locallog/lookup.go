package locallog

import (
	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
)

// Found is the result of an offset lookup by timestamp.
type Found struct {
	Offset      cluster.Offset
	Timestamp   int64
	LeaderEpoch cluster.LeaderEpoch
}

// OffsetForTimestampFrom finds the first local record whose timestamp is at least ts.
// It looks at or above both from and the log start, and below bound.
func (l *Log) OffsetForTimestampFrom(ts int64, from, bound cluster.Offset) (Found, bool, error) {
	var found Found
	var ok bool
	err := l.consistently(func(s *segments) (err error) {
		found, ok, err = l.searchSegments(s.row, ts, from, bound)
		return err
	})
	return found, ok, err
}

func (l *Log) searchSegments(row []*segment.Segment, ts int64, from, bound cluster.Offset) (Found, bool, error) {
	for _, seg := range row {
		if seg.Base() >= bound {
			break
		}
		if err := seg.CheckTimes(); err != nil {
			return Found{}, false, err
		}
		if seg.Info().MaxTimestamp < ts {
			continue
		}
		if found, ok, err := l.searchTimestamp(seg, ts, max(from, l.StartOffset()), bound); err != nil || ok {
			return found, ok, err
		}
	}
	return Found{}, false, nil
}

// searchTimestamp searches each batch whose header reaches the timestamp. It may
// need several, because a match may be below start.
func (l *Log) searchTimestamp(seg *segment.Segment, ts int64, start, bound cluster.Offset) (Found, bool, error) {
	var d recordbatch.Decoder
	for from := start; ; {
		b, ok, err := seg.FirstAtTime(ts, from, bound)
		if err != nil || !ok {
			return Found{}, false, err
		}
		o, at, ok, err := recordbatch.OffsetForTimestampFrom(b, ts, start, &d)
		if err != nil {
			return Found{}, false, err
		}
		if ok {
			return Found{o, at, b.PartitionLeaderEpoch()}, o < bound, nil
		}
		from = b.NextOffset()
	}
}

// MaxTimestamp finds the first local record below bound with the greatest timestamp.
func (l *Log) MaxTimestamp(bound cluster.Offset) (Found, bool, error) {
	var found Found
	var ok bool
	err := l.consistently(func(s *segments) (err error) {
		found, ok, err = l.maxTimestamp(s.row, bound)
		return err
	})
	return found, ok, err
}

func (l *Log) maxTimestamp(row []*segment.Segment, bound cluster.Offset) (Found, bool, error) {
	start := l.StartOffset()
	greatest := make([]int64, len(row)) // each segment's greatest timestamp, from batch headers
	for i, seg := range row {
		if err := seg.CheckTimes(); err != nil {
			return Found{}, false, err
		}
		ts, any, err := seg.MaxTimestamp(start, bound)
		if err != nil {
			return Found{}, false, err
		}
		if greatest[i] = ts; !any {
			greatest[i] = recordbatch.NoTimestamp
		}
	}
	counted := make([]bool, len(row))
	for {
		i := 0
		for j, ts := range greatest {
			if ts > greatest[i] {
				i = j
			}
		}
		if greatest[i] <= recordbatch.NoTimestamp {
			return Found{}, false, nil
		}
		found, ok, err := firstAt(row[i], greatest[i], start, bound)
		if err != nil || ok {
			return found, ok, err
		}
		if counted[i] {
			return l.bisectMaxTimestamp(row, greatest[i], bound)
		}
		// Compaction has emptied the batch with the greatest timestamp.
		counted[i] = true
		ts, any, err := row[i].MaxTimestampOfRecords(start, bound)
		if err != nil {
			return Found{}, false, err
		}
		if greatest[i] = ts; !any {
			greatest[i] = recordbatch.NoTimestamp
		}
	}
}

// bisectMaxTimestamp finds the greatest timestamp up to high by lookups. It is
// needed when a header claims a timestamp that no readable record has. The record may
// lie below the log start, and earlier builds stored compressed batches unchecked.
func (l *Log) bisectMaxTimestamp(row []*segment.Segment, high int64, bound cluster.Offset) (Found, bool, error) {
	best, ok, err := l.searchSegments(row, 0, 0, bound)
	if err != nil || !ok {
		return Found{}, false, err
	}
	for best.Timestamp < high {
		middle := high - (high-best.Timestamp)/2
		switch found, ok, err := l.searchSegments(row, middle, 0, bound); {
		case err != nil:
			return Found{}, false, err
		case ok:
			best = found
		default:
			high = middle - 1
		}
	}
	return best, true, nil
}

// firstWithMaxTimestamp finds the first record from start on with a segment's greatest timestamp.
func firstAt(seg *segment.Segment, greatest int64, start, bound cluster.Offset) (Found, bool, error) {
	var d recordbatch.Decoder
	for from := start; ; {
		b, any, err := seg.FirstAtTime(greatest, from, bound)
		if err != nil || !any {
			return Found{}, false, err
		}
		o, any, err := recordbatch.OffsetOfMaxTimestamp(b, &d)
		if err == nil && any && o < start {
			o, _, any, err = recordbatch.OffsetForTimestampFrom(b, greatest, start, &d)
		}
		if err != nil || any {
			return Found{o, greatest, b.PartitionLeaderEpoch()}, any, err
		}
		from = b.NextOffset()
	}
}
