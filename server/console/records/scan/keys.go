package scan

import (
	"context"
	"slices"
	"time"

	"strandline/admin/consume"
	"strandline/admin/report"
)

// keyLookupWait is how long a leader may wait for the store's key indexes.
const keyLookupWait = 4 * time.Second

// keyLookup is what the key index has told of a partition during a scan.
type keyLookup struct {
	unasked report.OffsetRange   // the offsets that it has yet to be asked about
	skips   []report.OffsetRange // rising
}

// nextOffset returns the offset that r scans next.
func (s *scanner) nextOffset(r *partitionReader) int64 {
	if s.Backward {
		return r.at - 1
	}
	return r.at
}

func contains(r report.OffsetRange, offset int64) bool { return r.From <= offset && offset < r.End }

func (s *scanner) needsLookup(r *partitionReader) bool {
	return s.Keys != nil && contains(r.keys.unasked, s.nextOffset(r))
}

// skipOtherKeys moves readers of one leader past the offsets that lack the keys. It returns those that must now fetch.
func (s *scanner) skipOtherKeys(ctx context.Context, t *Topic, readers []*partitionReader) []*partitionReader {
	s.lookUpKeys(ctx, t, readers)
	for _, r := range readers {
		for s.offsetsLeft(r) > 0 && s.skipOnce(r) {
			s.moved = true
		}
	}
	return slices.DeleteFunc(readers, func(r *partitionReader) bool { return !s.needsFetch(r) || s.needsLookup(r) })
}

// skipOnce moves r past the range of other keys that it is in, and reports whether there is one.
func (s *scanner) skipOnce(r *partitionReader) bool {
	i := slices.IndexFunc(r.keys.skips, func(skip report.OffsetRange) bool { return contains(skip, s.nextOffset(r)) })
	switch {
	case i < 0:
		return false
	case s.Backward:
		r.at = max(r.keys.skips[i].From, r.Start)
	default:
		r.at = min(r.keys.skips[i].End, r.End)
	}
	return true
}

// lookUpKeys asks about the offsets ahead of the readers that need that. After a failure the scan reads everything.
func (s *scanner) lookUpKeys(ctx context.Context, t *Topic, readers []*partitionReader) {
	var ranges []consume.Range
	asked := map[int32]*keyLookup{}
	for _, r := range readers {
		if !s.needsLookup(r) || len(ranges) == report.OtherTimesRangesMax {
			continue
		}
		ahead := consume.Range{Partition: r.Partition, From: r.at, End: r.End}
		if s.Backward {
			ahead.From, ahead.End = r.Start, r.at
		}
		ranges, asked[r.Partition], r.keys = append(ranges, ahead), &r.keys, keyLookup{}
	}
	if len(ranges) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, remoteReadTimeout)
	defer cancel()
	page, err := t.askOtherKeys(ctx, ranges,
		report.OtherKeysQuery{Probe: *s.Keys, WaitMs: keyLookupWait.Milliseconds(), Backward: s.Backward, UntilFound: true})
	if err != nil || page.Stalled {
		s.Keys = nil
		return
	}
	for _, skip := range page.Skip {
		if lookup := asked[skip.Partition]; lookup != nil {
			lookup.skips = append(lookup.skips, skip)
		}
	}
	for _, rest := range page.Rest {
		if lookup := asked[rest.Partition]; lookup != nil {
			lookup.unasked = rest
		}
	}
}

// wantedAround returns the offsets around r's position that the key index has not ruled out.
func (s *scanner) wantedAround(r *partitionReader) (from, end int64) {
	from, end = r.Start, r.End
	for _, skip := range r.keys.skips {
		if skip.From > s.nextOffset(r) {
			return from, min(skip.From, end)
		}
		from = max(from, skip.End)
	}
	return from, end
}
