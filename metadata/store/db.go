package store

import (
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"os"
	"path"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"strandline/internal/background"
	"strandline/internal/disk"
)

// formatVersion is the Pebble format version in use. Open upgrades older databases to it; Pebble refuses newer
// databases.
const formatVersion = pebble.FormatTableFormatV6

// unmergedLayersMax is the number of overlapping level-0 tables at which Pebble stops writes until it has merged them.
// A large trim reaches the default of 12. Slower reads for a while do less harm than a stop, which holds up heartbeats.
const unmergedLayersMax = 64

// Defaults of Config.
const (
	DefaultCacheBytes    = 8 << 20
	DefaultMemTableBytes = 4 << 20
	maxOpenFiles         = 128
)

// ErrClosed is returned by calls on a DB after Close.
var ErrClosed = errors.New("metadata store is closed")

// CorruptError says that a DB cannot be trusted.
type CorruptError struct {
	Dir   string
	Key   string // in hexadecimal, empty where it is not about one key
	Cause error
}

func (e *CorruptError) Error() string {
	if e.Key == "" {
		return fmt.Sprintf("metadata store %s is corrupt: %v", e.Dir, e.Cause)
	}
	return fmt.Sprintf("metadata store %s is corrupt at key %s: %v", e.Dir, e.Key, e.Cause)
}

func (e *CorruptError) Unwrap() error { return e.Cause }

// FatalError is the engine failure passed to Config.Fatal.
type FatalError struct {
	Message string
	Cause   error // nil where the engine gave none
}

func (e *FatalError) Error() string { return e.Message }

func (e *FatalError) Unwrap() error { return e.Cause }

// Config configures a DB.
type Config struct {
	FS     disk.FS
	Dir    string // made if missing
	Logger *slog.Logger
	// Fatal is called where the engine cannot go on, such as after a failed
	// commit. Nil ends the process with status 1. If it returns, the
	// goroutine that hit the failure ends (runtime.Goexit) or stops for ever,
	// possibly with locks held: the DB must not be used any more, nor closed.
	// This can happen during Open, which then never returns.
	Fatal func(err error)
	// Damaged, if set, is called when the engine's background work finds damage.
	// Any goroutine may call it, repeatedly. It must not block.
	Damaged func(err error)
	// Rebuildable means that the caller rebuilds the database if Open fails. Open is then stricter: it also rejects a
	// damaged MANIFEST tail, which Pebble would ignore as a torn write.
	Rebuildable bool
	// CacheBytes is the size of Pebble's block cache, and MemTableBytes the size of a memtable. 0 means the default.
	CacheBytes    int64
	MemTableBytes int64
	// Background runs the engine's flushes and compactions at low priority and
	// defers table merges. It suits bulk-written databases that no request waits
	// for.
	Background bool
}

// Entry is a key with its value.
type Entry struct{ Key, Value []byte }

// Reader reads a DB, a Snapshot of it, or a Batch on top of it.
type Reader interface {
	// Get returns a copy of a value, and false where there is none.
	Get(key []byte) ([]byte, bool, error)
	// Scan yields the entries of a range in key order, as they were when the iteration started. An entry's slices are
	// valid only until the next entry is yielded. The iteration stops after an error.
	Scan(r Range) iter.Seq2[Entry, error]
	// Last returns a copy of the entry with the highest key in the range.
	Last(r Range) (Entry, bool, error)
}

// DB is one database. All methods may be called from several goroutines.
type DB struct {
	dir    string
	fs     *fsAdapter
	db     any // see engine
	phase  *atomic.Int32
	tables any // see tableOptions; for a BulkWriter's tables
	// bulkTables counts the tables of all BulkWriters, to give each a unique file name.
	bulkTables atomic.Uint64
	gate       closeGuard
}

// Open opens the database in a folder.
func Open(cfg Config) (*DB, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	log := cfg.Logger.With("store", path.Base(cfg.Dir))
	if cfg.CacheBytes == 0 {
		cfg.CacheBytes = DefaultCacheBytes
	}
	if cfg.MemTableBytes == 0 {
		cfg.MemTableBytes = DefaultMemTableBytes
	}
	if err := disk.EnsureDir(cfg.FS, cfg.Dir); err != nil {
		return nil, fmt.Errorf("metadata store folder: %w", err)
	}
	if err := cfg.FS.RemoveAll(path.Join(cfg.Dir, sstableStagingDirName)); err != nil {
		return nil, fmt.Errorf("metadata store folder: %w", err)
	}
	// Pebble charges its memtables, usually two, against the block cache, so add their size. Otherwise no blocks would
	// stay cached, and every read would decompress them again.
	cache := pebble.NewCache(cfg.CacheBytes + 2*cfg.MemTableBytes)
	defer cache.Unref() // the DB holds its own reference
	engineLog := &logger{log: log, fatal: cfg.Fatal}
	phase := new(atomic.Int32)
	files := &fsAdapter{
		disk:       cfg.FS,
		dir:        cfg.Dir,
		phase:      phase,
		fatal:      engineLog.failAndBlock,
		background: cfg.Background,
	}
	opts := &pebble.Options{
		FS:                          files,
		Cache:                       cache,
		MemTableSize:                uint64(cfg.MemTableBytes),
		MemTableStopWritesThreshold: 4,
		L0StopWritesThreshold:       unmergedLayersMax,
		MaxOpenFiles:                maxOpenFiles,
		FormatMajorVersion:          formatVersion,
		Logger:                      engineLog,
		EventListener: &pebble.EventListener{
			BackgroundError: func(err error) {
				err = withFileName(err)
				if files.retries.failed(time.Now()) {
					log.Error("metadata store background work failed", "err", err)
				}
				if cfg.Damaged != nil && pebble.IsCorruptionError(err) {
					cfg.Damaged(&CorruptError{Dir: cfg.Dir, Cause: err})
				}
			},
			DataCorruption: func(info pebble.DataCorruptionInfo) {
				log.Error("metadata store file is corrupt", "file", info.Path, "err", info.Details)
				if cfg.Damaged != nil {
					cfg.Damaged(&CorruptError{Dir: cfg.Dir, Cause: fmt.Errorf("%s: %w", info.Path, info.Details)})
				}
			},
			FlushEnd: limitFlushFailuresInOpen(phase, engineLog),
			WriteStallBegin: func(info pebble.WriteStallBeginInfo) {
				log.Warn("metadata store is not keeping up with writes", "reason", info.Reason)
			},
		},
	}
	if cfg.Background {
		// Merge less often, at some cost to reads. Bulk writes span the key space,
		// so every merge rewrites all tables.
		opts.L0CompactionThreshold, opts.L0StopWritesThreshold = 10, 24
		opts.Experimental.CompactionScheduler = &compactionScheduler{}
		for i := range opts.Levels {
			opts.Levels[i].BlockSize = 16 << 10
		}
		opts.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionNone })
		// Pebble calls these hooks on the job's own goroutine, which ends with the job.
		opts.EventListener.FlushBegin = func(pebble.FlushInfo) { background.Enter() }
		opts.EventListener.CompactionBegin = func(pebble.CompactionInfo) { background.Enter() }
	}
	opts.EnsureDefaults()
	if err := checkManifest(files, cfg.Dir, cfg.Rebuildable); err != nil {
		return nil, err
	}
	db, err := openPebble(cfg.Dir, opts)
	if err != nil {
		return nil, wrapError(cfg.Dir, nil, fmt.Errorf("opening metadata store %s: %w", cfg.Dir, err))
	}
	phase.Store(phaseRunning)
	d := &DB{
		dir:    cfg.Dir,
		fs:     files,
		db:     db,
		phase:  phase,
		tables: opts.MakeWriterOptions(0, formatVersion.MaxTableFormat()),
	}
	d.gate.cond.L = &d.gate.mu
	return d, nil
}

// flushAttemptsInOpen is how often the disk may fail a flush while the database opens.
const flushAttemptsInOpen = 5

// limitFlushFailuresInOpen returns a listener that makes repeated disk errors of a flush fatal while the database
// opens. Pebble retries a flush without end, and pebble.Open waits for the flush of the write-ahead log.
func limitFlushFailuresInOpen(phase *atomic.Int32, log *logger) func(pebble.FlushInfo) {
	var failures atomic.Int32
	return func(info pebble.FlushInfo) {
		// Err is also set for a flush that had nothing to write.
		if phase.Load() != phaseOpening || !errors.As(info.Err, new(syscall.Errno)) {
			return
		}
		if failures.Add(1) == flushAttemptsInOpen {
			log.failAndBlock(fmt.Errorf("opening a metadata store: %w", info.Err))
		}
	}
}

// openPebble is pebble.Open with panics turned into errors. A panic leaks the
// files opened so far.
func openPebble(dir string, opts *pebble.Options) (db *pebble.DB, err error) {
	defer recoverAsError(&err)
	return pebble.Open(dir, opts)
}

// recoverAsError, when deferred, turns Pebble's panics on some disk errors into errors.
func recoverAsError(err *error) {
	if r := recover(); r != nil {
		cause, ok := r.(error)
		if !ok {
			cause = fmt.Errorf("%v", r)
		}
		*err = fmt.Errorf("engine panicked: %w", cause)
	}
}

// Get implements Reader.
func (d *DB) Get(key []byte) ([]byte, bool, error) {
	if !d.gate.enter() {
		return nil, false, ErrClosed
	}
	defer d.gate.leave()
	return get(d.dir, pebbleDB(d), key)
}

// Scan implements Reader. The DB stays open while the sequence runs.
//
//go:noinline
func (d *DB) Scan(r Range) iter.Seq2[Entry, error] { return scan(d, pebbleDB(d), r) }

// Last implements Reader.
func (d *DB) Last(r Range) (Entry, bool, error) {
	if !d.gate.enter() {
		return Entry{}, false, ErrClosed
	}
	defer d.gate.leave()
	return last(d.dir, pebbleDB(d), r)
}

// Snapshot returns a consistent, read-only snapshot of the DB. The caller must close it.
func (d *DB) Snapshot() (*Snapshot, error) {
	if !d.gate.enter() {
		return nil, ErrClosed
	}
	return &Snapshot{db: d, snap: pebbleDB(d).NewSnapshot()}, nil
}

// Flush moves every committed batch into tables, durably.
func (d *DB) Flush() error {
	if !d.gate.enter() {
		return ErrClosed
	}
	defer d.gate.leave()
	return wrapError(d.dir, nil, pebbleDB(d).Flush())
}

// SyncCommitted makes all previously committed batches durable. If Pebble fails, it calls Config.Fatal and does not
// return.
func (d *DB) SyncCommitted() error {
	if !d.gate.enter() {
		return ErrClosed
	}
	defer d.gate.leave()
	return wrapError(d.dir, nil, pebbleDB(d).LogData(nil, pebble.Sync))
}

// Checkpoint writes a durable, consistent copy of the database to dir, which must not exist. It hard-links the SSTables
// and copies the other files, which are small.
func (d *DB) Checkpoint(dir string) (err error) {
	if !d.gate.enter() {
		return ErrClosed
	}
	defer d.gate.leave()
	defer recoverAsError(&err)
	return wrapError(d.dir, nil, pebbleDB(d).Checkpoint(dir, pebble.WithFlushedWAL()))
}

// Stats describes a DB's use of memory and disk, in bytes.
type Stats struct {
	DiskBytes     int64
	LogBytes      int64 // the part of DiskBytes that is in the write-ahead log
	MemTableBytes int64
	CacheBytes    int64
}

// Stats returns the DB's use of memory and disk; zero after Close.
func (d *DB) Stats() Stats {
	if !d.gate.enter() {
		return Stats{}
	}
	defer d.gate.leave()
	m := pebbleDB(d).Metrics()
	return Stats{
		DiskBytes:     int64(m.DiskSpaceUsage()),
		LogBytes:      int64(m.WAL.PhysicalSize),
		MemTableBytes: int64(m.MemTable.Size),
		CacheBytes:    m.BlockCache.Size,
	}
}

// Close waits for running calls, sequences and snapshots, then closes. Later
// calls answer ErrClosed; a second Close does nothing.
func (d *DB) Close() error {
	if !d.gate.close() {
		return nil
	}
	d.phase.Store(phaseClosing)
	return wrapError(d.dir, nil, pebbleDB(d).Close())
}

// closeGuard counts running calls and lets none in after close.
type closeGuard struct {
	mu     sync.Mutex
	cond   sync.Cond
	inside int
	closed bool
}

func (g *closeGuard) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return false
	}
	g.inside++
	return true
}

func (g *closeGuard) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.inside--; g.inside == 0 {
		g.cond.Broadcast()
	}
}

// close waits for all calls in progress. It returns false if the gate was already
// closed.
func (g *closeGuard) close() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return false
	}
	g.closed = true
	for g.inside > 0 {
		g.cond.Wait()
	}
	return true
}

// logger implements Pebble's logger. Fatalf never returns (S3).
type logger struct {
	log   *slog.Logger
	fatal func(error)
}

func (l *logger) Infof(format string, args ...any) { l.log.Debug(fmt.Sprintf(format, args...)) }

func (l *logger) Errorf(format string, args ...any) { l.log.Error(fmt.Sprintf(format, args...)) }

func (l *logger) Fatalf(format string, args ...any) {
	failure := &FatalError{Message: fmt.Sprintf(format, args...)}
	for _, a := range args {
		if err, ok := a.(error); ok {
			failure.Cause = err
		}
	}
	l.reportFatal(failure)
	runtime.Goexit()
}

// failAndBlock reports a fatal error and blocks forever. It is used instead of Fatalf when Pebble's locks are in an
// inconsistent state, because Fatalf exits the goroutine and so would run Pebble's deferred calls.
func (l *logger) failAndBlock(err error) {
	l.reportFatal(err)
	select {}
}

func (l *logger) reportFatal(err error) {
	l.log.Error("metadata store cannot go on", "err", err)
	if l.fatal == nil {
		os.Exit(1)
	}
	l.fatal(err)
}

func wrapError(dir string, key []byte, err error) error {
	if err == nil || !pebble.IsCorruptionError(err) {
		return err
	}
	return &CorruptError{Dir: dir, Key: fmt.Sprintf("%x", key), Cause: withFileName(err)}
}

// withFileName replaces Pebble's error about a damaged table, whose text ends in a placeholder, with one that names
// the file. It returns other errors as they are.
func withFileName(err error) error {
	if info := pebble.ExtractDataCorruptionInfo(err); info != nil {
		return fmt.Errorf("%s: %w", info.Path, info.Details)
	}
	return err
}
