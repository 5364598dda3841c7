package rangecache

// Prefetch queues downloads for the missing keys, and marks the cached keys as unread to delay their eviction. It
// returns immediately, with the number of ranges queued. A queued download may still fail or find no space. The
// caller must keep within ReadAheadRoomBytes.
func (c *Cache) Prefetch(keys []Key, src Source) (queued int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(keys) > 0 && !c.closed {
		run := c.planDownloadLocked(keys)
		if len(run) > 0 {
			c.jobs.Go(func() { c.prefetch(run, src) })
			queued += len(run)
			keys = keys[len(run):]
			continue
		}
		if e := c.findLocked(keys[0]); e != nil {
			c.noteRequestLocked(e)
			e.setUnread(true)
		}
		keys = keys[1:]
	}
	return queued
}

func (c *Cache) prefetch(run []*pendingRange, src Source) {
	select {
	case c.prefetchSlots <- struct{}{}:
		defer func() { <-c.prefetchSlots }()
	case <-run[0].download.wanted: // a reader waits, so this is no longer a prefetch
	case <-c.ctx.Done():
		c.fail(run, ErrClosed)
		return
	}
	c.downloadWithRetries(run, src)
}

// MarkUnread delays the eviction of cached ranges that a reader will need again (C9).
func (c *Cache) MarkUnread(keys []Key) { c.mark(keys, true) }

// Abandon undoes Prefetch and MarkUnread for the cached ranges of a reader that has left.
func (c *Cache) Abandon(keys []Key) { c.mark(keys, false) }

func (c *Cache) mark(keys []Key, unread bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range keys {
		if e := c.findLocked(k); e != nil {
			e.setUnread(unread)
		}
	}
	c.wakeMemoryWaitersLocked()
}

// Presence says where a range is.
type Presence int8

// The values of Presence, from best to worst.
const (
	InMemory Presence = iota
	InFile
	Loading // a download is queued or running
	Missing // a read would start a download
)

// Cached reports whether a reader would not wait for the Source.
func (p Presence) Cached() bool { return p <= InFile }

// Presence returns the worst Presence of the keys.
func (c *Cache) Presence(keys []Key) Presence {
	c.mu.Lock()
	defer c.mu.Unlock()
	worst := InMemory
	for _, k := range keys {
		worst = max(worst, c.presenceLocked(k))
	}
	return worst
}

func (c *Cache) presenceLocked(k Key) Presence {
	switch {
	case c.memory.entries[k] != nil:
		return InMemory
	case c.files.entries[k] != nil:
		return InFile
	case c.pending[k] != nil:
		return Loading
	}
	return Missing
}
