package locallog

import (
	"errors"
	"fmt"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// segmentsPerReadMax bounds the segments that one read spans.
const segmentsPerReadMax = 32

// readAttempts bounds how often a read starts over because segments were
// replaced under it.
const readAttempts = 10

// Slice is a range of the log, ready to be sent.
type Slice struct {
	// Regions hold whole batches in offset order. Release them.
	Regions []disk.Region
	Bytes   int64
	// NextOffset is the offset at which to continue reading: the end of the last batch, or the start of the following
	// batch. For an empty slice it is the requested offset.
	NextOffset cluster.Offset
	// Aborted lists the aborted transactions that overlap the slice. Only ReadOptions.Committed and OpenSpan set it.
	Aborted []producerstate.AbortedTxn
	// Cold says that the read has waited for the disk.
	Cold bool
}

// Release releases the slice's file regions.
func (s *Slice) Release() {
	for _, r := range s.Regions {
		r.Release()
	}
	s.Regions, s.Bytes = nil, 0
}

// Read returns whole batches below the exclusive bound, starting with the batch that contains or follows from. They
// total at most maxBytes, except that with atLeastOneBatch the first batch is returned whatever its size. If from lies
// between bound and the log end offset, the slice is empty.
func (l *Log) Read(from, bound cluster.Offset, maxBytes int, atLeastOneBatch bool) (Slice, error) {
	return l.ReadWith(from, ReadOptions{Bound: bound, MaxBytes: maxBytes, MinOneBatch: atLeastOneBatch})
}

// ReadOptions are the limits of Read, and what a consumer may need besides.
type ReadOptions struct {
	Bound       cluster.Offset
	MaxBytes    int
	MinOneBatch bool
	// Committed sets Slice.Aborted, from the same segments as the batches. A separate lookup could miss a transaction
	// that retention or compaction has just removed. Bound must not exceed the last stable offset.
	Committed bool
	// Verify finds unknown damage before it gets into the slice (segment S9).
	Verify bool
	// SenderCopies leaves that to the caller, which must then use the Verifier of each region that has one.
	SenderCopies bool
}

// ReadWith is Read with further options.
func (l *Log) ReadWith(from cluster.Offset, o ReadOptions) (Slice, error) {
	lim := segment.ReadLimits{
		Bound:        o.Bound,
		MaxBytes:     int64(o.MaxBytes),
		MinOne:       o.MinOneBatch,
		Verify:       o.Verify,
		SenderCopies: o.SenderCopies,
	}
	slice := Slice{NextOffset: from}
	err := l.withCurrentSegments(func(s *segmentList) error {
		slice.Release()
		slice.NextOffset = from
		if err := l.checkInRange(from, s); err != nil {
			return err
		}
		if from >= lim.Bound {
			return nil
		}
		err := l.readFrom(s, lim, &slice)
		if err == nil && o.Committed && slice.Bytes > 0 {
			slice.Aborted, err = l.abortedTxnsInRange(s, from, slice.NextOffset, false)
		}
		return err
	})
	if err != nil {
		slice.Release()
	}
	return slice, err
}

// Preload loads the start of a coming read into the page cache, and waits for the disk. It ignores errors.
func (l *Log) Preload(from cluster.Offset, maxBytes int) {
	if l.checkUsable() != nil {
		return
	}
	if s := l.segments.Load(); l.checkInRange(from, s) == nil && from < l.EndOffset() {
		s.list[s.indexOf(from)].Preload(from, int64(maxBytes))
	}
}

// withCurrentSegments runs fn on the current segments. It retries if fn failed because
// they were replaced meanwhile.
func (l *Log) withCurrentSegments(fn func(s *segmentList) error) error {
	for attempt := 1; ; attempt++ {
		if err := l.checkUsable(); err != nil {
			return err
		}
		s := l.segments.Load()
		err := fn(s)
		if err == nil || errors.Is(err, ErrOffsetOutOfRange) || errors.Is(err, ErrNotLocal) {
			return err
		}
		if l.closed.Load() {
			return ErrClosed
		}
		for _, seg := range s.list {
			err = seg.Explain(err)
		}
		if attempt == readAttempts || !l.segmentsReplaced(s) {
			if _, ok := errors.AsType[*segment.CorruptError](err); ok {
				return err
			}
			if segment.IsFileChanged(err) {
				return l.fail("read", err)
			}
			return fmt.Errorf("%w: %w", ErrStorage, err)
		}
	}
}

// segmentsReplaced reports whether the segment list is out of date. If a segment was removed, it waits for the new
// list. The wait always ends, because even a failed removal publishes a new list.
func (l *Log) segmentsReplaced(s *segmentList) bool {
	for _, seg := range s.list {
		if seg.Removed() {
			<-s.replaced
			return true
		}
	}
	return s != l.segments.Load()
}

func (l *Log) checkInRange(o cluster.Offset, s *segmentList) error {
	switch start, end := l.StartOffset(), l.EndOffset(); {
	case o < start || o > end:
		return fmt.Errorf("%w: %d, the log has %d to %d", ErrOffsetOutOfRange, o, start, end)
	case o < s.first().Base():
		return fmt.Errorf("%w: %d, local from %d", ErrNotLocal, o, s.first().Base())
	}
	return nil
}

// readFrom adds batches from consecutive segments to slice until it reaches the limits.
func (l *Log) readFrom(s *segmentList, lim segment.ReadLimits, slice *Slice) error {
	since := l.recent.windowStart()
	lim.Now = l.now()
	for i := s.indexOf(slice.NextOffset); i < len(s.list) && len(slice.Regions) < segmentsPerReadMax; i++ {
		seg := s.list[i]
		if seg.Base() >= lim.Bound {
			return nil
		}
		r, err := seg.Range(slice.NextOffset, lim)
		if _, damaged := errors.AsType[Damage](err); damaged && slice.Bytes > 0 {
			return nil // the next read starts at the damage
		}
		if err != nil {
			return err
		}
		if bytes := r.End - r.Start; bytes > 0 {
			region, err := seg.Region(r)
			if err != nil {
				return err
			}
			region.Resident = r.Cached || seg.InPageCache(r.Start, since)
			region, err = l.config.Handles.CopyIfTooManyOpenFiles(region)
			if err != nil {
				return err
			}
			slice.Regions = append(slice.Regions, region)
			slice.Bytes += bytes
			slice.NextOffset = r.Next
			slice.Cold = slice.Cold || r.Cold
			lim.MaxBytes -= bytes
			lim.MinOne = false
		}
		if !r.AtEnd || (lim.MaxBytes <= 0 && !lim.MinOne) {
			return nil
		}
	}
	return nil
}

// BatchInfo locates the batch that holds an offset.
type BatchInfo struct {
	Base, Next   cluster.Offset // Next is exclusive
	SegmentBase  cluster.Offset
	Position     int64
	Bytes        int64
	LeaderEpoch  cluster.LeaderEpoch
	MaxTimestamp int64
}

// FindBatch locates the first batch that contains or follows o. It returns ErrOffsetOutOfRange at or above the log end
// offset.
func (l *Log) FindBatch(o cluster.Offset) (BatchInfo, error) {
	var out BatchInfo
	err := l.withCurrentSegments(func(s *segmentList) error {
		if err := l.checkInRange(o, s); err != nil {
			return err
		}
		for _, seg := range s.list[s.indexOf(o):] {
			h, ok, err := seg.FindBatch(o)
			if err != nil {
				return err
			}
			if ok {
				out = BatchInfo{
					Base:         h.Base,
					Next:         h.Next,
					SegmentBase:  seg.Base(),
					Position:     h.Position,
					Bytes:        h.Bytes,
					LeaderEpoch:  h.LeaderEpoch,
					MaxTimestamp: h.MaxTimestamp,
				}
				return nil
			}
		}
		return fmt.Errorf("%w: no batch reaches past %d", ErrOffsetOutOfRange, o)
	})
	return out, err
}
