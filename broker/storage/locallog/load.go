package locallog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"strandline/broker/storage/leaderepoch"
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

func newLog(cfg Config) *Log {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.OnSync == nil {
		cfg.OnSync = func() {}
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	l := &Log{
		config:         cfg,
		recent:         cfg.Recent,
		lastEpoch:      cluster.NoLeaderEpoch,
		loadedSnapshot: cluster.NoOffset,
		unsyncedFrom:   cluster.NoOffset,
	}
	if cfg.Handles == nil {
		l.ownHandles = disk.NewHandleCache(cfg.FS, privateHandleCacheSize)
		l.config.Handles = l.ownHandles
	}
	if l.recent == nil {
		l.recent = NewRecentWrites(0)
	}
	l.location = segment.Location{
		FS:         cfg.FS,
		Dir:        cfg.Dir,
		Handles:    l.config.Handles,
		Damaged:    l.onDamage,
		Unreadable: cfg.OnUnreadable,
		Reindexed: func(base cluster.Offset, cause error) {
			l.logger().Warn("indexes of a segment are damaged and are made anew from its batches",
				"base", base, "error", cause)
		},
	}
	l.SetSettings(cfg.Settings)
	return l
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

// cleanUpFolder removes leftovers, finishes or undoes interrupted rewrites, and returns
// the base offsets of the segments.
func (l *Log) cleanUpFolder() ([]cluster.Offset, error) {
	fs, dir := l.config.FS, l.config.Dir
	names, err := fs.List(dir)
	if err != nil {
		return nil, err
	}
	if names, err = l.recoverRewrites(names); err != nil {
		return nil, err
	}
	l.syncUnconfirmed = slices.Contains(names, SyncMarkName)
	l.syncMarked = l.syncUnconfirmed
	changed := false
	for _, name := range names {
		if !isLeftover(name) {
			continue
		}
		changed = true
		if err := fs.Remove(path.Join(dir, name)); err != nil {
			return nil, err
		}
	}
	if changed {
		if err := fs.SyncDir(dir); err != nil {
			return nil, err
		}
		if names, err = fs.List(dir); err != nil {
			return nil, err
		}
	}
	return l.classifyFiles(names)
}

// isLeftover reports whether a file can be deleted once interrupted rewrites are recovered.
func isLeftover(name string) bool {
	for _, suffix := range []string{segment.DeletedSuffix, segment.CleanedSuffix, segment.SwapSuffix, ".tmp"} {
		if strings.HasSuffix(name, suffix) {
			return name != InventoryName && name != BasisName
		}
	}
	return false
}

// classifyFiles finds segments and snapshots, and removes indexes without a log.
func (l *Log) classifyFiles(names []string) ([]cluster.Offset, error) {
	var bases []cluster.Offset
	for _, name := range names {
		switch o, suffix, ok := segment.ParseName(name); {
		case !ok:
			l.noteDamageMark(name)
		case suffix == segment.LogSuffix:
			bases = append(bases, o)
		case suffix == segment.SnapshotSuffix:
			l.addSnapshotOffset(o)
		}
	}
	slices.Sort(bases)
	for _, name := range names {
		o, suffix, ok := segment.ParseName(name)
		if !ok || suffix == segment.LogSuffix || suffix == segment.SnapshotSuffix {
			continue
		}
		if _, found := slices.BinarySearch(bases, o); !found {
			if err := l.config.FS.Remove(path.Join(l.config.Dir, name)); err != nil {
				return nil, err
			}
		}
	}
	return bases, nil
}

// loadEpochs reads the leader epoch checkpoint. If the file is missing or corrupt, the
// list starts empty: loadSegments rebuilds it from the batch headers, and initOffsetsFromSegments
// writes the file again.
func (l *Log) loadEpochs() error {
	data, err := disk.ReadFile(l.config.FS, l.epochCheckpointPath())
	if errors.Is(err, os.ErrNotExist) {
		l.mu.epochsDirty, l.epochsLost = true, true
		return nil
	}
	if err != nil {
		return err
	}
	list, err := leaderepoch.Parse(data)
	if err != nil {
		l.logger().Warn("leader epochs are read from the log again", "error", err)
		l.mu.epochsDirty, l.epochsLost = true, true
		return nil
	}
	l.mu.epochs, l.mu.epochsFile = *list, data
	l.lastEpoch = latestEpochOf(list)
	return nil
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
