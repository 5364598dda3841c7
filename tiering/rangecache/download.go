package rangecache

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"

	"strandline/internal/backoff"
	"strandline/internal/chans"
)

// downloadsWithoutRoomMax bounds the concurrent downloads while both the memory and the disk are full.
const downloadsWithoutRoomMax = 4

// download brings adjacent ranges in with one request. Cache.mu guards isStalled.
type download struct {
	// wanted is signalled when a reader needs one of the ranges, so that a queued prefetch starts at once.
	wanted chan struct{}
	// stalled is closed when the download starts to wait for readers to release memory (C7).
	stalled   chan struct{}
	isStalled bool
}

func newDownload() *download {
	return &download{wanted: make(chan struct{}, 1), stalled: make(chan struct{})}
}

func (d *download) markStalledLocked() {
	if !d.isStalled {
		d.isStalled = true
		close(d.stalled)
	}
}

// pendingRange is a range on its way into the cache. Cache.mu guards its fields until done is closed.
type pendingRange struct {
	key      Key
	download *download
	// waiters counts the readers that wait. Each gets a pin of entry, so the range cannot be evicted before they wake.
	waiters int
	// Either entry or err is set before done is closed.
	entry *entry
	err   error
	done  chan struct{}
}

func (c *Cache) addPendingLocked(k Key, d *download) *pendingRange {
	p := &pendingRange{key: k, download: d, done: make(chan struct{})}
	c.pending[k] = p
	return p
}

// planDownloadLocked marks the leading keys as pending, as far as they are adjacent, missing and not too large.
func (c *Cache) planDownloadLocked(keys []Key) []*pendingRange {
	var run []*pendingRange
	d := newDownload()
	for i, k := range keys {
		if i > 0 && (k.Object != keys[0].Object || k.Position != keys[i-1].End()) {
			break
		}
		if c.presenceLocked(k) != Missing || memoryUsageOfRange(k.Bytes) > c.cfg.MemoryLimitBytes {
			break
		}
		run = append(run, c.addPendingLocked(k, d))
	}
	return run
}

// downloadWithRetries downloads adjacent ranges. After a failure it resumes at the first incomplete range.
func (c *Cache) downloadWithRetries(run []*pendingRange, src Source) {
	ctx, cancel := context.WithTimeout(c.ctx, c.cfg.FillTimeout)
	defer cancel()
	if err := src.Prepare(ctx, run[len(run)-1].key.End()); err != nil {
		c.counts.fillErrors.Add(1)
		c.fail(run, err)
		return
	}
	if c.hasNoRoom(run[0]) {
		// Most of these ranges would be dropped unread, and asked for again at once. So only a few
		// are requested at a time, and only those that a reader still waits for.
		select {
		case c.noRoomSlots <- struct{}{}:
			defer func() { <-c.noRoomSlots }()
		case <-ctx.Done():
			c.fail(run, context.Cause(ctx))
			return
		}
		if !c.hasWaiters(run) {
			c.fail(run, errNoSpace)
			return
		}
	}
	for failures := 0; ; {
		n, err := c.downloadOnce(ctx, run, src)
		if err == nil {
			return
		}
		run = run[n:]
		if n > 0 {
			failures = 0
		}
		failures++
		if failures < c.cfg.FillAttempts && !errors.Is(err, errNoSpace) && src.Retriable(err) {
			pause := backoff.Pause(failures-1, c.cfg.RetryBackoff, 2*c.cfg.FillTimeout)
			if chans.Sleep(ctx, pause/2+rand.N(pause)) {
				continue
			}
		}
		if !errors.Is(err, errNoSpace) {
			c.counts.fillErrors.Add(1)
		}
		c.fail(run, err)
		return
	}
}

// hasNoRoom reports whether a range would probably fit neither in memory nor on the disk.
func (c *Cache) hasNoRoom(p *pendingRange) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.memory.overflowRefused && !c.mayStayInMemoryLocked(memoryUsageOfRange(p.key.Bytes))
}

func (c *Cache) hasWaiters(run []*pendingRange) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(run, func(p *pendingRange) bool { return p.waiters > 0 })
}

// downloadOnce reads ranges with one call to the source and returns how many it completed.
func (c *Cache) downloadOnce(ctx context.Context, run []*pendingRange, src Source) (n int, err error) {
	// The source is opened before any memory is taken (C11), because Open may wait for its turn at the store.
	start, end := run[0].key.Position, run[len(run)-1].key.End()
	body, err := src.Open(ctx, start, end-start)
	if err != nil {
		return 0, err
	}
	defer func() { _ = body.Close() }()
	for i, p := range run {
		buffer, err := c.takeBuffer(ctx, p)
		if err != nil {
			return i, err
		}
		if err := readChunk(body, buffer[:p.key.Bytes], p.key.Position, src); err != nil {
			c.mu.Lock()
			c.returnBufferLocked(buffer)
			c.mu.Unlock()
			return i, err
		}
		c.place(p, buffer)
	}
	return len(run), nil
}

func readChunk(body io.Reader, data []byte, position int64, src Source) error {
	if _, err := io.ReadFull(body, data); err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return err
	}
	return src.Check(position, data)
}

// place keeps a downloaded range in memory. If memory is full of ranges that readers need, the range
// overflows to a file. If the disk does not take it either, it stays in memory at the cost of later downloads.
func (c *Cache) place(p *pendingRange, buffer []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.mayStayInMemoryLocked(int64(len(buffer))) {
		c.mu.Unlock()
		file, err := c.writeFile(p.key, buffer[:p.key.Bytes])
		c.mu.Lock()
		c.memory.overflowRefused = err != nil
		if err == nil {
			c.counts.overflows.Add(1)
			c.returnBufferLocked(buffer)
			file.unread = true
			c.files.add(file)
			c.completeLocked(p, file)
			return
		}
		if c.memory.pinnedBytes > c.cfg.MemoryLimitBytes-c.ReadAheadLimitBytes() {
			c.memoryPool.NoteShortage() // unsent responses hold more than their share
		}
	}
	e := c.keepInMemoryLocked(p.key, buffer)
	c.completeLocked(p, e)
	if c.history.forget(p.key) {
		c.copyToFileLocked(e)
	}
}

// completeLocked hands an entry to the readers that wait for it.
func (c *Cache) completeLocked(p *pendingRange, e *entry) {
	delete(c.pending, p.key)
	e.addPins(p.waiters)
	p.entry = e
	close(p.done)
}

// fail ends the wait for ranges with an error.
func (c *Cache) fail(run []*pendingRange, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range run {
		delete(c.pending, p.key)
		p.err = err
		close(p.done)
	}
}
