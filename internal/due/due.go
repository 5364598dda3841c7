// Package due tells a periodic task which partitions need it, so that idle partitions
// cost nothing.
//
// Each task has a Queue. A partition is in it once it has changed, or once the time has
// come that the task returned from its last check. So a check must return every time at which its
// outcome may differ although the partition has not changed. A check that has failed, or
// waits for something that reports no change, returns the current time, or Poll if thousands
// of partitions may wait like that.
//
// Goroutines: none.
package due

import (
	"container/heap"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
)

// ChangeFeed passes each change of a partition on to all queues. The zero value is ready.
// Report a change after it has become visible.
type ChangeFeed struct {
	mu      sync.Mutex // log appends take this lock, so it is held only briefly
	changes []change

	spreading sync.Mutex // taken before mu
	queues    []*Queue   // written with both mu and spreading held
}

type change struct {
	tp     cluster.TopicPartition
	listed *atomic.Bool // may be nil
}

// Touch reports that a partition has changed. It does not block.
func (f *ChangeFeed) Touch(tp cluster.TopicPartition) { f.addChange(change{tp: tp}) }

// TouchFunc returns a function that calls Touch for tp. Between two calls of Queue.Visit, only its first call does any
// work; the others cost one atomic load.
func (f *ChangeFeed) TouchFunc(tp cluster.TopicPartition) func() {
	listed := new(atomic.Bool)
	return func() {
		if !listed.Load() && !listed.Swap(true) {
			f.addChange(change{tp, listed})
		}
	}
}

func (f *ChangeFeed) addChange(c change) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.changes = append(f.changes, c); len(f.changes) == 1 {
		for _, q := range f.queues {
			q.signal()
		}
	}
}

// NewQueue returns an empty queue that receives all later changes. Call its Visit regularly, or deleted partitions pile
// up in it.
func (f *ChangeFeed) NewQueue() *Queue {
	q := &Queue{feed: f, changed: make(chan struct{}, 1), timerOf: map[cluster.TopicPartition]*timer{}}
	f.spreading.Lock()
	defer f.spreading.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.queues = append(f.queues, q)
	return q
}

// Close ends the queue's share of the changes, so that it needs no more visits.
func (q *Queue) Close() {
	f := q.feed
	f.spreading.Lock()
	defer f.spreading.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.queues = slices.DeleteFunc(f.queues, func(other *Queue) bool { return other == q })
}

func (f *ChangeFeed) distributeChanges() {
	f.spreading.Lock()
	defer f.spreading.Unlock()
	f.mu.Lock()
	changes := f.changes
	f.changes = nil
	f.mu.Unlock()
	for _, c := range changes {
		if c.listed != nil {
			c.listed.Store(false)
		}
		for _, q := range f.queues {
			q.Add(c.tp)
		}
	}
}

// Work on N partitions takes a time that grows with N, so polling all of them in each round would cost
// N². Beyond promptPollsMax polled partitions, each one therefore delays further polls by pollSpacing.
const (
	promptPollsMax = 1000
	pollSpacing    = 500 * time.Microsecond
)

// Queue holds the partitions that one task has to look at, now or later.
type Queue struct {
	feed    *ChangeFeed
	changed chan struct{} // signalled if a partition has changed since the last Visit began

	mu    sync.Mutex
	ready Set

	// Only Visit uses the fields below. Times are Unix milliseconds, like record timestamps.
	timers  timerHeap
	timerOf map[cluster.TopicPartition]*timer
	visited int64
	polled  int // the timers that stand for a poll
}

// Add makes a partition due at the next Visit. Any goroutine may call it.
func (q *Queue) Add(tp cluster.TopicPartition) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.ready.Add(tp)
}

// Visit calls check once for each partition that is due, in any order, including partitions deleted since. check
// returns the partition's next due time, or Never; a time before now means Poll. Calls of Visit must not overlap.
func (q *Queue) Visit(now time.Time, check func(cluster.TopicPartition) time.Time) {
	select {
	case <-q.changed:
	default:
	}
	q.feed.distributeChanges()
	// If the wall clock was set back, fire all timers now. Otherwise those computed from monotonic times would fire late.
	setBack := now.UnixMilli() < q.visited
	q.visited = now.UnixMilli()
	for len(q.timers) > 0 && (setBack || q.timers[0].at <= q.visited) {
		tp := q.timers[0].tp
		q.setTimer(tp, Never, false)
		q.Add(tp)
	}
	q.mu.Lock()
	ready := q.ready
	q.ready = Set{}
	q.mu.Unlock()
	all := ready.Sorted()
	start := rand.IntN(max(len(all), 1)) // a task that stops early must not always skip the same partitions
	for i := range all {
		tp := all[(start+i)%len(all)]
		at := check(tp)
		poll := !at.IsZero() && at.Before(now)
		if poll {
			at = now.Add(time.Duration(max(q.polled-promptPollsMax, 0)) * pollSpacing)
		} else if !at.IsZero() {
			at = now.Add(at.Sub(now)) // rebase a monotonic time on now, in case the wall clock has jumped
		}
		q.setTimer(tp, at, poll)
	}
}

// WaitUntilDue waits until a partition changes or its timer expires, for at most maxWait. Tasks with short intervals
// call it instead of polling, because wake-ups are the main CPU cost of an idle process.
func (q *Queue) WaitUntilDue(ctx context.Context, now time.Time, maxWait time.Duration) {
	q.mu.Lock()
	ready := len(q.ready.blocks)
	q.mu.Unlock()
	if len(q.timers) > 0 {
		maxWait = min(maxWait, time.UnixMilli(q.timers[0].at).Sub(now))
	}
	if ready > 0 || maxWait <= 0 {
		return
	}
	select {
	case <-q.changed:
		q.signal() // put the signal back: only Visit may consume it
	case <-time.After(maxWait):
	case <-ctx.Done():
	}
}

func (q *Queue) signal() { chans.Signal(q.changed) }

// setTimer replaces a partition's timer.
func (q *Queue) setTimer(tp cluster.TopicPartition, at time.Time, poll bool) {
	t := q.timerOf[tp]
	if t != nil && t.poll {
		q.polled--
	}
	if poll {
		q.polled++
	}
	switch {
	case t == nil && at.IsZero():
	case t == nil:
		q.timerOf[tp] = &timer{tp: tp, at: at.UnixMilli(), poll: poll}
		heap.Push(&q.timers, q.timerOf[tp])
	case at.IsZero():
		heap.Remove(&q.timers, t.index)
		delete(q.timerOf, tp)
	default:
		t.at, t.poll = at.UnixMilli(), poll
		heap.Fix(&q.timers, t.index)
	}
}

// Never is the zero time. A check returns it if the partition needs no further check until it changes.
var Never time.Time

// Poll makes a partition due at the next Visit, or later while the queue polls more than promptPollsMax.
var Poll = time.Unix(0, 0)

// Earliest returns the earliest of the times that is not Never.
func Earliest(times ...time.Time) (first time.Time) {
	for _, t := range times {
		if !t.IsZero() && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	return first
}

type timer struct {
	tp    cluster.TopicPartition
	at    int64
	poll  bool
	index int
}

// timerHeap is a heap with the earliest first.
type timerHeap []*timer

func (h timerHeap) Len() int           { return len(h) }
func (h timerHeap) Less(i, j int) bool { return h[i].at < h[j].at }

func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *timerHeap) Push(t any) {
	t.(*timer).index = len(*h)
	*h = append(*h, t.(*timer))
}

func (h *timerHeap) Pop() any {
	last := len(*h) - 1
	t := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return t
}
