package lifecycle

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"strandline/broker/wire"
	"strandline/internal/chans"
)

// WriteGate counts client requests, and can hold writes back. Its zero value is open.
type WriteGate struct {
	requests atomic.Uint64
	writing  atomic.Int64
	paused   atomic.Pointer[writePause]
}

type writePause struct {
	resumed chan struct{} // closed when the pause ends
	left    chan struct{} // cap 1; the last write in progress has ended
}

// Enter counts a request, and blocks a write while writes are paused. If it returns true, the caller must call Leave.
func (w *WriteGate) Enter(q *wire.Request) (write bool) {
	w.requests.Add(1)
	if q.Key != wire.KeyProduce && q.Key != wire.KeyOffsetCommit {
		return false
	}
	w.writing.Add(1)
	if p := w.paused.Load(); p != nil {
		w.Leave()
		<-p.resumed
		return false
	}
	return true
}

// Leave ends a write that Enter admitted.
func (w *WriteGate) Leave() {
	if w.writing.Add(-1) > 0 {
		return
	}
	if p := w.paused.Load(); p != nil {
		chans.Signal(p.left)
	}
}

// pause holds new writes back until resume is called, for writePauseMax at most.
func (w *WriteGate) pause() (resume func()) {
	p := &writePause{resumed: make(chan struct{}), left: make(chan struct{}, 1)}
	w.paused.Store(p)
	resume = sync.OnceFunc(func() { close(p.resumed) })
	time.AfterFunc(writePauseMax, resume)
	return resume
}

// awaitWrites returns once the writes that began before the pause have ended.
func (w *WriteGate) awaitWrites(ctx context.Context) {
	for w.writing.Load() > 0 && ctx.Err() == nil {
		select {
		case <-w.paused.Load().left:
		case <-ctx.Done():
		}
	}
}

// awaitClientsIdle returns once clients have stopped sending.
func (w *WriteGate) awaitClientsIdle(ctx context.Context) {
	for range clientDrainTimeout / clientIdleThreshold {
		before := w.requests.Load()
		chans.Sleep(ctx, clientIdleThreshold)
		if w.requests.Load() == before {
			return
		}
	}
}

// IsLeaderLookup reports whether a request looks up leaders. Such a request is delayed during a failover, because an
// immediate response would send the client back to the dead broker.
func IsLeaderLookup(q *wire.Request) bool {
	return q.Key == wire.KeyMetadata || q.Key == wire.KeyFindCoordinator
}
