package locallog

import (
	"context"
	"errors"
	"slices"
	"time"

	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// unsyncedSegment is a sealed segment with the producer state at its end.
type unsyncedSegment struct {
	segment  *segment.Segment
	snapshot []byte
}

// syncLock is held by the one running sync of a log. done is closed on release.
type syncLock struct{ done chan struct{} }

// Flush makes everything appended or sealed before the call durable and moves
// FlushedOffset; concurrent callers share one sync. ctx bounds the wait for
// another caller's sync only.
func (l *Log) Flush(ctx context.Context) error {
	end, sealedEnd := l.EndOffset(), l.ActiveBase()
	for {
		if err := l.checkUsable(); err != nil {
			return err
		}
		own, other := l.tryLockSync(end, sealedEnd)
		switch {
		case own != nil:
			// Check again: a concurrent sync may have failed, and an fsync after a failed fsync can succeed without writing
			// anything.
			err := l.checkUsable()
			if err != nil {
				l.unlockSync(own)
				return err
			}
			syncedEnd := l.SyncedSealedEnd()
			err = l.handleSyncError(l.sync())
			if err == nil && l.SyncedSealedEnd() > syncedEnd {
				l.listSegments()
			}
			l.unlockSync(own)
			if err != nil {
				return err
			}
		case other != nil:
			select {
			case <-other.done:
			case <-ctx.Done():
				return ctx.Err()
			}
		default:
			return nil
		}
	}
}

// SyncedSealedEnd returns the offset below which all segments are sealed and synced, including their producer
// snapshots.
func (l *Log) SyncedSealedEnd() cluster.Offset {
	end := l.ActiveBase()
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.mu.unsynced) > 0 {
		end = min(end, l.mu.unsynced[0].segment.Base())
	}
	return end
}

// tryLockSync tries to take the sync lock without waiting. It returns acquired if the caller must sync and then call
// unlockSync, and heldByOther if a sync is already running. It returns two nils if the records below end and the
// sealed segments below sealedEnd are durable. Later segments do not count, because a busy log may always have one.
func (l *Log) tryLockSync(end, sealedEnd cluster.Offset) (acquired, heldByOther *syncLock) {
	l.mu.Lock()
	defer l.mu.Unlock()
	recordsSynced := l.FlushedOffset() >= min(end, l.EndOffset()) // a truncation may have lowered the end
	sealedSynced := len(l.mu.unsynced) == 0 || l.mu.unsynced[0].segment.Base() >= sealedEnd
	if recordsSynced && sealedSynced {
		return nil, nil
	}
	if l.mu.syncLock != nil {
		return nil, l.mu.syncLock
	}
	l.mu.syncLock = &syncLock{done: make(chan struct{})}
	return l.mu.syncLock, nil
}

// lockSync waits for any running sync and blocks new ones until the caller calls
// unlockSync.
func (l *Log) lockSync() *syncLock {
	for {
		l.mu.Lock()
		other := l.mu.syncLock
		if other == nil {
			own := &syncLock{done: make(chan struct{})}
			l.mu.syncLock = own
			l.mu.Unlock()
			return own
		}
		l.mu.Unlock()
		<-other.done
	}
}

func (l *Log) unlockSync(f *syncLock) {
	l.mu.Lock()
	l.mu.syncLock = nil
	l.mu.Unlock()
	close(f.done)
}

// sync makes the log durable: the files' names, sealed segments with indexes and snapshots, the active
// segment's data, then the epochs (L2). The caller holds the sync lock.
//
// After ErrNoSpace or ErrNoDescriptor the sync can be retried, because these errors come only from files that are
// written from scratch. After any other error the contents of the disk are unknown.
func (l *Log) sync() error {
	l.mu.Lock()
	sealed := slices.Clone(l.mu.unsynced)
	active, end := l.segments.Load().active(), l.EndOffset()
	started := l.now()
	l.mu.Unlock()
	// The names come first. If a snapshot outlived its segment, recovery would take the gap for compaction's (L7).
	if err := l.syncFolder(); err != nil {
		return err
	}
	bound, err := l.syncSegments(sealed, active)
	if err != nil {
		return err
	}
	if !l.leavesEpochsToClose() {
		if err := l.syncEpochs(end); err != nil {
			return l.classifyWriteError("sync: write leader epochs", err)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forgetUnsyncedLocked(func(s *segment.Segment) bool {
		return slices.ContainsFunc(sealed, func(u unsyncedSegment) bool { return u.segment == s })
	})
	if active.Info().Sealed { // by a concurrent roll, so its indexes are not synced yet
		bound = active.Base()
	}
	if !active.Removed() {
		bound = min(bound, end, l.EndOffset())
		l.flushed.Store(max(l.flushed.Load(), int64(bound)))
	}
	l.mu.unflushedSince = time.Time{}
	if l.FlushedOffset() < l.EndOffset() {
		l.mu.unflushedSince = started
	}
	return nil
}

// syncSegments syncs the sealed segments and the active segment's records, and returns the end offset of the synced
// records. It first creates the file SyncMarkName, so that Open can detect a failed sync (L10). The caller holds the
// sync lock.
func (l *Log) syncSegments(sealed []unsyncedSegment, active *segment.Segment) (cluster.Offset, error) {
	bound, done := active.LogSynced()
	if done && len(sealed) == 0 {
		return bound, nil
	}
	if err := l.createSyncMark(); err != nil {
		return bound, l.classifyWriteError("sync: create "+SyncMarkName, err)
	}
	for _, u := range sealed {
		if err := l.syncSealed(u); err != nil {
			return bound, err
		}
	}
	bound, err := active.SyncLog()
	if err != nil && !active.Removed() {
		return bound, err
	}
	if !l.settings.Load().hasFlushPolicy() {
		l.removeSyncMark()
	}
	return bound, nil
}

// syncFiles syncs the segment files that are open for writing, and closes the files of sealed segments. It leaves the
// directory, the indexes and the leader epochs to Flush. It therefore needs no new file descriptor, and a burst of
// writes to many new logs runs five times faster.
func (l *Log) syncFiles() error {
	defer l.unlockSync(l.lockSync())
	if err := l.checkUsable(); err != nil || !l.FlushNeeded() {
		return err
	}
	l.mu.Lock()
	all := append(slices.Clone(l.mu.unsynced), unsyncedSegment{segment: l.active()})
	l.mu.Unlock()
	for i, u := range all {
		if _, done := u.segment.LogSynced(); !done && u.segment.FileOpen() {
			if err := l.createSyncMark(); err != nil {
				return l.classifyWriteError("sync: create "+SyncMarkName, err)
			}
			if _, err := u.segment.SyncLog(); err != nil && !u.segment.Removed() {
				return l.handleSyncError(err)
			}
		}
		if i < len(all)-1 {
			u.segment.CloseFile()
		} else if i == 0 && !l.settings.Load().hasFlushPolicy() {
			// with sealed segments pending, Flush removes the sync mark
			l.removeSyncMark()
		}
	}
	return nil
}

// handleSyncError takes the log offline, unless the sync can be repeated. After a sync of records, the caller
// still holds the sync lock.
func (l *Log) handleSyncError(err error) error {
	// After any other failure, the kernel may have dropped the unwritten pages. A repeated sync could then succeed
	// without them.
	if err != nil && !errors.Is(err, ErrNoSpace) && !disk.IsOutOfDescriptors(err) {
		return l.fail("sync", err)
	}
	return err
}

// syncFolder runs the folder syncs that Open and earlier rolls have deferred, if any. It needs no lock.
func (l *Log) syncFolder() error {
	l.mu.Lock()
	sinceOpen := l.mu.folderBehind
	rolls, syncedRolls := l.mu.rolls, l.mu.syncedRolls
	l.mu.Unlock()
	if !sinceOpen && rolls == syncedRolls {
		return nil
	}
	if sinceOpen && l.config.FolderSync != nil {
		if err := l.config.FolderSync(); err != nil {
			return err
		}
	}
	if err := l.config.FS.SyncDir(l.config.Dir); err != nil {
		return err
	}
	l.mu.Lock()
	l.mu.folderBehind = false
	l.mu.syncedRolls = max(l.mu.syncedRolls, rolls)
	l.mu.Unlock()
	return nil
}

// syncSealed syncs a sealed segment, unless it was deleted. The producer snapshot at
// its end is written last, so that snapshot proves that the indexes are durable (L7).
func (l *Log) syncSealed(u unsyncedSegment) error {
	_, err := u.segment.SyncLog()
	if err == nil {
		err = u.segment.SyncIndexes()
	}
	if err == nil {
		if err = l.writeSnapshot(u.segment.Next(), u.snapshot, u.segment); err != nil {
			err = l.classifyWriteError("sync: write producer snapshot", err)
		}
	}
	if u.segment.Removed() {
		return nil
	}
	if err == nil {
		u.segment.CloseFile()
	}
	return err
}

func (l *Log) forgetUnsyncedLocked(gone func(s *segment.Segment) bool) {
	l.mu.unsynced = slices.DeleteFunc(l.mu.unsynced, func(u unsyncedSegment) bool { return gone(u.segment) })
}

// flushIfManyUnsynced flushes when unsyncedSegmentsMax sealed segments are unsynced.
func (l *Log) flushIfManyUnsynced() error {
	l.mu.Lock()
	n := len(l.mu.unsynced)
	l.mu.Unlock()
	if n < unsyncedSegmentsMax {
		return nil
	}
	return l.Flush(context.Background())
}

// FlushDue reports whether FlushMessages or FlushInterval ask for a Flush.
func (l *Log) FlushDue(now time.Time) bool {
	s := l.settings.Load()
	if s.FlushMessages <= 0 && s.FlushInterval <= 0 {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	behind := int64(l.EndOffset() - l.FlushedOffset())
	if behind <= 0 {
		return false
	}
	if s.FlushMessages > 0 && behind >= s.FlushMessages {
		return true
	}
	return s.FlushInterval > 0 && !l.mu.unflushedSince.IsZero() && now.Sub(l.mu.unflushedSince) >= s.FlushInterval
}

// UnflushedSince returns when the oldest record past FlushedOffset was appended, or the zero time if there is none.
// Records of an earlier process count from Open.
func (l *Log) UnflushedSince() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.FlushedOffset() >= l.EndOffset() {
		return time.Time{}
	}
	return l.mu.unflushedSince
}

// FlushNeeded reports whether something was appended or sealed and not flushed.
func (l *Log) FlushNeeded() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.FlushedOffset() < l.EndOffset() || len(l.mu.unsynced) > 0
}
