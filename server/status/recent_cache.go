package status

import "sync"

// recentCacheEntries is how many of its latest keys a recentCache is sure to have. It holds at most twice as many.
const recentCacheEntries = 1 << 14

// recentCache remembers the values that were put last. Its zero value is empty, and safe for concurrent use.
type recentCache[K comparable, V any] struct {
	mu           sync.Mutex
	newer, older map[K]V
}

func (c *recentCache[K, V]) get(key K) (V, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	value, ok := c.newer[key]
	if !ok {
		value, ok = c.older[key]
	}
	return value, ok
}

func (c *recentCache[K, V]) put(key K, value V) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.newer == nil || len(c.newer) >= recentCacheEntries {
		c.older = c.newer
		c.newer = map[K]V{}
	}
	c.newer[key] = value
}
