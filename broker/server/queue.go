package server

import (
	"context"
	"sync"
	"time"

	"strandline/broker/api"
	"strandline/broker/wire"
	"strandline/internal/chans"
)

// queuedResponse is one response that is not written yet: encoded, or deferred.
type queuedResponse struct {
	key      int16
	bytes    int
	started  time.Time
	out      *wire.Out
	deferred api.DeferredResponse
}

func isFetch(key int16) bool { return key == wire.KeyFetch || key == wire.KeyShareFetch }

func (q queuedResponse) drop() {
	if q.deferred != nil {
		q.deferred.Abandon()
	}
	if q.out != nil {
		q.out.Free()
	}
}

// responseQueue holds a connection's responses in order. The reading goroutine adds entries
// and the writing goroutine removes each one after writing it.
type responseQueue struct {
	maxCount, maxBytes int
	limitHit           func(string)

	mu      sync.Mutex
	entries []queuedResponse
	bytes   int
	fetches int
	running bool // the writing goroutine exists
	busy    bool // the writing goroutine is completing the first entry
	closed  bool

	added   chan struct{} // wakes the writing goroutine
	removed chan struct{} // wakes the reading goroutine
}

func (q *responseQueue) init(maxCount, maxBytes int, limitHit func(string)) {
	q.maxCount = maxCount
	q.maxBytes = maxBytes
	q.limitHit = limitHit
	q.added, q.removed = make(chan struct{}, 1), make(chan struct{}, 1)
}

// add appends an entry and reports whether the caller must start the writing
// goroutine.
func (q *responseQueue) add(e queuedResponse) (startWriter bool) {
	q.mu.Lock()
	q.entries = append(q.entries, e)
	q.bytes += e.bytes
	if isFetch(e.key) {
		q.fetches++
	}
	startWriter = !q.running
	q.running = true
	q.mu.Unlock()
	chans.Signal(q.added)
	return startWriter
}

// head waits for an entry and returns it; it stays queued until removeHead. It returns
// false when ctx ends.
func (q *responseQueue) head(ctx context.Context) (queuedResponse, bool) {
	for {
		q.mu.Lock()
		if q.closed || ctx.Err() != nil {
			q.mu.Unlock()
			return queuedResponse{}, false
		}
		if len(q.entries) > 0 {
			e := q.entries[0]
			q.busy = true
			q.mu.Unlock()
			return e, true
		}
		q.mu.Unlock()
		select {
		case <-q.added:
		case <-ctx.Done():
		}
	}
}

// nextReady removes the head and returns the next response, but only if that response can be completed without waiting.
// The queue never becomes empty here, so the reading goroutine cannot start writing to the socket (S3).
func (q *responseQueue) nextReady() (queuedResponse, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.entries) < 2 {
		return queuedResponse{}, false
	}
	if next, ok := q.entries[1].deferred.(api.PollableResponse); !ok || !next.Ready() {
		return queuedResponse{}, false
	}
	q.removeHeadLocked()
	return q.entries[0], true
}

func (q *responseQueue) removeHeadLocked() {
	e := q.entries[0]
	n := copy(q.entries, q.entries[1:])
	q.entries[n] = queuedResponse{}
	q.entries = q.entries[:n]
	q.bytes -= e.bytes
	if isFetch(e.key) {
		q.fetches--
	}
}

func (q *responseQueue) removeHead() {
	q.mu.Lock()
	q.removeHeadLocked()
	q.busy = false
	closed := q.closed
	q.mu.Unlock()
	if closed {
		q.close()
	}
	chans.Signal(q.removed)
}

// close abandons the queued responses. If the writing goroutine is completing the
// head, it releases that entry itself.
func (q *responseQueue) close() {
	q.mu.Lock()
	q.closed = true
	var rest []queuedResponse
	if !q.busy {
		rest, q.entries = q.entries, nil
	}
	q.mu.Unlock()
	for _, e := range rest {
		e.drop()
	}
}

func (q *responseQueue) empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.entries) == 0
}

func (q *responseQueue) hasFetch() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.fetches > 0
}

// wait blocks until mayStart returns true. It records each limit that caused a wait in the metrics.
func (q *responseQueue) wait(ctx context.Context, mayStart func(*responseQueue) (limit string, ok bool)) error {
	hit := ""
	for {
		q.mu.Lock()
		limit, ok := mayStart(q)
		q.mu.Unlock()
		if ok {
			return nil
		}
		if limit != "" && limit != hit {
			q.limitHit(limit)
			hit = limit
		}
		select {
		case <-q.removed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (q *responseQueue) mayStartProduce() (string, bool) {
	switch {
	case len(q.entries) >= q.maxCount:
		return LimitInFlight, false
	case q.bytes >= q.maxBytes:
		return LimitInFlightBytes, false
	}
	return "", true
}

func (q *responseQueue) mayStartFetch() (string, bool) {
	if q.fetches > 0 {
		return "", false
	}
	return q.mayStartProduce()
}

func (q *responseQueue) mayStartExclusive() (string, bool) { return "", len(q.entries) == 0 }
