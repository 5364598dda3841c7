package locallog

import (
	"errors"
	"fmt"
	"slices"

	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// Open opens the log in cfg.Dir, making folder and first segment (at LogStart,
// or 0) if there are none, and recovering it unless the stop was clean.
func Open(cfg Config) (*Log, error) {
	var failedReplays []cluster.Offset
	for {
		l, err := openOnce(cfg, failedReplays)
		failed, ok := errors.AsType[replayError](err)
		if !ok || slices.Contains(failedReplays, failed.base) {
			return l, err
		}
		failedReplays = append(failedReplays, failed.base)
	}
}

func openOnce(cfg Config, failedReplays []cluster.Offset) (*Log, error) {
	l := newLog(cfg)
	ld := loader{log: l, failedReplays: failedReplays, unsyncedFrom: cluster.NoOffset}
	if err := ld.load(); err != nil {
		if s := l.segments.Load(); s != nil {
			for _, seg := range s.list {
				seg.Close()
			}
		}
		if l.ownHandles != nil {
			err = errors.Join(err, l.ownHandles.Close())
		}
		return nil, fmt.Errorf("open log %s: %w", cfg.Dir, err)
	}
	return l, nil
}

// loader is one attempt to open a log. It reads the folder, repairs what a stop left unfinished, and fills in the log.
// Nobody else has the log yet, so the loader uses the fields of its mu without the lock.
type loader struct {
	// absent holds the segments of the inventory that are missing before the active one, uploaded or not.
	absent []MissingRange

	log *Log
	// failedReplays holds the base offsets of the segments that must be recovered, because an earlier attempt met a
	// replayError there.
	failedReplays []cluster.Offset

	// syncUnconfirmed is true if the folder has the file SyncMarkName: an earlier sync may have failed.
	syncUnconfirmed bool
	// damageMarks holds the base offsets of the segments that are marked as damaged.
	damageMarks []cluster.Offset

	// producersEnd is the offset that the log's producer state has reached.
	producersEnd cluster.Offset
	// unsyncedFrom is the base of the first segment that was recovered and not synced, or NoOffset.
	unsyncedFrom cluster.Offset

	// epochsLost is true if the leader epoch checkpoint is missing or unusable.
	epochsLost bool
	// epochsMismatch is true if the batches contradict that checkpoint.
	epochsMismatch bool
	// scanEpoch is the leader epoch of the batch before the recovery scan's position. It is valid while scanning is true.
	scanEpoch cluster.LeaderEpoch
	scanning  bool
}

// load runs the steps of opening in order.
func (ld *loader) load() error {
	if err := disk.EnsureDir(ld.log.config.FS, ld.log.config.Dir); err != nil {
		return err
	}
	bases, err := ld.cleanUpFolder()
	if err != nil {
		return err
	}
	if err := ld.loadCompactionCheckpoint(bases); err != nil {
		return err
	}
	if err := ld.loadEpochs(); err != nil {
		return err
	}
	if len(bases) == 0 {
		err = ld.createFirstSegment()
	} else {
		err = ld.loadSegments(bases)
	}
	if err != nil {
		return err
	}
	ld.log.sawTxns.Store(ld.log.producers.KnowsTxns())
	if err := ld.findMarkedDamage(); err != nil {
		return err
	}
	if err := ld.checkInventory(); err != nil {
		return err
	}
	if err := ld.initOffsetsFromSegments(); err != nil {
		return err
	}
	if err := ld.loadBasis(); err != nil {
		return err
	}
	ld.log.findHoles(ld.absent)
	ld.log.listSegments()
	if !ld.log.FlushNeeded() {
		ld.log.removeSyncMark()
	}
	if ld.syncUnconfirmed && ld.log.FlushNeeded() { // recovery has written records again
		ld.log.writing.Lock()
		defer ld.log.writing.Unlock()
		ld.log.ensureOpenFileSlot()
		return nil
	}
	ld.log.active().CloseFile()
	if ld.log.FlushNeeded() && ld.log.config.Writers != nil { // a killed process left records unsynced
		ld.log.config.Writers.flushLater(ld.log)
	}
	return nil
}

// createFirstSegment starts an empty log. An interrupted Reset may have left leader epochs and a
// snapshot. The files' names become durable with the first sync.
func (ld *loader) createFirstSegment() error {
	start := max(ld.log.config.LogStart, 0)
	active, err := segment.Create(ld.log.location, start, ld.log.now())
	if err != nil {
		return err
	}
	segs := []*segment.Segment{active}
	ld.log.publishSegments(segs)
	ld.log.mu.folderBehind = true
	ld.log.producers, err = ld.log.producersAt(start, segs)
	return err
}

// initOffsetsFromSegments sets the log's offsets from the loaded segments.
func (ld *loader) initOffsetsFromSegments() error {
	s := ld.log.segments.Load()
	first, end := s.first().Base(), s.active().Next()
	start := max(ld.log.config.LogStart, 0)
	if ld.log.config.LogStart == cluster.NoOffset || !ld.log.config.RemoteBelow {
		start = max(start, first)
	}
	if err := ld.checkEndReachesRecoveryPoint(start, end); err != nil {
		return err
	}
	ld.log.end.Store(int64(end))
	ld.log.flushed.Store(int64(end))
	if ld.unsyncedFrom != cluster.NoOffset {
		ld.log.flushed.Store(int64(max(ld.unsyncedFrom, min(ld.durableBelow(), end))))
		ld.log.mu.unflushedSince = ld.log.now()
	}
	ld.log.start.Store(int64(start))
	ld.log.pickRollJitter()
	if start > end {
		ld.log.logger().Info("all local records are below the log start offset: the log starts again there",
			"end", end, "start", start)
		ld.log.start.Store(int64(end))
		return ld.log.Reset(start, ld.log.Epochs().Entries(), nil)
	}
	ld.log.mu.epochs.TruncateFromEnd(end + 1)
	if ld.log.mu.epochs.TruncateFromStart(start) {
		ld.log.mu.epochsDirty = true
	}
	ld.log.lastEpoch = latestEpochOf(&ld.log.mu.epochs)
	if err := ld.log.truncateCompactionCheckpoint(end); err != nil { // completes an interrupted truncation
		return err
	}
	before := len(ld.log.snapshotOffsets())
	if err := ld.log.dropSnapshots(func(at cluster.Offset) bool { return at > end || at < first }); err != nil {
		return err
	}
	// A deleted snapshot must not reappear after a crash, since new batches reuse its offsets.
	if len(ld.log.snapshotOffsets()) < before {
		if err := ld.log.config.FS.SyncDir(ld.log.config.Dir); err != nil {
			return err
		}
	}
	if !ld.epochsLost || ld.log.EndOffset() == first {
		return nil // the next sync writes the leader epochs
	}
	return ld.log.syncEpochs(end)
}
