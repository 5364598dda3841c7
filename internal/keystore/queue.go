package keystore

import (
	"container/list"
	"context"
	"runtime"
	"sync"
	"time"

	"strandline/internal/chans"
)

// priority orders the handshakes that wait for a processor. The lowest value goes first.
type priority int

const (
	begun   priority = iota // has computed before
	fresh                   // has yet to compute
	overdue                 // has waited for overdueAfter without computing
	priorities
)

// overdueAfter is half of the time for which clients usually wait. In strict order of arrival, a lasting overload would
// serve only clients that are about to give up.
const overdueAfter = 5 * time.Second

// computingMax returns how many handshakes of a listener may compute at once. It leaves one processor free, because Go
// polls the network promptly only on an idle one.
func computingMax() int { return max(1, min(runtime.GOMAXPROCS(0), runtime.NumCPU())-1) }

// computeQueue hands out the places in which a listener's handshakes compute (K5). It is safe for concurrent use.
type computeQueue struct {
	mu      sync.Mutex
	free    int                   // 0 while any handshake waits
	waiting [priorities]list.List // of chan struct{}, which is closed to grant a place
}

// tryAcquire takes a place if one is free.
func (q *computeQueue) tryAcquire() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.free == 0 {
		return false
	}
	q.free--
	return true
}

// acquire waits for a place until ctx ends, and reports whether it has taken one.
func (q *computeQueue) acquire(ctx context.Context, p priority) bool {
	granted := make(chan struct{})
	q.mu.Lock()
	entry := q.waiting[p].PushBack(granted)
	q.grantLocked()
	q.mu.Unlock()
	select {
	case <-granted:
		return true
	case <-ctx.Done():
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting[p].Remove(entry)
	return chans.Closed(granted)
}

// release gives a place back.
func (q *computeQueue) release() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.free++
	q.grantLocked()
}

func (q *computeQueue) grantLocked() {
	for p := range priorities {
		if next := q.waiting[p].Front(); next != nil && q.free > 0 {
			q.free--
			q.waiting[p].Remove(next)
			close(next.Value.(chan struct{}))
		}
	}
}
