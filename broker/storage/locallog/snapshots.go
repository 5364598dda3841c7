package locallog

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

func (l *Log) snapshotName(o cluster.Offset) string {
	return path.Join(l.config.Dir, segment.Name(o, segment.SnapshotSuffix))
}

// Producers returns the producer state at the log end offset. Only the log's writer
// may use it, to validate batches; Append updates it.
func (l *Log) Producers() *producerstate.Manager { return l.producers }

// writeSnapshot durably writes data as the producer snapshot at offset o. ending is the segment that ends at o, or nil.
func (l *Log) writeSnapshot(o cluster.Offset, data []byte, ending *segment.Segment) error {
	var summary segment.Summary
	if ending != nil {
		summary = ending.Summary()
	}
	return l.writeSnapshotWithSummary(o, data, summary)
}

func (l *Log) writeSnapshotWithSummary(o cluster.Offset, data []byte, ending segment.Summary) error {
	err := disk.WriteFileAtomic(l.config.FS, l.snapshotName(o),
		l.producerSnapshotWithTrailer(data, o, ending))
	if err != nil {
		return err
	}
	l.addSnapshotOffset(o)
	return nil
}

func (l *Log) addSnapshotOffset(o cluster.Offset) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i, found := slices.BinarySearch(l.mu.snapshots, o); !found {
		l.mu.snapshots = slices.Insert(l.mu.snapshots, i, o)
	}
}

// snapshotOffsets returns the offsets of the producer snapshots on disk, ascending.
func (l *Log) snapshotOffsets() []cluster.Offset {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.mu.snapshots)
}

// dropSnapshots deletes the producer snapshots for whose offset drop returns true.
func (l *Log) dropSnapshots(drop func(o cluster.Offset) bool) error {
	var errs []error
	for _, o := range l.snapshotOffsets() {
		if !drop(o) {
			continue
		}
		if err := l.config.FS.Remove(l.snapshotName(o)); err != nil && !errors.Is(err, os.ErrNotExist) {
			errs = append(errs, err)
			continue
		}
		l.mu.Lock()
		if i, found := slices.BinarySearch(l.mu.snapshots, o); found {
			l.mu.snapshots = slices.Delete(l.mu.snapshots, i, i+1)
		}
		l.mu.Unlock()
	}
	return errors.Join(errs...)
}

// hasSnapshot reports whether there is a usable snapshot at o. It fails if the file cannot be read, because a recovery
// cuts a log whose snapshot is missing.
func (l *Log) hasSnapshot(o cluster.Offset) (bool, error) {
	err := l.loadSnapshot(producerstate.New(l.config.Producers), o)
	if isUnusableSnapshot(err) {
		return false, nil
	}
	return err == nil, err
}

// isUnusableSnapshot reports whether an error of loadSnapshot means a missing or damaged file.
func isUnusableSnapshot(err error) bool {
	return errors.Is(err, producerstate.ErrCorruptSnapshot) || errors.Is(err, os.ErrNotExist)
}

// hasEndSnapshot reports whether the producer state at the end offset is on the disk.
func (l *Log) hasEndSnapshot(end cluster.Offset) bool {
	_, found := slices.BinarySearch(l.snapshotOffsets(), end)
	return found && l.loadedSnapshot == end
}

// producersAt rebuilds the producer state at offset o. It loads the newest usable snapshot at or below o and replays
// the later batches from segs.
func (l *Log) producersAt(o cluster.Offset, segs []*segment.Segment) (*producerstate.Manager, error) {
	m, _, err := l.rebuildProducers(o, segs)
	return m, err
}

// producersAtRollOrReplayed is producersAt, but also takes the snapshot of a roll at o that has no file yet. A segment
// whose records were synced before its roll is uploaded that early, and a replay would read all of it. The upload must
// not wait for the file, because a full disk would then stop the uploads that free it.
func (l *Log) producersAtRollOrReplayed(o cluster.Offset, segs []*segment.Segment) (*producerstate.Manager, error) {
	l.mu.Lock()
	unsynced := slices.Clone(l.mu.unsynced)
	l.mu.Unlock()
	for _, u := range unsynced {
		// If a truncation has outdated segs, another segment with other batches may end at o.
		if u.segment.Next() == o && slices.Contains(segs, u.segment) {
			m := producerstate.New(l.config.Producers)
			return m, m.Load(u.snapshot, l.now())
		}
	}
	// A sync writes the file before it drops the roll's snapshot, so one of the two is always found.
	return l.producersAt(o, segs)
}

// rebuildProducers returns the producer state at o and the offset of the snapshot it started from.
func (l *Log) rebuildProducers(
	o cluster.Offset, segs []*segment.Segment,
) (m *producerstate.Manager, loaded cluster.Offset, err error) {
	m, loaded = producerstate.New(l.config.Producers), cluster.NoOffset
	from := o
	if len(segs) > 0 {
		from = min(o, segs[0].Base())
	}
	for _, at := range slices.Backward(l.snapshotOffsets()) {
		if at > o || at < from {
			continue
		}
		err := l.loadSnapshot(m, at)
		if err == nil {
			from, loaded = at, at
			break
		}
		if !isUnusableSnapshot(err) {
			return nil, loaded, err
		}
		l.logger().Warn("producer snapshot is of no use, taking an older one", "offset", at, "error", err)
	}
	if err := l.dropCompactedTxns(m, from, segs); err != nil {
		return nil, loaded, err
	}
	return m, loaded, l.replay(m, from, o, segs)
}

func (l *Log) loadSnapshot(m *producerstate.Manager, at cluster.Offset) error {
	data, err := disk.ReadFile(l.config.FS, l.snapshotName(at))
	if errors.Is(err, disk.ErrUnreadable) {
		if l.config.OnUnreadable != nil {
			l.config.OnUnreadable(l.snapshotName(at))
		}
		// An upload or a truncation can meet this long after Open, and reports only the error.
		return fmt.Errorf("%w (if a restart does not help, stop the broker and move that snapshot away)", err)
	}
	if err != nil {
		return err
	}
	if err := l.checkSnapshot(data, at); err != nil {
		return err
	}
	return m.Load(data, l.now())
}

// replayError is a bad batch that the producer state needs, in the segment with that base offset.
type replayError struct {
	error
	base cluster.Offset
}

func (e replayError) Unwrap() error { return e.error }

// replay updates m with the batches from from (inclusive) to to (exclusive).
func (l *Log) replay(m *producerstate.Manager, from, to cluster.Offset, segs []*segment.Segment) error {
	for _, s := range segs {
		if s.Next() <= from || s.Base() >= to {
			continue
		}
		h, ok, err := s.FindBatch(from)
		if err == nil && ok {
			err = l.replaySegment(m, s, h, to)
		}
		if errors.As(err, new(*segment.CorruptError)) {
			return replayError{err, s.Base()}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) replaySegment(m *producerstate.Manager, s *segment.Segment, h segment.Header, to cluster.Offset) error {
	handle, err := s.Acquire()
	if err != nil {
		return err
	}
	defer handle.Release()
	now := l.now()
	for b, err := range segment.Batches(handle.File(), s.Bytes(), h.Position, s.Base(), s.LogName()) {
		if err != nil {
			return fmt.Errorf("rebuild producer state: %w", err)
		}
		if b.Batch.NextOffset() > to {
			return nil
		}
		if _, _, err := m.Update(b.Batch, now); err != nil {
			l.logger().Warn("control batch is not understood", "offset", b.Batch.BaseOffset(), "error", err)
		}
	}
	return nil
}

// recoveryVisitor returns a callback that updates the producer state and calls onEpoch for each scanned batch. A
// decreasing leader epoch means that previously truncated data has reappeared after a torn write.
func (l *Log) recoveryVisitor(
	m *producerstate.Manager, onEpoch func(e cluster.LeaderEpoch, start cluster.Offset) error,
) func(segment.LocatedBatch) (*producerstate.AbortedTxn, error) {
	now := l.now()
	return func(b segment.LocatedBatch) (*producerstate.AbortedTxn, error) {
		if err := onEpoch(b.Batch.PartitionLeaderEpoch(), b.Batch.BaseOffset()); err != nil {
			return nil, err
		}
		ended, ok, err := m.Update(b.Batch, now)
		if err != nil {
			l.logger().Warn("control batch is not understood", "offset", b.Batch.BaseOffset(), "error", err)
		}
		if !ok || !ended.Aborted {
			return nil, nil
		}
		txn := ended.AbortedTxn()
		return &txn, nil
	}
}
