package rangecache

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"

	"strandline/internal/backoff"
	"strandline/internal/chans"
	"strandline/internal/disk"
)

func storageError(err error) error { return fmt.Errorf("%w: %w", ErrStorage, err) }

// fill downloads adjacent ranges into the cache. The first range gets space with
// priority u, and the others only if there is room at once.
func (c *Cache) fill(run []*entry, src Source, u fillPriority) {
	ctx, cancel := context.WithTimeout(c.ctx, c.cfg.FillTimeout)
	defer cancel()
	stalled := false
	stall := func() {
		if !stalled {
			stalled = true
			for _, e := range run {
				close(e.stalled)
			}
		}
	}
	reserved := 0
	for _, e := range run {
		err := c.reserve(ctx, e, u, stall)
		if err != nil {
			c.failDownload(run[reserved:], err, 0)
			break
		}
		reserved++
		u = min(u, priorityOptional)
	}
	c.downloadRangesWithRetry(ctx, run[:reserved], src)
}

// downloadRangesWithRetry downloads adjacent ranges whose space is reserved. After a failure it
// resumes at the first incomplete range.
func (c *Cache) downloadRangesWithRetry(ctx context.Context, run []*entry, src Source) {
	for failures := 0; len(run) > 0; {
		n, err := c.downloadRangesOnce(ctx, run, src)
		run = run[n:]
		if err == nil {
			continue
		}
		if n > 0 {
			failures = 0
		}
		failures++
		if failures >= c.cfg.FillAttempts || errors.Is(err, ErrStorage) || !src.Retriable(err) {
			c.failDownload(run, err, len(run))
			return
		}
		pause := backoff.Pause(failures-1, c.cfg.RetryBackoff, 2*c.cfg.FillTimeout)
		if !chans.Sleep(ctx, pause/2+rand.N(pause)) {
			c.failDownload(run, err, len(run))
			return
		}
	}
}

// downloadRangesOnce reads ranges with one call to the source and returns how many it
// completed.
func (c *Cache) downloadRangesOnce(ctx context.Context, run []*entry, src Source) (n int, err error) {
	body, err := src.Open(ctx, run[0].key.Position, run[len(run)-1].key.End()-run[0].key.Position)
	if err != nil {
		return 0, err
	}
	defer func() { _ = body.Close() }()
	buf := c.buffer(run[0].key.Bytes)
	defer func() { c.buffers.Put(&buf) }()
	for _, e := range run {
		if int64(cap(buf)) < e.key.Bytes {
			buf = make([]byte, e.key.Bytes)
		}
		data := buf[:e.key.Bytes]
		if err := readChunk(body, data, e.key.Position, src); err != nil {
			return n, err
		}
		err := c.write(e, data)
		if disk.IsNoSpace(err) && c.evictOnFullDisk(e) {
			err = c.write(e, data)
		}
		if err != nil {
			return n, storageError(err)
		}
		c.markEntryReady(e)
		n++
	}
	return n, nil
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

func (c *Cache) buffer(bytes int64) []byte {
	if b, ok := c.buffers.Get().(*[]byte); ok && int64(cap(*b)) >= bytes {
		return *b
	}
	return make([]byte, bytes)
}

// write creates an entry's cache file. On failure it removes the partial file.
func (c *Cache) write(e *entry, data []byte) error {
	name := c.filePath(e)
	f, err := c.cfg.FS.Create(name)
	if errors.Is(err, os.ErrNotExist) { // the directory was removed
		if err = c.cfg.FS.MkdirAll(c.cfg.Dir); err == nil {
			f, err = c.cfg.FS.Create(name)
		}
	}
	if err != nil {
		return err
	}
	trailer := encodeTrailer(e.key, crc32.Checksum(data, castagnoli))
	_, err = f.WriteV([][]byte{data, trailer}, 0)
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, c.cfg.FS.Remove(name))
	}
	return nil
}

// verify checks the checksum of a range that was cached before a restart.
func (c *Cache) verify(e *entry) {
	err := verifyFile(c.cfg.FS, c.filePath(e), e.key)
	if err == nil {
		c.markEntryReady(e)
		return
	}
	c.cfg.Logger.Warn("a cached range is damaged and is fetched again", "file", c.filePath(e), "error", err)
	c.mu.Lock()
	delete(c.entries, e.key)
	e.state, e.err = failed, errCachedFileDamaged
	c.mu.Unlock()
	c.removeFile(e)
	close(e.done)
}

func (c *Cache) markEntryReady(e *entry) {
	c.counts.filled.Add(e.key.Bytes)
	c.mu.Lock()
	e.state = ready
	c.markWrittenLocked(e)
	c.filledBytes += e.key.Bytes
	e.filledAt = c.filledBytes
	if e.pins == 0 {
		c.addEvictableLocked(e)
	}
	c.mu.Unlock()
	close(e.done)
}

// failDownload ends the download of the entries in run with err. It releases the cache space of run[:reserved].
func (c *Cache) failDownload(run []*entry, err error, reserved int) {
	if !errors.Is(err, errNoSpace) && !errors.Is(err, errDiskReserveReached) {
		c.counts.fillErrors.Add(1)
	}
	c.mu.Lock()
	for i, e := range run {
		delete(c.entries, e.key)
		c.setUnreadLocked(e, false)
		c.markWrittenLocked(e)
		e.state, e.err = failed, err
		if i < reserved {
			c.charged -= diskUsageOfRange(e.key.Bytes)
		}
	}
	c.wakeSpaceWaitersLocked()
	c.mu.Unlock()
	for _, e := range run {
		close(e.done)
	}
}

// concurrentBypassReadsMax bounds the concurrent reads that bypass the cache, and so their memory.
const concurrentBypassReadsMax = 2

// Bypass reads and checks adjacent ranges of one object in memory, and returns a
// Region for each key. It serves ranges that are too large for the cache, or a cache
// whose disk has failed. It waits while the Regions of concurrentBypassReadsMax calls are in use.
func (c *Cache) Bypass(ctx context.Context, keys []Key, src Source) ([]disk.Region, error) {
	select {
	case c.bypassSlots <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c.counts.bypasses.Add(1)
	regions, err := c.readUncached(ctx, keys, src)
	if err != nil {
		<-c.bypassSlots
	}
	return regions, err
}

func (c *Cache) readUncached(ctx context.Context, keys []Key, src Source) ([]disk.Region, error) {
	body, err := src.Open(ctx, keys[0].Position, keys[len(keys)-1].End()-keys[0].Position)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()
	data := make([][]byte, len(keys))
	for i, k := range keys {
		data[i] = make([]byte, k.Bytes)
		if err := readChunk(body, data[i], k.Position, src); err != nil {
			return nil, err
		}
	}
	regions := make([]disk.Region, len(keys))
	used := newCountdown(len(keys), func() { <-c.bypassSlots })
	for i, d := range data {
		regions[i] = disk.Region{
			Handle:   disk.NewHandle(disk.MemoryFile(keys[i].String(), d), func(error) { used.done() }),
			Bytes:    int64(len(d)),
			Resident: true,
		}
	}
	return regions, nil
}
