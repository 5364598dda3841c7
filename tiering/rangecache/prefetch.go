package rangecache

import "time"

// Prefetch queues fills for the missing keys, and marks the cached keys as unread. It
// returns at once, with the number of ranges that it queued. A queued fill may still
// fail or find no room. The caller bounds how much it asks for.
func (c *Cache) Prefetch(keys []Key, src Source) (queued int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := 0; i < len(keys) && !c.closed; {
		if e := c.entries[keys[i]]; e != nil {
			c.markUnreadLocked(e)
			i++
			continue
		}
		run := c.newAdjacentEntriesLocked(keys[i:])
		wanted := make(chan struct{}, 1)
		for _, e := range run {
			e.wanted = wanted
		}
		i, queued = i+len(run), queued+len(run)
		c.fills.Go(func() {
			select {
			case c.prefetchSlots <- struct{}{}:
				defer func() { <-c.prefetchSlots }()
			case <-wanted: // a reader waits, so this is no longer a prefetch
			case <-c.ctx.Done():
				c.failFill(run, ErrClosed, 0)
				return
			}
			c.fill(run, src, priorityPrefetch)
		})
	}
	return queued
}

// MarkUnread marks cached ranges as unread, because a reader will come back for them (C9).
func (c *Cache) MarkUnread(keys []Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range keys {
		if e := c.entries[k]; e != nil {
			c.markUnreadLocked(e)
		}
	}
}

func (c *Cache) markUnreadLocked(e *entry) {
	if e.state == filling {
		return
	}
	c.setUnreadLocked(e, true)
	if e.elem != nil {
		c.removeEvictableLocked(e)
		c.addEvictableLocked(e)
	}
}

// unreadProtectionTime is how long an unread range is protected. Its reader has probably left by then.
const unreadProtectionTime = 2 * time.Minute

// Presence says whether a range is cached, being downloaded or missing.
type Presence int8

// The values of Presence, from best to worst.
const (
	Cached  Presence = iota // the reader would not wait for the Source
	Loading                 // a fill is queued or running
	Missing                 // the reader would start a fill
)

// Presence returns the worst presence among the keys.
func (c *Cache) Presence(keys []Key) Presence {
	c.mu.Lock()
	defer c.mu.Unlock()
	worst := Cached
	for _, k := range keys {
		switch e := c.entries[k]; {
		case e == nil:
			return Missing
		case e.state == filling:
			worst = Loading
		}
	}
	return worst
}
