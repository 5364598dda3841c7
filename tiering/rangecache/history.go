package rangecache

import (
	"container/list"
	"time"

	"golang.org/x/time/rate"
)

const (
	// samePlaceTime is how far apart two readers of a range may be and still count as one.
	samePlaceTime = 2 * time.Second
	// historyKeysMax bounds the memory of the history, at about 150 bytes a key.
	historyKeysMax = 100_000
	// copyBytesPerSecond limits the files of repeated ranges, after a burst of the directory's size. Two
	// readers that follow each other at a distance repeat every range, and must not take the disk from the producers.
	copyBytesPerSecond = 8 << 20
)

// history decides which ranges are worth a file. It remembers the ranges that have left memory, but
// only as many as the directory holds. So a repeated replay that is too large for the directory writes nothing.
type history struct {
	limitBytes int64
	copies     *rate.Limiter

	byKey map[Key]*list.Element
	order list.List // of Key, oldest first
	bytes int64
}

func newHistory(limitBytes int64) *history {
	return &history{
		limitBytes: limitBytes,
		copies:     rate.NewLimiter(copyBytesPerSecond, int(limitBytes)),
		byKey:      make(map[Key]*list.Element),
	}
}

func (h *history) remember(k Key) {
	h.forget(k)
	h.byKey[k] = h.order.PushBack(k)
	h.bytes += diskUsageOfRange(k.Bytes)
	for h.bytes > h.limitBytes || h.order.Len() > historyKeysMax {
		h.forget(h.order.Front().Value.(Key))
	}
}

// forget reports whether the range was remembered.
func (h *history) forget(k Key) bool {
	elem := h.byKey[k]
	if elem == nil {
		return false
	}
	h.order.Remove(elem)
	delete(h.byKey, k)
	h.bytes -= diskUsageOfRange(k.Bytes)
	return true
}

// noteRequestLocked takes note that a reader asks for a cached range. A range in memory gets a file if
// its last reader finished with it a while ago.
func (c *Cache) noteRequestLocked(e *entry) {
	finished := e.inMemory() && e.served && !e.unread && e.pins == 0
	if finished && time.Since(e.idleSince) >= samePlaceTime {
		c.copyToFileLocked(e)
	}
}

// copyToFileLocked writes a range from memory to a file in the background, unless the disk is
// behind or has had its share. No reader waits for the write.
func (c *Cache) copyToFileLocked(e *entry) {
	if c.closed || e.copying || c.files.entries[e.key] != nil {
		return
	}
	if c.memory.copyingBytes > c.cfg.MemoryLimitBytes/2 {
		return
	}
	if !c.history.copies.AllowN(time.Now(), int(diskUsageOfRange(e.key.Bytes))) {
		return
	}
	e.copying = true
	e.addPins(1)
	c.memory.copyingBytes += e.size
	c.jobs.Go(func() { c.copyToFile(e) })
}

// copyToFile writes a pinned range, and gives the pin back.
func (c *Cache) copyToFile(e *entry) {
	defer c.unpin(e)
	file, err := c.writeFile(e.key, e.buffer[:e.key.Bytes])
	c.mu.Lock()
	e.copying = false
	c.memory.copyingBytes -= e.size
	discarded := e.removed
	if err == nil && !discarded {
		c.files.add(file)
	}
	c.mu.Unlock()
	if err == nil && discarded {
		c.deleteFile(file)
	}
}
