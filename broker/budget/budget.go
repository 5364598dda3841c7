package budget

import (
	"container/list"
	"sync"
)

// Class groups the requests that may hold their memory for the same reason.
type Class uint8

// The classes of requests.
const (
	// Ordinary requests hold memory only while they are received and handled.
	Ordinary Class = iota
	// Huge is like Ordinary, for requests above the clients' default size.
	Huge
	// Bucket requests may wait for the buffer of bucket topics.
	Bucket
	// FullDisk requests wait for disk space.
	FullDisk
	classCount
)

// ordinaryBytesMax is twice the largest request that most clients send by default.
const ordinaryBytesMax = 2 << 20

// BySize returns the class of a request that waits for nothing in particular.
func BySize(bytes int) Class {
	if bytes > ordinaryBytesMax {
		return Huge
	}
	return Ordinary
}

// Budget is safe for concurrent use.
type Budget struct {
	limit int64

	mu      sync.Mutex
	counted int64 // towards limit: the bytes of each class, up to its share
	classes [classCount]classState
}

type classState struct {
	share      int64
	used       int64
	waiters    list.List // of *Lease, the oldest first
	newestNext bool
}

// Lease is the bytes that one owner holds or waits for. The zero value is empty. Its Budget guards the fields.
type Lease struct {
	class   Class
	bytes   int64
	waiting *list.Element
	granted chan struct{}
}

// New returns a budget of limit bytes. The part forSlowSenders, which must be less, adds nothing to the shares of Bucket
// and FullDisk.
func New(limit, forSlowSenders int64) *Budget {
	shareOf := func(bytes int64) int64 { return max(bytes/5*2, 1) }
	return &Budget{limit: limit, classes: [classCount]classState{
		Ordinary: {share: shareOf(limit)},
		Huge:     {share: shareOf(limit)},
		Bucket:   {share: shareOf(limit - forSlowSenders)},
		FullDisk: {share: shareOf(limit - forSlowSenders)},
	}}
}

// TakeIfPlenty fills an empty lease if half of the class's share stays free. It never waits.
func (b *Budget) TakeIfPlenty(l *Lease, class Class, bytes int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	c, n := &b.classes[class], int64(bytes)
	if c.waiters.Len() > 0 || c.used+n > c.share/2 || b.counted+n > b.limit {
		return false
	}
	*l = Lease{class: class, bytes: n}
	b.addLocked(class, n)
	return true
}

// Ask releases a lease, and queues it for other bytes. The channel is closed once the lease holds them.
func (b *Budget) Ask(l *Lease, class Class, bytes int) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.emptyLocked(l)
	*l = Lease{class: class, bytes: min(int64(bytes), b.classes[class].share), granted: make(chan struct{})}
	l.waiting = b.classes[class].waiters.PushBack(l)
	b.grantLocked()
	return l.granted
}

// Set makes a lease count bytes that are in memory already, even if they do not fit.
func (b *Budget) Set(l *Lease, class Class, bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.emptyLocked(l)
	*l = Lease{class: class, bytes: min(int64(bytes), b.classes[class].share)}
	b.addLocked(class, l.bytes)
	b.grantLocked()
}

// Release empties a lease, whether it holds bytes, waits for them, or is empty.
func (b *Budget) Release(l *Lease) { b.Set(l, Ordinary, 0) }

// Used returns the bytes of all granted leases.
func (b *Budget) Used() (bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range b.classes {
		bytes += b.classes[i].used
	}
	return bytes
}

// Exhausted reports whether a class has used its share, or has waiters.
func (b *Budget) Exhausted(class Class) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.classes[class].used >= b.classes[class].share || b.classes[class].waiters.Len() > 0
}

// Overdrawn reports whether Set has taken a class to twice its share.
func (b *Budget) Overdrawn(class Class) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.classes[class].used >= 2*b.classes[class].share
}

// Delays reports whether a waiter needs bytes that the leases of a class hold.
func (b *Budget) Delays(class Class) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range b.classes {
		c := &b.classes[i]
		// A waiter that fits into its own share waits for the whole budget.
		if l := c.next(); l != nil && (l.class == class || c.used+l.bytes <= c.share) {
			return true
		}
	}
	return false
}

func (b *Budget) addLocked(class Class, bytes int64) {
	c := &b.classes[class]
	b.counted += min(c.used+bytes, c.share) - min(c.used, c.share)
	c.used += bytes
}

func (b *Budget) emptyLocked(l *Lease) {
	if l.waiting != nil {
		b.classes[l.class].waiters.Remove(l.waiting)
	} else {
		b.addLocked(l.class, -l.bytes)
	}
}

func (b *Budget) grantLocked() {
	for l := b.nextToGrantLocked(); l != nil; l = b.nextToGrantLocked() {
		c := &b.classes[l.class]
		c.waiters.Remove(l.waiting)
		c.newestNext = !c.newestNext && c.waiters.Len() > 0
		b.addLocked(l.class, l.bytes)
		l.waiting = nil
		close(l.granted)
	}
}

// nextToGrantLocked returns a waiter that fits, from the class that holds the least.
func (b *Budget) nextToGrantLocked() (best *Lease) {
	for i := range b.classes {
		c := &b.classes[i]
		l := c.next()
		if l == nil || c.used+l.bytes > c.share || b.counted+l.bytes > b.limit {
			continue
		}
		if best == nil || c.used < b.classes[best.class].used {
			best = l
		}
	}
	return best
}

// next returns the waiter whose turn it is, or nil.
func (c *classState) next() *Lease {
	switch {
	case c.waiters.Len() == 0:
		return nil
	case c.newestNext:
		return c.waiters.Back().Value.(*Lease)
	}
	return c.waiters.Front().Value.(*Lease)
}
