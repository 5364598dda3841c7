package locallog

import (
	"errors"
	"os"
	"path"
	"slices"
	"time"

	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// TruncateTo durably removes the records at or above end, including all of a batch that straddles it. EndOffset is then
// the end of the last remaining batch. If end is below the first local segment, it acts as Reset(end) and keeps the
// earlier leader epochs. The caller must lower the persisted recovery point to end beforehand, and to EndOffset before
// the next append. A leader must assign its epoch again. end must be a TruncationPoint.
func (l *Log) TruncateTo(end cluster.Offset) error {
	if err := l.checkUsable(); err != nil {
		return err
	}
	if end >= l.EndOffset() {
		return nil
	}
	s := l.segments.Load()
	if end < s.first().Base() {
		epochs := l.Epochs()
		epochs.TruncateFromEnd(end)
		return l.Reset(end, epochs.Entries(), nil)
	}
	own := l.lockSync()
	defer l.unlockSync(own)
	if err := l.createSyncMark(); err != nil {
		return l.fail("truncate: create "+SyncMarkName, err)
	}
	l.truncations.Add(1)
	if err := l.saveAssumedBasis(); err != nil {
		return l.fail("truncate: write "+BasisName, err)
	}
	if err := l.truncateCompactionCheckpoint(end); err != nil {
		return l.fail("truncate: write "+CompactionCheckpointName, err)
	}
	if err := l.truncate(s.list, s.indexOf(end), end); err != nil {
		return l.fail("truncate", err)
	}
	if err := l.truncateCompactionCheckpoint(l.EndOffset()); err != nil {
		return l.fail("truncate: write "+CompactionCheckpointName, err)
	}
	if err := l.dropBasisIfEmpty(); err != nil {
		return l.fail("truncate: write "+BasisName, err)
	}
	return nil
}

// truncate cuts segs[i] at end and removes the later segments. Once it has changed
// anything, readers wait for the new segment list.
func (l *Log) truncate(segs []*segment.Segment, i int, end cluster.Offset) error {
	cut, before := segs[i], segs[:i]
	position := cut.Bytes()
	h, ok, err := cut.FindBatch(end)
	if d, damaged := errors.AsType[Damage](err); damaged {
		position, end = d.Start, d.From
	} else if err != nil {
		return err
	}
	if ok {
		position, end = h.Position, min(end, h.Base)
	}
	_, unreadable := cut.Aborted()
	trusted := unreadable == nil && cut.CheckForLostTxnIndex() == nil && !cut.TxnIndexSuspect()
	if err := l.unlistSegments(segs[i:]); err != nil {
		return err
	}
	flushed := l.flushed.Load()
	l.setEnd(end, cut.Base())
	if err := l.removeSegmentsNewestFirst(segs[i+1:], l.now().Add(l.settings.Load().FileDeleteDelay)); err != nil {
		return err
	}
	if err := l.dropSnapshots(func(at cluster.Offset) bool { return at > end }); err != nil {
		return err
	}
	// Make the removals durable before truncating. If a removed segment reappeared after a power loss, recovery would
	// keep it. A snapshot would vouch for the cut records, so recovery would take a half-done cut for damage.
	if err := l.config.FS.SyncDir(l.config.Dir); err != nil {
		return err
	}
	if err := cut.TruncateFiles(position, end); err != nil {
		return err
	}
	active, err := l.reopenActive(cut.Base(), before, trusted)
	if err != nil {
		return err
	}
	active.CloseFile()
	if err := l.truncateDerivedState(active.Next(), segs[i:]); err != nil {
		active.Close()
		return err
	}
	fresh := append(slices.Clone(before), active)
	if l.producers, err = l.producersAt(active.Next(), fresh); err != nil {
		active.Close()
		return err
	}
	l.flushed.Store(min(flushed, int64(active.Next())))
	l.publishSegments(fresh)
	l.forgetHolesPast(active.Next())
	// Lost segments come last: until the later segments are gone, a crash would leave a hole without evidence.
	return l.unlist(func(_ segmentFile, next cluster.Offset) bool { return next > active.Next() })
}

// truncateDerivedState durably truncates the producer snapshots and leader epochs to end, and makes end the log end
// offset. end must be the end of the last batch, because a trailing offset gap would not survive a restart.
func (l *Log) truncateDerivedState(end cluster.Offset, removedSegments []*segment.Segment) error {
	l.setEnd(end, end)
	if err := l.dropSnapshots(func(at cluster.Offset) bool { return at > end }); err != nil {
		return err
	}
	l.mu.Lock()
	l.mu.epochsDirty = l.mu.epochs.TruncateFromEnd(end) || l.mu.epochsDirty
	l.lastEpoch = latestEpochOf(&l.mu.epochs)
	l.forgetUnsyncedLocked(func(s *segment.Segment) bool { return slices.Contains(removedSegments, s) })
	l.mu.Unlock()
	if err := l.syncEpochs(end); err != nil {
		return err
	}
	return l.config.FS.SyncDir(l.config.Dir)
}

// setEnd sets the log end offset, and caps the flushed offset at flushed.
func (l *Log) setEnd(end, flushed cluster.Offset) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.end.Store(int64(end))
	l.flushed.Store(min(l.flushed.Load(), int64(flushed)))
}

// removeSegmentsNewestFirst removes segments from newest to oldest, making each removal durable before the next, so
// that a power loss leaves no gap in the log.
func (l *Log) removeSegmentsNewestFirst(segs []*segment.Segment, due time.Time) error {
	for i, seg := range slices.Backward(segs) {
		if i < len(segs)-1 {
			if err := l.config.FS.SyncDir(l.config.Dir); err != nil {
				return err
			}
		}
		if err := l.removeFiles(seg, due); err != nil {
			return err
		}
	}
	return nil
}

// reopenActive opens a truncated segment for appends. The segment can no longer be checked against a stored summary, so
// the caller says in txnIndexTrusted whether its transaction index was reliable before the truncation.
func (l *Log) reopenActive(
	base cluster.Offset, before []*segment.Segment, txnIndexTrusted bool,
) (*segment.Segment, error) {
	interval := l.settings.Load().IndexIntervalBytes
	active, err := segment.OpenActive(l.location, base, interval)
	if err != nil || !txnIndexTrusted {
		active, err = l.verifyOpenedSegment(active, err)
	} else if err = active.VerifyMaxTimestamp(); err != nil {
		active.Close()
	}
	if !errors.Is(err, segment.ErrNeedsRecovery) {
		return active, err
	}
	l.logger().Warn("segment is indexed anew", "base", base, "error", err)
	m, err := l.producersAt(base, before)
	if err != nil {
		return nil, err
	}
	active, _, err = segment.Recover(l.location, base, segment.RecoverOptions{
		IntervalBytes: interval,
		DurableBelow:  l.EndOffset(),
		Visit:         l.recoveryVisitor(m, func(cluster.LeaderEpoch, cluster.Offset) error { return nil }),
	})
	return active, err
}

// Reset durably removes all records and restarts the log at start, with the given
// leader epochs and producer snapshot (nil: none). Use it, for example, when the
// earlier records are in a remote tier. The log start offset becomes start, unless it
// is lower and RemoteBelow is set.
func (l *Log) Reset(start cluster.Offset, epochs []leaderepoch.Entry, snapshot []byte) error {
	if err := l.checkUsable(); err != nil {
		return err
	}
	producers := producerstate.New(l.config.Producers)
	if len(snapshot) > 0 {
		if err := producers.Load(snapshot, l.now()); err != nil {
			return err
		}
	}
	own := l.lockSync()
	defer l.unlockSync(own)
	if err := l.saveAssumedBasis(); err != nil {
		return l.fail("reset: write "+BasisName, err)
	}
	if err := l.truncateCompactionCheckpoint(start); err != nil {
		return l.fail("reset: write "+CompactionCheckpointName, err)
	}
	if err := l.reset(start, leaderepoch.FromEntries(epochs), producers); err != nil {
		return l.fail("reset", err)
	}
	l.forgetHolesPast(0)
	if err := l.dropBasisIfEmpty(); err != nil {
		return l.fail("reset: write "+BasisName, err)
	}
	return nil
}

func (l *Log) reset(start cluster.Offset, epochs *leaderepoch.List, producers *producerstate.Manager) error {
	if err := l.unlistSegments(l.segments.Load().list); err != nil {
		return err
	}
	l.setEnd(min(l.EndOffset(), start), 0)
	err := l.removeSegmentsNewestFirst(l.segments.Load().list,
		l.now().Add(l.settings.Load().FileDeleteDelay))
	if err != nil {
		return err
	}
	if err := l.dropSnapshots(func(cluster.Offset) bool { return true }); err != nil {
		return err
	}
	l.producers = producers
	if err := l.writeSnapshot(start, producers.Snapshot(), nil); err != nil {
		return err
	}
	text := epochs.Marshal()
	if err := disk.WriteFileAtomic(l.config.FS, l.epochCheckpointPath(), text); err != nil {
		return err
	}
	active, err := segment.Create(l.location, start, l.now())
	if err != nil {
		return err
	}
	active.CloseFile()
	if err := l.config.FS.SyncDir(l.config.Dir); err != nil {
		return err
	}
	l.mu.Lock()
	l.mu.epochs = *epochs.Clone()
	l.mu.epochsDirty = false
	l.mu.epochsFile = text
	l.lastEpoch = latestEpochOf(&l.mu.epochs)
	l.mu.unsynced = nil
	l.end.Store(int64(start))
	l.flushed.Store(int64(start))
	if !l.config.RemoteBelow || l.StartOffset() > start {
		l.start.Store(int64(start))
	}
	l.mu.Unlock()
	l.publishSegments([]*segment.Segment{active})
	return l.unlist(func(segmentFile, cluster.Offset) bool { return true }) // the lost segments, as in truncate
}

// RemoveSegmentsFrom deletes the segments in dir whose base offset is at least base, newest first. The log must not be
// open.
func RemoveSegmentsFrom(fs disk.FS, dir string, base cluster.Offset) error {
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	for _, name := range slices.Backward(names) {
		o, suffix, ok := segment.ParseName(name)
		if !ok || suffix != segment.LogSuffix || o < base {
			continue
		}
		// Remove the .log file first: after a crash, Open deletes any index that has no .log file.
		for _, suffix := range []string{
			segment.LogSuffix, segment.IndexSuffix, segment.TimeIndexSuffix, segment.TxnIndexSuffix,
		} {
			if err := fs.Remove(path.Join(dir, segment.Name(o, suffix))); err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
		}
	}
	return fs.SyncDir(dir)
}
