package locallog

import (
	"fmt"
	"slices"
	"sync"

	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// SealedView holds a sealed segment open, with the indexes and state needed to upload it. The file stays readable until
// Release, even if the segment is removed.
type SealedView struct {
	SegmentInfo
	// Handle is the .log file; the view holds one reference.
	Handle *disk.Handle
	// OffsetOfMaxTimestamp is the last offset of the batch with MaxTimestamp.
	OffsetOfMaxTimestamp cluster.Offset
	// Lowest covers the first batches, as far as NoteLowestTimestamp and RuleOutTimes have seen them all.
	Lowest segment.LowestTimestamp
	// OffsetIndex and TimeIndex are the whole indexes.
	OffsetIndex []segment.OffsetEntry
	TimeIndex   []segment.TimeEntry
	EndState    // the log's state at the offset Next
	// EndsEarly is set if the batches end before Next because the following segment is lost.
	EndsEarly bool

	log     *Log
	segs    []*segment.Segment // the log's segments up to this one
	release sync.Once
}

// EndAt limits the view to the batches below next, which must be a batch boundary. The indexes and timestamps still
// describe the whole segment.
func (v *SealedView) EndAt(next cluster.Offset) error {
	if next >= v.Next {
		return nil
	}
	after, found, err := v.segs[len(v.segs)-1].FindBatch(next)
	if err != nil {
		return err
	}
	if found {
		v.Bytes, v.EndsEarly = after.Position, false
	}
	v.Next = next
	v.EndState, err = v.log.stateAt(next, v.segs)
	return err
}

// Removed reports whether the segment has left the log, or has been rewritten, since the view was opened.
func (v *SealedView) Removed() bool { return len(v.segs) > 0 && v.segs[len(v.segs)-1].Removed() }

// Release drops the view's reference to the .log file. Idempotent.
func (v *SealedView) Release() { v.release.Do(v.Handle.Release) }

// Sealed opens a view of the sealed segment with that base offset, or returns ErrNoSegment. The segment stays
// sealed after a power loss (L13).
func (l *Log) Sealed(base cluster.Offset) (*SealedView, error) {
	var v *SealedView
	err := l.withCurrentSegments(func(s *segmentList) (err error) {
		i := s.indexOf(base)
		if s.list[i].Base() != base || i == len(s.list)-1 {
			v = nil
			return nil
		}
		v, err = l.openSealedView(s, i)
		return err
	})
	if err != nil {
		return nil, err
	}
	if v == nil {
		return nil, fmt.Errorf("%w: base offset %d", ErrNoSegment, base)
	}
	if err := l.handleSyncError(l.syncFolder()); err != nil {
		v.Release()
		return nil, err
	}
	return v, nil
}

func (l *Log) openSealedView(s *segmentList, i int) (_ *SealedView, err error) {
	seg := s.list[i]
	if err := seg.VerifyMaxTimestamp(); err != nil {
		return nil, err
	}
	v := &SealedView{
		SegmentInfo:          segmentInfoOf(seg),
		OffsetOfMaxTimestamp: seg.Info().OffsetOfMaxTimestamp,
		Lowest:               seg.LowestTimestamp(),
		log:                  l,
		segs:                 s.list[:i+1],
	}
	if err = v.loadIndexes(seg); seg.IndexDamaged(err) {
		if err = seg.Reindex(err); err == nil {
			err = v.loadIndexes(seg)
		}
		v.SegmentInfo, v.OffsetOfMaxTimestamp = segmentInfoOf(seg), seg.Info().OffsetOfMaxTimestamp
	}
	if err != nil {
		return nil, err
	}
	if v.EndState, err = l.stateAt(v.Next, s.list[:i+1]); err != nil {
		return nil, err
	}
	v.EndsEarly = slices.ContainsFunc(l.missing, func(m MissingRange) bool { return m.To == v.Next })
	v.Handle, err = seg.Acquire()
	return v, err
}

func (v *SealedView) loadIndexes(seg *segment.Segment) (err error) {
	if v.OffsetIndex, err = seg.OffsetIndex(); err != nil {
		return err
	}
	v.TimeIndex, err = seg.TimeIndex()
	return err
}

// DataEnd returns the end of the last batch of the sealed segment that contains o.
func (l *Log) DataEnd(o cluster.Offset) cluster.Offset {
	s := l.segments.Load()
	return s.list[s.indexOf(o)].DataEnd()
}
