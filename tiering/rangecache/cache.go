package rangecache

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// Outcomes of Acquire and Open.
var (
	// ErrClosed is returned after Close.
	ErrClosed = errors.New("range cache is closed")
	// ErrTooLarge is returned for a range that can never fit within the cache's memory.
	ErrTooLarge = errors.New("range is too large for the cache")
	// ErrStorage wraps failures of the cache's own disk.
	ErrStorage = errors.New("cache disk failed")
)

// errNoSpace means that a level is full of ranges that may not be evicted.
var errNoSpace = errors.New("no space in the cache now")

// MinLimitBytes is the smallest limit that Open accepts, for the files and for the memory.
const MinLimitBytes = 256 << 10

// Source downloads ranges of one object. Its methods may be called from several
// goroutines, after the Acquire that it was passed to has returned.
type Source interface {
	// Prepare loads what Check needs for a read that ends at a position. It may use the cache, so it
	// is called before that read takes a slot or memory.
	Prepare(ctx context.Context, end int64) error
	// Open starts one read of the object's bytes from position on.
	Open(ctx context.Context, position, bytes int64) (io.ReadCloser, error)
	// Check validates the downloaded bytes of one range. It must not retain data.
	Check(position int64, data []byte) error
	// Retriable tells whether trying again can help after err.
	Retriable(err error) bool
}

// Config configures a Cache. FS, Dir and LimitBytes are required.
type Config struct {
	FS  disk.FS
	Dir string
	// LimitBytes bounds the size of the cache directory (C1).
	LimitBytes int64
	// MemoryLimitBytes bounds the ranges in memory (C10). Default 256 MiB.
	MemoryLimitBytes int64
	// ReservedBytes of the directory's disk are left free (C8); 0: none.
	ReservedBytes int64
	// PrefetchLimit is the maximum number of concurrent prefetch downloads; further prefetches queue. The default is
	// 24. Downloads that a reader waits for are not limited here, so the Source must limit them.
	PrefetchLimit int
	// FillTimeout bounds one download into the cache, retries included. Default 1 minute.
	FillTimeout time.Duration
	// FillAttempts bounds the attempts of one download that make no progress. Default 4.
	FillAttempts int
	// RetryBackoff is the pause after the first failed read; it doubles, with
	// jitter. Default 100 ms.
	RetryBackoff time.Duration
	Logger       *slog.Logger
}

func (c *Config) setDefaults() {
	if c.MemoryLimitBytes <= 0 {
		c.MemoryLimitBytes = 256 << 20
	}
	if c.PrefetchLimit <= 0 {
		c.PrefetchLimit = 24
	}
	if c.FillTimeout <= 0 {
		c.FillTimeout = time.Minute
	}
	if c.FillAttempts <= 0 {
		c.FillAttempts = 4
	}
	if c.RetryBackoff <= 0 {
		c.RetryBackoff = 100 * time.Millisecond
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
}

// Cache is a bounded cache of ranges. All methods may be called concurrently.
type Cache struct {
	cfg           Config
	lock          io.Closer
	ctx           context.Context
	cancel        context.CancelFunc
	jobs          sync.WaitGroup
	prefetchSlots chan struct{} // semaphore for running prefetches
	bypassSlots   chan struct{} // semaphore for reads that bypass the cache
	noRoomSlots   chan struct{} // semaphore for downloads while both levels are full
	writeSlots    chan struct{} // semaphore for writes of files
	counts        counters
	disk          diskGuard
	makingRoom    diskGuard // bounds a Spool's wait for room; a slow eviction does not mean that the disk hangs
	damageLogged  sync.Once
	// The pools tell the holders of Regions when other readers lack memory or a bypass slot.
	memoryPool, bypassPool disk.MemoryPool

	lastUsage atomic.Pointer[disk.Usage] // nil until DiskUsage has succeeded

	mu     sync.Mutex
	closed bool
	// A range may be both in memory and in a file. Readers then get the memory.
	memory  memoryLevel
	files   fileLevel
	pending map[Key]*pendingRange
	history *history
}

// Open locks the directory, makes it if missing, removes damaged ranges, and keeps
// the ranges that an earlier run left, up to the limit.
func Open(cfg Config) (*Cache, error) {
	cfg.setDefaults()
	if limit := min(cfg.LimitBytes, cfg.MemoryLimitBytes); limit < MinLimitBytes {
		return nil, fmt.Errorf("cache limit is %d bytes: must be at least %d", limit, MinLimitBytes)
	}
	if err := cfg.FS.MkdirAll(cfg.Dir); err != nil {
		return nil, fmt.Errorf("cache directory: %w", err)
	}
	lock, err := cfg.FS.Lock(path.Join(cfg.Dir, lockName))
	if err != nil {
		return nil, fmt.Errorf("cache directory %s: %w", cfg.Dir, err)
	}
	c := &Cache{
		cfg:           cfg,
		lock:          lock,
		prefetchSlots: make(chan struct{}, cfg.PrefetchLimit),
		bypassSlots:   make(chan struct{}, concurrentBypassReadsMax),
		noRoomSlots:   make(chan struct{}, downloadsWithoutRoomMax),
		writeSlots:    make(chan struct{}, concurrentWritesMax),
		disk:          diskGuard{logger: cfg.Logger.With("dir", cfg.Dir)},
		memoryPool:    disk.MemoryPool{Name: "remote.cache.memory.bytes"},
		bypassPool:    disk.MemoryPool{Name: "remote batches that the cache cannot hold"},
		pending:       make(map[Key]*pendingRange),
		history:       newHistory(cfg.LimitBytes),
	}
	c.memory.entries = make(map[Key]*entry)
	c.files.entries = make(map[Key]*entry)
	c.files.charged = cacheDirOverheadBytes
	c.ctx, c.cancel = context.WithCancel(context.Background())
	if err := c.loadFiles(); err != nil {
		c.cancel()
		return nil, errors.Join(fmt.Errorf("cache directory %s: %w", cfg.Dir, err), lock.Close())
	}
	return c, nil
}

// Close cancels the downloads, waits for them, frees the memory, and unlocks the directory. Regions that are
// still held stay readable until they are released.
func (c *Cache) Close() error {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return nil
	}
	c.closed = true
	c.mu.Unlock()
	c.cancel()
	c.jobs.Wait()
	c.mu.Lock()
	for _, e := range c.memory.entries {
		c.removeFromMemoryLocked(e)
	}
	c.mu.Unlock()
	return c.lock.Close()
}

// MemoryLimitBytes is the limit of the ranges in memory.
func (c *Cache) MemoryLimitBytes() int64 { return c.cfg.MemoryLimitBytes }

// Trim frees the memory of idle ranges, and removes files while the disk is below its
// reserve. The owner calls it every few seconds.
func (c *Cache) Trim() {
	c.freeIdleMemory()
	c.deletePostponedFiles()
	c.restoreDiskReserve()
}

// Discard drops a range that turned out bad, so that the next Acquire downloads it
// again. Regions of it that are held stay valid.
func (c *Cache) Discard(k Key) {
	c.mu.Lock()
	if e := c.memory.entries[k]; e != nil {
		c.removeFromMemoryLocked(e)
	}
	file := c.files.entries[k]
	c.mu.Unlock()
	if file != nil {
		c.discardFile(file)
	}
}

// Drop removes an object's unpinned ranges.
func (c *Cache) Drop(object cluster.SegmentID) {
	var idle []*entry
	c.mu.Lock()
	for k, e := range c.memory.entries {
		if k.Object == object && e.pins == 0 {
			c.removeFromMemoryLocked(e)
		}
	}
	for k, e := range c.files.entries {
		if k.Object == object && e.pins == 0 {
			e.remove()
			idle = append(idle, e)
		}
	}
	c.mu.Unlock()
	for _, e := range idle {
		c.deleteFile(e)
	}
}

// Objects returns each object that has a range in the cache or on its way there.
func (c *Cache) Objects() []cluster.SegmentID {
	c.mu.Lock()
	defer c.mu.Unlock()
	ids := make(map[cluster.SegmentID]struct{})
	for k := range c.memory.entries {
		ids[k.Object] = struct{}{}
	}
	for k := range c.files.entries {
		ids[k.Object] = struct{}{}
	}
	for k := range c.pending {
		ids[k.Object] = struct{}{}
	}
	return slices.Collect(maps.Keys(ids))
}

// findLocked returns the entry that serves a range, or nil.
func (c *Cache) findLocked(k Key) *entry {
	if e := c.memory.entries[k]; e != nil {
		return e
	}
	return c.files.entries[k]
}

// unpin releases a pin. Releasing the last pin makes the entry evictable, or frees its space if the entry was
// removed meanwhile.
func (c *Cache) unpin(e *entry) {
	c.mu.Lock()
	e.addPins(-1)
	gone := e.removed && e.pins == 0
	inMemory := e.inMemory()
	if inMemory && gone {
		c.freeBufferLocked(e.buffer)
	}
	if inMemory && e.pins == 0 {
		c.wakeMemoryWaitersLocked()
	}
	c.mu.Unlock()
	if gone && !inMemory {
		c.deleteFile(e)
	}
}
