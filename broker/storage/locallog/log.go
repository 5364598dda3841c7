package locallog

import (
	"errors"
	"fmt"
	"log/slog"
	"path"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// privateHandleCacheSize is the size of the file handle cache that a log creates if Config.Handles is nil.
const privateHandleCacheSize = 16

// Log is one replica's log.
type Log struct {
	config     Config
	location   segment.Location
	ownHandles *disk.HandleCache
	recent     *RecentWrites
	settings   atomic.Pointer[Settings]

	// missing holds the offset gaps between segments that Open found.
	missing []MissingRange
	// lostSegments holds the segments of the inventory that Open did not find.
	lostSegments []MissingRange
	// holes is the result of Holes.
	holes       atomic.Pointer[[]MissingRange]
	inventory   inventoryFile
	everDamaged atomic.Bool
	sawTxns     atomic.Bool
	// segments is replaced as a whole, so that readers need no lock. A roll and a trim may run at once, so they
	// hold mu from loading the list until they have replaced it.
	segments atomic.Pointer[segmentList]

	start, end, flushed atomic.Int64 // offsets; flushed <= end
	failure             atomic.Pointer[error]
	closing             atomic.Bool // see PrepareClose
	closed              atomic.Bool
	closeErr            error

	// Only the log's writer uses the following fields.
	producers *producerstate.Manager
	lastEpoch cluster.LeaderEpoch // the newest epoch in mu.epochs
	jitter    time.Duration       // subtracted from the active segment's roll age
	// loadedSnapshot is the offset of the producer snapshot that was loaded, or NoOffset.
	// If it equals the log end offset, Close need not write a snapshot.
	loadedSnapshot cluster.Offset

	// writing is held during an append, and while Writers closes the active segment's
	// file. It guards hasWriterSlot.
	writing       disk.Mutex
	hasWriterSlot bool
	writerEntry   writerEntry
	// written is true if there was an append since Writers last checked for idle logs.
	written atomic.Bool

	// syncMarked says that the file SyncMarkName exists. The sync lock guards it.
	syncMarked bool

	// purges counts the rewrites that removed a tombstone or marker. In the destination log of a copy, it holds the
	// source log's count at the time of BeginCopy.
	purges atomic.Int64
	// truncations counts the calls of TruncateTo that removed records.
	truncations atomic.Int64

	// basis is nil until the log has a CompactionBasis. basisAssumed is true if Open found no usable file for it.
	basis        atomic.Pointer[CompactionBasis]
	basisAssumed bool
	basisDropped atomic.Bool

	// txnRebuildMu is held while a transaction index is rebuilt.
	txnRebuildMu disk.Mutex
	// lastTxnRebuild caches the producer state after the segment whose transaction index was rebuilt
	// last, if no snapshot has it. The next rebuild then need not replay the whole log.
	lastTxnRebuild struct {
		after     *segment.Segment
		producers *producerstate.Manager
	}

	mu struct {
		sync.Mutex
		epochs      leaderepoch.List
		epochsDirty bool // the leader epoch checkpoint may be out of date
		epochsFile  []byte
		// folderBehind is true if the log's directory, or entries that Open found or made there, may not be synced.
		folderBehind bool
		// rolls counts the segments begun since Open. The first syncedRolls of them have durable names.
		rolls, syncedRolls int64
		// unsynced lists the sealed segments whose data or indexes have not been synced yet.
		unsynced       []unsyncedSegment
		snapshots      []cluster.Offset // offsets of the producer snapshots on disk, ascending
		syncLock       *syncLock
		unflushedSince time.Time
		deferred       []delayedDeletion
		compaction     compactionCheckpoint
	}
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

// segmentList is an immutable list of a log's segments, with the active segment last.
type segmentList struct {
	list []*segment.Segment
	// replaced is closed once a newer segment list is published.
	replaced chan struct{}
}

func (s *segmentList) active() *segment.Segment { return s.list[len(s.list)-1] }
func (s *segmentList) first() *segment.Segment  { return s.list[0] }

// indexOf is the index of the last segment whose base is at or below o; the first
// if there is none.
func (s *segmentList) indexOf(o cluster.Offset) int {
	lo, hi := 0, len(s.list)
	for hi-lo > 1 {
		if mid := (lo + hi) / 2; s.list[mid].Base() <= o {
			lo = mid
		} else {
			hi = mid
		}
	}
	return lo
}

func (l *Log) publishSegments(segs []*segment.Segment) {
	old := l.segments.Swap(&segmentList{list: segs, replaced: make(chan struct{})})
	if old != nil {
		close(old.replaced)
	}
}

func (l *Log) active() *segment.Segment { return l.segments.Load().active() }

func (l *Log) now() time.Time { return l.config.Now() }

func (l *Log) runTestHook(step string) {
	if l.config.Hook != nil {
		l.config.Hook(step)
	}
}

func (l *Log) logger() *slog.Logger {
	return l.config.Logger.With("partition", l.config.Partition, "dir", l.config.Dir)
}

// SetSettings changes the settings of the open log.
func (l *Log) SetSettings(s Settings) { l.settings.Store(&s) }

// StartOffset is the first offset of the log, local or not (inclusive).
func (l *Log) StartOffset() cluster.Offset { return cluster.Offset(l.start.Load()) }

// LocalStartOffset is the first offset that Read serves (inclusive).
func (l *Log) LocalStartOffset() cluster.Offset {
	return max(l.StartOffset(), l.segments.Load().first().Base())
}

// EndOffset is the next offset to be written (exclusive).
func (l *Log) EndOffset() cluster.Offset { return cluster.Offset(l.end.Load()) }

// FlushedOffset is the exclusive end of the records that survive a power loss
// (L2).
func (l *Log) FlushedOffset() cluster.Offset { return cluster.Offset(l.flushed.Load()) }

// ActiveBase is the base offset of the segment being written.
func (l *Log) ActiveBase() cluster.Offset { return l.active().Base() }

// SetStartOffset raises the log start offset and drops the leader epochs below it. The
// caller persists the offset. A lower value is ignored.
func (l *Log) SetStartOffset(o cluster.Offset) {
	if o <= l.StartOffset() {
		return
	}
	l.start.Store(int64(o))
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.epochs.TruncateFromStart(o) {
		l.mu.epochsDirty = true
	}
}

// Err is why the log is offline, or nil.
func (l *Log) Err() error {
	if p := l.failure.Load(); p != nil {
		return *p
	}
	return nil
}

// checkUsable returns an error if the log is closed or offline.
func (l *Log) checkUsable() error {
	if l.closed.Load() {
		return ErrClosed
	}
	return l.Err()
}

// fail takes the log offline. Only the first failure's cause is kept.
func (l *Log) fail(operation string, cause error) error {
	err := fmt.Errorf("%w: %s: %s: %w", ErrStorage, l.config.Partition, operation, cause)
	if l.failure.CompareAndSwap(nil, &err) {
		l.logger().Error("log is offline", "doing", operation, "error", cause)
		if segment.IsFileChanged(cause) { // notify the log's owner, because an upload or compaction would not
			l.config.OnSync()
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.segments.Load(); s != nil {
		l.publishSegments(s.list) // wakes readers that wait for a change
	}
	return l.Err()
}

// isNoSpace reports whether a write failed only because the disk is full.
func isNoSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// SegmentInfo describes a segment as it is now.
type SegmentInfo struct {
	// Base is the base offset. Next is the next segment's base offset, or the log end offset.
	Base, Next cluster.Offset
	Bytes      int64
	// MaxTimestamp is the segment's greatest timestamp, or -1 if it has none.
	MaxTimestamp int64
	// OldestPublished and DatedEnd are as in segment.Info. From DatedEnd on, the segment may have older records.
	OldestPublished int64
	DatedEnd        cluster.Offset
	// Created is when the segment's first batch was written. After a restart it is that
	// batch's timestamp, or the time of the last write if that is earlier.
	Created time.Time
	// Modified is when the segment was last written.
	Modified time.Time
	Sealed   bool
}

func segmentInfoOf(s *segment.Segment) SegmentInfo {
	i := s.Info()
	return SegmentInfo{
		Base:            i.Base,
		Next:            i.Next,
		Bytes:           i.Bytes,
		MaxTimestamp:    i.MaxTimestamp,
		OldestPublished: i.OldestPublished,
		DatedEnd:        i.DatedEnd,
		Created:         i.Created,
		Modified:        i.Modified,
		Sealed:          i.Sealed,
	}
}

// Segments describes all segments in offset order, the active one last.
func (l *Log) Segments() []SegmentInfo {
	segs := l.segments.Load().list
	out := make([]SegmentInfo, len(segs))
	for i, s := range segs {
		out[i] = segmentInfoOf(s)
	}
	// A roll seals the active segment before it lists the next one. Until then, Sealed would refuse to open it.
	out[len(out)-1].Sealed = false
	return out
}

// SegmentFile returns the path of the .log file of the segment with that base offset.
func (l *Log) SegmentFile(base cluster.Offset) string {
	return path.Join(l.config.Dir, segment.Name(base, segment.LogSuffix))
}

// Bytes is the size of all segments together.
func (l *Log) Bytes() int64 {
	var n int64
	for _, s := range l.segments.Load().list {
		n += s.Bytes()
	}
	return n
}

// RecentWrites tracks the latest written bytes, which are assumed to be in the page
// cache.
type RecentWrites struct {
	windowBytes int64
	total       atomic.Int64
}

// DefaultPageCacheWindowBytes is the window of NewRecentWrites(0).
const DefaultPageCacheWindowBytes = 64 << 20

// NewRecentWrites assumes that the last windowBytes written by all logs that share the
// result are in the page cache. 0 means DefaultPageCacheWindowBytes.
func NewRecentWrites(windowBytes int64) *RecentWrites {
	if windowBytes <= 0 {
		windowBytes = DefaultPageCacheWindowBytes
	}
	return &RecentWrites{windowBytes: windowBytes}
}

// add adds n to the total of written bytes and returns the previous total.
func (r *RecentWrites) add(n int) int64 { return r.total.Add(int64(n)) - int64(n) }

// windowStart returns the total of written bytes after which data is assumed to be still in the page cache.
func (r *RecentWrites) windowStart() int64 { return r.total.Load() - r.windowBytes }
