package bundlestore

import (
	"container/list"
	"time"

	"strandline/broker/bucket/bundle"
)

const (
	// cacheTTL is how long a bundle's byte range stays cached. A leader keeps its references as long.
	keepFor = 30 * time.Second
	// entryOverheadBytes is charged for an entry besides its bytes.
	entryBytes = 512
)

// cacheEntry is a bundle's byte range, cached or being downloaded. This broker's own
// bundles are held whole, under a span without a position and a length.
type entry struct {
	span    bundle.Span
	added   time.Time
	charged int
	place   *list.Element // nil once the entry is removed

	done  chan struct{} // closed once bytes and err are set
	bytes []byte
	err   error
}

func (e *entry) finish(bytes []byte, err error) {
	e.bytes, e.err = bytes, err
	close(e.done)
}

func (e *entry) finished() bool {
	select {
	case <-e.done:
		return true
	default:
		return false
	}
}

// cache holds entries within a limit (U3). Store.mu guards it.
type cache struct {
	limit, used int
	entries     map[bundle.Span]*entry
	order       list.List   // oldest first
	timer       *time.Timer // the expiry timer; nil while it is not running
}

// add evicts the oldest finished entries to make room. It returns nil, and evicts nothing, if
// that cannot give enough.
func (c *cache) add(span bundle.Span, bytes int, now time.Time) *entry {
	var evict []*entry
	over := c.used + bytes + entryBytes - c.limit
	for at := c.order.Front(); at != nil && over > 0; at = at.Next() {
		if e := at.Value.(*entry); e.finished() {
			evict, over = append(evict, e), over-e.charged
		}
	}
	if over > 0 {
		return nil
	}
	for _, e := range evict {
		c.remove(e)
	}
	e := &entry{span: span, added: now, done: make(chan struct{})}
	c.entries[span], e.place = e, c.order.PushBack(e)
	c.resize(e, bytes)
	return e
}

func (c *cache) resize(e *entry, bytes int) {
	if e.place != nil {
		c.used += bytes + entryBytes - e.charged
		e.charged = bytes + entryBytes
	}
}

func (c *cache) remove(e *entry) {
	if e.place != nil {
		c.order.Remove(e.place)
		delete(c.entries, e.span)
		c.used, e.place = c.used-e.charged, nil
	}
}

// expire removes the entries older than cacheTTL, and returns the time until the next entry expires.
func (c *cache) expire(now time.Time) (wait time.Duration, left bool) {
	for c.order.Len() > 0 {
		e := c.order.Front().Value.(*entry)
		if wait = keepFor - now.Sub(e.added); wait > 0 {
			return wait, true
		}
		c.remove(e)
	}
	return 0, false
}
