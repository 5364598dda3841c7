package locallog

import (
	"context"
	"errors"

	"strandline/internal/cluster"
)

// Close closes the log. If clean is true, it first flushes and writes the producer snapshot and indexes, so that the
// next Open may set CleanStop. An error means that the close was not clean. Close is idempotent.
func (l *Log) Close(clean bool) error {
	if l.closed.Load() {
		return l.closeErr
	}
	if clean {
		l.closeErr = l.saveStateForClose()
	}
	own := l.lockSync()
	if clean && l.closeErr == nil {
		l.removeSyncMark()
		l.listSegments()
	}
	l.closed.Store(true)
	l.unlockSync(own)
	segs := l.segments.Load().list
	l.publishSegments(segs) // wakes readers that wait for a change
	for _, seg := range segs {
		seg.Close()
	}
	if l.config.Writers != nil {
		l.config.Writers.releaseSlot(l)
	}
	if l.ownHandles != nil {
		l.closeErr = errors.Join(l.closeErr, l.ownHandles.Close())
	}
	return l.closeErr
}

// PrepareClose announces Close. The first sync of a new log then costs three syncs instead of five, because it leaves
// the leader epoch checkpoint to Close(true). If that never comes, Open reads the epochs from the batches.
func (l *Log) PrepareClose() { l.closing.Store(true) }

// leavesEpochsToClose reports whether the log is about to close, has no leader epoch checkpoint yet, and has every batch
// since offset 0.
func (l *Log) leavesEpochsToClose() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closing.Load() && len(l.mu.epochsFile) == 0 && l.ActiveBase() == 0
}

// saveStateForClose writes all unsaved state. A log that did not change since it was opened
// costs no sync.
func (l *Log) saveStateForClose() error {
	if l.mustSealDamage() {
		_, _ = l.Roll() // Flush reports a failed log, and a full disk leaves the roll to the next process
	}
	if err := l.Flush(context.Background()); err != nil {
		return err
	}
	if err := l.syncFolder(); err != nil {
		return l.fail("close: sync folder", err)
	}
	active := l.active()
	if err := active.FinishIndexes(); err != nil {
		return l.fail("close: write indexes", err)
	}
	if err := active.SyncIndexes(); err != nil {
		return l.fail("close: sync indexes", err)
	}
	for _, s := range l.segments.Load().list {
		if err := s.SaveIndexes(); err != nil {
			return l.fail("close: write indexes that were made anew", err)
		}
	}
	end := l.EndOffset()
	if !l.hasEndSnapshot(end) {
		s := l.segments.Load()
		if err := l.writeSnapshot(end, l.producers.Snapshot(), s.list[s.indexOf(end-1)]); err != nil {
			return l.fail("close: write producer snapshot", err)
		}
	}
	// Keep only the latest snapshot and those at segment bases. The deletions need no sync.
	err := l.dropSnapshots(func(at cluster.Offset) bool { return at != end && !l.isSegmentBase(at) })
	if err == nil {
		err = l.syncEpochs(end)
	}
	if err != nil {
		return l.fail("close", err)
	}
	return nil
}

func (l *Log) isSegmentBase(o cluster.Offset) bool {
	return l.SegmentBase(o) == o
}
