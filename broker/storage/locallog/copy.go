package locallog

import (
	"cmp"
	"errors"
	"fmt"

	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
)

// ErrSourceChanged: the log no longer has the records that a copy or rewrite needs. The
// caller starts over.
var ErrSourceChanged = errors.New("the log went past its copy")

// SourceError wraps a failure to read the source log of a copy. All other errors of a
// copy come from the destination log.
type SourceError struct{ Err error }

func (e *SourceError) Error() string { return "read what is to be copied: " + e.Err.Error() }
func (e *SourceError) Unwrap() error { return e.Err }

// BeginCopy resets dst to an empty log that starts where this log's local records do, with the leader epochs and
// producer state at that offset.
func (l *Log) BeginCopy(dst *Log) error {
	dst.purges.Store(l.purges.Load())
	s := l.segments.Load()
	base := s.list[s.indexOf(l.StartOffset())].Base() // earlier segments only await removal
	producers, err := l.producersAt(base, nil)
	if err != nil {
		return &SourceError{err}
	}
	epochs := l.Epochs()
	epochs.TruncateFromEnd(base)
	return dst.Reset(base, epochs.Entries(), producers.Snapshot())
}

// CopyNextBatches appends about maxBytes of batches to dst and returns their size, or 0 if dst has caught up. dst rolls
// its segments at the same offsets as this log. It returns ErrSourceChanged if this log no longer contains dst's end
// offset.
func (l *Log) CopyNextBatches(dst *Log, maxBytes int) (int64, error) {
	from := dst.EndOffset()
	if from == l.EndOffset() {
		return 0, nil
	}
	if from < l.segments.Load().first().Base() || from > l.EndOffset() {
		return 0, ErrSourceChanged
	}
	segs := l.segments.Load()
	// the source has deleted the records up to that segment
	if segs.list[segs.indexOf(max(from, l.StartOffset()))].Base() > from {
		return 0, ErrSourceChanged
	}
	slice, begins, err := l.readOneSegment(segs, from, maxBytes)
	if errors.Is(err, ErrNotLocal) || errors.Is(err, ErrOffsetOutOfRange) {
		return 0, ErrSourceChanged
	}
	if err != nil {
		return 0, &SourceError{err}
	}
	defer slice.Release()
	if begins {
		if _, err := dst.Roll(); err != nil {
			return 0, err
		}
	}
	for _, r := range slice.Regions {
		batches := make([]byte, r.Bytes)
		if _, err := r.ReadAt(batches, 0); err != nil {
			_, located := l.VerifyBatches(from, r.Bytes)
			return 0, &SourceError{cmp.Or(located, err)}
		}
		if _, err := dst.Append(batches); err != nil {
			return 0, err
		}
		l.copyTimeOfLastWrite(dst)
	}
	if slice.Bytes == 0 { // the log ends in an offset gap
		return 0, ErrSourceChanged
	}
	return slice.Bytes, nil
}

// copyTimeOfLastWrite gives dst's active segment the modification time of its source. It leaves the creation time,
// because segment.ms could otherwise roll the copy before it is complete.
func (l *Log) copyTimeOfLastWrite(dst *Log) {
	s := l.segments.Load()
	source := s.list[s.indexOf(dst.EndOffset()-1)]
	dst.active().Backdate(dst.now(), source.Info().Modified)
}

// readOneSegment reads batches at or after the given offset from a single segment. startsSegment is true if they are
// the first batches of that segment. Offsets below the log start are readable too, because a copy of the log needs the
// transaction markers there to close transactions that are open in its initial producer snapshot.
func (l *Log) readOneSegment(
	segs *segmentList, at cluster.Offset, maxBytes int,
) (slice Slice, startsSegment bool, err error) {
	for _, seg := range segs.list[segs.indexOf(at):] {
		startsSegment = startsSegment || seg.Base() == at
		lim := segment.ReadLimits{Bound: min(seg.Next(), l.EndOffset()), MaxBytes: int64(maxBytes), MinOne: true}
		err = l.withCurrentSegments(func(s *segmentList) error {
			slice.Release()
			if at < s.first().Base() {
				return ErrNotLocal
			}
			slice.NextOffset = at
			return l.readFrom(s, lim, &slice)
		})
		if err != nil {
			slice.Release()
		}
		if err != nil || slice.Bytes > 0 {
			return slice, startsSegment, err
		}
		at, startsSegment = seg.Next(), true
	}
	return slice, startsSegment, nil
}

// EndCopy finishes a copy after CopyNextBatches has caught up. It gives dst the state that cannot be derived from the
// batches, then syncs and closes dst. The caller must not append to l meanwhile.
func (l *Log) EndCopy(dst *Log) error {
	end := l.EndOffset()
	if dst.EndOffset() != end {
		return fmt.Errorf("%w: at %d of %d", ErrSourceChanged, dst.EndOffset(), end)
	}
	if dst.purges.Load() != l.purges.Load() {
		return fmt.Errorf("%w: compaction removed tombstones or markers that the copy may need", ErrSourceChanged)
	}
	if err := dst.producers.Load(l.producers.Snapshot(), l.now()); err != nil {
		return &SourceError{err}
	}
	dst.SetStartOffset(l.StartOffset())
	epochs := l.Epochs()
	dst.mu.Lock()
	dst.mu.epochs, dst.mu.epochsDirty = *epochs, true
	dst.lastEpoch = latestEpochOf(epochs)
	dst.mu.Unlock()
	l.mu.Lock()
	compacted := l.mu.compaction
	l.mu.Unlock()
	if err := dst.updateCompactionCheckpoint(func(c *compactionCheckpoint) { *c = compacted }); err != nil {
		return err
	}
	if err := dst.writeBasis(l.CompactionBasis()); err != nil {
		return err
	}
	return dst.Close(true)
}
