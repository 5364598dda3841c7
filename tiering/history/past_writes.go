package history

import (
	"context"
	"fmt"
	"math"
	"slices"

	"strandline/internal/cluster"
	"strandline/tiering/inventory"
	"strandline/tiering/manifest"
	"strandline/tiering/segmentobject"
)

// earlierWrites extends a partition by the records that were written before a time and uploaded after it (H1).
type earlierWrites struct {
	h      *history
	p      PastPartition
	asOfMs int64
	// compacted spans the offsets that had to be taken from rewritten or imported objects.
	compacted OffsetRange
}

// withEarlierWrites returns p with the uploads that follow it, up to the first record stamped after asOfMs.
func (h *history) withEarlierWrites(ctx context.Context, p PastPartition, asOfMs int64) PastPartition {
	p.pieces = slices.Clip(p.pieces)
	e := &earlierWrites{h: h, p: p, asOfMs: asOfMs}
	first := h.firstAfter(ctx, asOfMs)
	for next := first; !e.done(); {
		i := h.search(ctx, next, len(h.listed), func(m *manifest.Manifest) bool { return m.RemoteEnd > e.p.end })
		if i == len(h.listed) {
			e.addContiguousOriginals(ctx, math.MaxInt64) // the next manifest is not written yet
			break
		}
		e.addManifest(ctx, i)
		h.forget(next, i)
		next = i + 1
	}
	if c := e.compacted; c.From < c.To {
		e.lose(fmt.Errorf("compaction may have removed records of that time from offsets %d to %d", c.From, c.To-1))
	}
	startsLater := e.p.end == 0 && e.p.ReachesTime
	gapless := slices.Equal(e.p.Ranges(), []OffsetRange{{0, e.p.end}})
	e.p.whole = first == 0 && len(e.p.Losses) == 0 && (startsLater || gapless)
	return e.p
}

func (e *earlierWrites) done() bool { return e.p.ReachesTime || e.h.failure != nil }

func (e *earlierWrites) lose(err error) { e.p.Losses = append(e.p.Losses, err) }

// addManifest adds the uploads up to the end of the i-th manifest. It passes over a damaged manifest, whose objects
// the next manifest or the listing shows too.
func (e *earlierWrites) addManifest(ctx context.Context, i int) {
	m := e.h.manifest(ctx, i)
	if m == nil {
		return
	}
	if !m.Deleted {
		passed := slices.DeleteFunc(slices.Clone(m.Runs), func(run manifest.RunRef) bool { return run.End > e.p.end })
		v, err := ReadView(ctx, e.h.w, m, passed...)
		if err != nil {
			_ = e.h.asLoss(err) // keeps a failure of the store
			return
		}
		for _, s := range v.Segments {
			e.addExpired(ctx, s.Base)
			e.addListed(ctx, s)
		}
	}
	e.addExpired(ctx, m.RemoteEnd)
}

// addExpired adds the uploads below an offset that left the log before a manifest listed them. The gaps between them
// were deleted before their upload.
func (e *earlierWrites) addExpired(ctx context.Context, below cluster.Offset) {
	if e.done() {
		return
	}
	for o := range e.h.originals(ctx, e.p.end, below) {
		if o.segment == nil || !e.mayHaveExpiredEarlier(o.segment) {
			e.addOriginal(ctx, o)
		}
		if e.done() {
			return
		}
	}
}

// mayHaveExpiredEarlier reports whether nothing shows that an upload was still in the log at the chosen time.
func (e *earlierWrites) mayHaveExpiredEarlier(s *inventory.CandidateSegment) bool {
	earlierManifestsAreGone := e.h.listed[0].Sequence > 1
	return e.p.end == 0 && earlierManifestsAreGone && s.Rank <= e.asOfMs
}

// addContiguousOriginals adds the uploads below an offset, as long as each continues the partition.
func (e *earlierWrites) addContiguousOriginals(ctx context.Context, below cluster.Offset) {
	for o := range e.h.originals(ctx, e.p.end, below) {
		if o.base > e.p.end {
			return
		}
		e.addOriginal(ctx, o)
		if e.done() {
			return
		}
	}
}

func (e *earlierWrites) addOriginal(ctx context.Context, o original) {
	switch {
	case o.segment != nil:
		if err := e.add(ctx, o.segment); err != nil {
			e.lose(err)
		}
	case o.base >= e.p.end:
		e.lose(o.damage)
	}
}

// addListed adds the offsets of an object that a manifest lists.
func (e *earlierWrites) addListed(ctx context.Context, s *inventory.CandidateSegment) {
	if e.done() || s.End <= e.p.end {
		return
	}
	if isCompacted(s) {
		e.addCompacted(ctx, s)
		return
	}
	err := e.add(ctx, s)
	if err == nil {
		return
	}
	for o := range e.h.originals(ctx, s.Base, s.Base+1) { // a repair may have uploaded it again
		if o.segment != nil && o.segment.End == s.End && e.add(ctx, o.segment) == nil {
			return
		}
	}
	e.skip(s, err)
}

// isCompacted reports whether compaction has made an object. An erasure's output counts as the upload itself, because
// its records must not return and it lacks no others.
func isCompacted(s *inventory.CandidateSegment) bool {
	object := s.Unpack().Object
	return object.Imported || (object.Rewritten && !manifest.IsErasure(s.ID()))
}

// addCompacted prefers the uploads that s has replaced, because s may lack values that were the latest at that time.
func (e *earlierWrites) addCompacted(ctx context.Context, s *inventory.CandidateSegment) {
	e.p.end = max(e.p.end, s.Base)
	e.addContiguousOriginals(ctx, s.End)
	if e.done() || s.End <= e.p.end {
		return
	}
	if e.compacted.To == 0 {
		e.compacted.From = e.p.end
	}
	if err := e.add(ctx, s); err != nil {
		e.skip(s, err)
	}
	e.compacted.To = e.p.end
}

// skip passes an object that cannot be read. The search ends there if the object has a later record.
func (e *earlierWrites) skip(s *inventory.CandidateSegment, cause error) {
	object := s.Unpack().Object
	e.p.ReachesTime = object.MaxTimestamp > e.asOfMs
	// The lowest timestamp counts only for an object as it was first uploaded. Compaction may have removed earlier
	// records from any other.
	if object.MinTimestamp > e.asOfMs && !object.Rewritten && !object.Imported {
		e.p.end = max(e.p.end, s.Base)
		return // it begins with a later record, so it is not wanted
	}
	e.p.end = s.End
	e.lose(cause)
}

// add appends an object up to its first later record. After an error, the partition is unchanged.
func (e *earlierWrites) add(ctx context.Context, s *inventory.CandidateSegment) error {
	if s.End <= e.p.end {
		return nil
	}
	end, err := e.endOfEarlierRecords(ctx, s)
	if err != nil {
		return e.h.asObjectLoss(err)
	}
	e.p.add(&View{End: end, Segments: inventory.SegmentList{s}})
	e.p.ReachesTime = end < s.End
	return nil
}

func (e *earlierWrites) endOfEarlierRecords(
	ctx context.Context,
	s *inventory.CandidateSegment,
) (cluster.Offset, error) {
	stored := s.Unpack()
	if stored.Object.MaxTimestamp <= e.asOfMs {
		return s.End, e.h.checkObjectsExist(ctx, &View{Segments: inventory.SegmentList{s}})
	}
	x, err := segmentobject.ReadIndex(ctx, e.h.w.Store, stored.Key, stored.Object)
	if err != nil {
		return 0, fmt.Errorf("the object with offsets %d to %d: %w", s.Base, s.End-1, err)
	}
	if x.Footer().Created.UnixMilli() <= e.asOfMs { // only its manifest is later
		return s.End, nil
	}
	return x.FirstOffsetAfter(ctx, e.h.w.Store, e.asOfMs)
}
