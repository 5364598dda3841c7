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
	l.failedReplays = failedReplays
	if err := l.open(); err != nil {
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

func (l *Log) open() error {
	if err := disk.EnsureDir(l.config.FS, l.config.Dir); err != nil {
		return err
	}
	bases, err := l.cleanUpFolder()
	if err != nil {
		return err
	}
	if err := l.loadCompactionCheckpoint(bases); err != nil {
		return err
	}
	if err := l.loadEpochs(); err != nil {
		return err
	}
	if len(bases) == 0 {
		err = l.createFirstSegment()
	} else {
		err = l.loadSegments(bases)
	}
	if err != nil {
		return err
	}
	l.sawTxns.Store(l.producers.KnowsTxns())
	if err := l.findMarkedDamage(); err != nil {
		return err
	}
	if err := l.checkInventory(); err != nil {
		return err
	}
	if err := l.initOffsetsFromSegments(); err != nil {
		return err
	}
	if err := l.loadBasis(); err != nil {
		return err
	}
	l.listSegments()
	if !l.FlushNeeded() {
		l.removeSyncMark()
	}
	if l.syncUnconfirmed && l.FlushNeeded() { // recovery has written records again
		l.writing.Lock()
		defer l.writing.Unlock()
		l.ensureOpenFileSlot()
		return nil
	}
	l.active().CloseFile()
	if l.FlushNeeded() && l.config.Writers != nil { // a killed process left records unsynced
		l.config.Writers.flushLater(l)
	}
	return nil
}

// createFirstSegment starts an empty log. An interrupted Reset may have left leader epochs and a
// snapshot. The files' names become durable with the first sync.
func (l *Log) createFirstSegment() error {
	start := max(l.config.LogStart, 0)
	active, err := segment.Create(l.location, start, l.now())
	if err != nil {
		return err
	}
	segs := []*segment.Segment{active}
	l.publishSegments(segs)
	l.mu.folderBehind = true
	l.producers, err = l.producersAt(start, segs)
	return err
}

// initOffsetsFromSegments sets the log's offsets from the loaded segments.
func (l *Log) initOffsetsFromSegments() error {
	s := l.segments.Load()
	first, end := s.first().Base(), s.active().Next()
	start := max(l.config.LogStart, 0)
	if l.config.LogStart == cluster.NoOffset || !l.config.RemoteBelow {
		start = max(start, first)
	}
	if err := l.checkEndReachesRecoveryPoint(start, end); err != nil {
		return err
	}
	l.end.Store(int64(end))
	l.flushed.Store(int64(end))
	if l.unsyncedFrom != cluster.NoOffset {
		l.flushed.Store(int64(max(l.unsyncedFrom, min(l.durableBelow(), end))))
		l.mu.unflushedSince = l.now()
	}
	l.start.Store(int64(start))
	l.pickRollJitter()
	if start > end {
		l.logger().Info("all local records are below the log start offset: the log starts again there",
			"end", end, "start", start)
		l.start.Store(int64(end))
		return l.Reset(start, l.Epochs().Entries(), nil)
	}
	l.mu.epochs.TruncateFromEnd(end + 1)
	if l.mu.epochs.TruncateFromStart(start) {
		l.mu.epochsDirty = true
	}
	l.lastEpoch = latestEpochOf(&l.mu.epochs)
	if err := l.truncateCompactionCheckpoint(end); err != nil { // completes an interrupted truncation
		return err
	}
	before := len(l.snapshotOffsets())
	if err := l.dropSnapshots(func(at cluster.Offset) bool { return at > end || at < first }); err != nil {
		return err
	}
	// A deleted snapshot must not reappear after a crash, since new batches reuse its offsets.
	if len(l.snapshotOffsets()) < before {
		if err := l.config.FS.SyncDir(l.config.Dir); err != nil {
			return err
		}
	}
	if !l.epochsLost || l.EndOffset() == first {
		return nil // the next sync writes the leader epochs
	}
	return l.syncEpochs(end)
}
