package segment

import (
	"slices"

	"strandline/broker/storage/retention"
	"strandline/internal/cluster"
)

// A timeSpan has at least spanBytesMin, and at least 1/spanGrowth of the bytes before it. So a segment of 1 GiB has
// under a hundred.
const (
	spanBytesMin = 1 << 20
	spanGrowth   = 16
)

// LowestTimestamp is the lowest timestamp of the records in a segment's first Bytes. A leader learns it when it
// validates the records, and that spares the upload a second decompression. It is kept only in memory. A segment that
// is truncated, rewritten or opened again starts without it, until RuleOutTimes reads the batches.
type LowestTimestamp struct {
	Bytes  int64
	Millis int64
}

// timeSpan has the lowest timestamp of some adjacent batches. The spans of a segment cover LowestTimestamp.Bytes.
type timeSpan struct {
	position int64
	end      cluster.Offset
	lowest   int64
}

// NoteLowestTimestamp records the lowest timestamp of the last append, which had appendedBytes. It leaves
// LowestTimestamp unchanged if an earlier append is not noted.
func (s *Segment) NoteLowestTimestamp(appendedBytes int, millis int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.noteAge(millis)
	s.addLowestLocked(timeSpan{s.mu.bytes - int64(appendedBytes), s.mu.next, millis}, appendedBytes)
	// The lowest timestamp dates the segment only if it covers all batches and tells an age. A missing timestamp is the
	// lowest, and so hides that of the oldest record.
	if all := s.mu.lowest; all.Bytes == s.mu.bytes && retention.TellsAge(all.Millis) {
		s.mu.noteAge(all.Millis)
		s.mu.datedEnd = s.mu.next
	}
}

// addLowestLocked takes batches only if they directly follow those that are known.
func (s *Segment) addLowestLocked(batches timeSpan, bytes int) {
	all := &s.mu.lowest
	if batches.position != all.Bytes {
		return
	}
	all.Bytes += int64(bytes)
	if batches.position == 0 {
		all.Millis, s.mu.spans = batches.lowest, []timeSpan{batches}
		return
	}
	all.Millis = min(all.Millis, batches.lowest)
	last := &s.mu.spans[len(s.mu.spans)-1]
	if batches.position-last.position >= max(spanBytesMin, last.position/spanGrowth) {
		s.mu.spans = append(s.mu.spans, batches)
		return
	}
	last.end, last.lowest = batches.end, min(last.lowest, batches.lowest)
}

// LowestTimestamp returns what is known so far.
func (s *Segment) LowestTimestamp() LowestTimestamp {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mu.lowest
}

// TimeQuery asks which offsets in [From, End) have no record with a timestamp in [FromMs, UntilMs).
type TimeQuery struct {
	From, End       cluster.Offset
	FromMs, UntilMs int64
	// Skip gets the offsets without such a record, in rising order.
	Skip func(from, end cluster.Offset)
	// Late reports whether the query has used up its time for reading files.
	Late func() bool
}

func (q TimeQuery) skipWithin(from, end cluster.Offset) {
	if from, end = max(from, q.From), min(end, q.End); from < end {
		q.Skip(from, end)
	}
}

// RuleOutTimes answers a query for this segment. It first reads the batches whose lowest timestamp it needs and lacks,
// and remembers the result. If the query gets late, it skips nothing and returns false; the next call reads on.
// It skips nothing after an error either, which is left to those who then read the records.
func (s *Segment) RuleOutTimes(q TimeQuery) (answered bool) {
	if s.VerifyMaxTimestamp() != nil {
		return true
	}
	st := s.state()
	if st.maxTimestamp < q.FromMs {
		q.skipWithin(s.base, st.next)
		return true
	}
	if st.maxTimestamp < q.UntilMs { // no lowest timestamp can be high enough
		return true
	}
	if late, err := s.readLowestTimestamps(q); late || err != nil {
		return !late
	}
	from := s.base
	for _, span := range s.timeSpans() {
		if span.lowest >= q.UntilMs {
			q.skipWithin(from, span.end)
		}
		from = span.end
	}
	return true
}

// timeSpans returns a copy of the spans. The last one includes the offsets that compaction has removed at the end.
func (s *Segment) timeSpans() []timeSpan {
	s.mu.RLock()
	defer s.mu.RUnlock()
	spans := slices.Clone(s.mu.spans)
	if len(spans) > 0 && s.mu.lowest.Bytes == s.mu.bytes {
		spans[len(spans)-1].end = s.mu.next
	}
	return spans
}

// readLowestTimestamps extends the spans to the query's end. It reads one batch even if the query is late, so that
// repeated queries come to an end.
func (s *Segment) readLowestTimestamps(q TimeQuery) (late bool, _ error) {
	known, size := s.LowestTimestamp().Bytes, s.Bytes()
	if known == size {
		return false, nil
	}
	h, err := s.Acquire()
	if err != nil {
		return false, err
	}
	defer h.Release()
	for at, err := range Batches(h.File(), size, known, s.base, s.logName) {
		if err != nil || at.Batch.BaseOffset() >= q.End {
			return false, err
		}
		batch := timeSpan{at.Position, at.Batch.NextOffset(), at.Batch.LowestTimestamp()}
		s.mu.Lock()
		s.addLowestLocked(batch, len(at.Batch))
		s.mu.Unlock()
		if q.Late() {
			return true, nil
		}
	}
	return false, nil
}
