// Package connlimit bounds the connections that a listener has accepted but does not serve yet.
// At the limit the oldest one is closed, so connections that stall cannot lock others out.
// A Timer bounds how long one may take, apart from the time in which it waits for this node.
package connlimit

import (
	"container/list"
	"sync"
	"time"
)

// List holds accepted connections that are not served yet. The zero value is ready, and safe for concurrent use.
type List struct {
	mu      sync.Mutex
	entries list.List // oldest first
}

type entry struct {
	added time.Time
	abort func()
}

// Add tracks a connection that the function abort closes. It first aborts the oldest connections until fewer than limit
// remain, but returns false rather than abort a connection younger than grace. limit must be at least 1.
func (l *List) Add(limit int, grace time.Duration, abort func()) (remove func(), ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.entries.Len() >= limit {
		if time.Since(l.entries.Front().Value.(entry).added) < grace {
			return nil, false
		}
		l.entries.Remove(l.entries.Front()).(entry).abort()
	}
	added := l.entries.PushBack(entry{time.Now(), abort})
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.entries.Remove(added)
	}, true
}

// Len returns the number of connections.
func (l *List) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entries.Len()
}
