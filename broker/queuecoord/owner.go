package queuecoord

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"strandline/broker/group"
	"strandline/broker/partition"
	"strandline/broker/queue"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/planted"
	"strandline/metadata/image"
)

// owner runs one queue on its partition's leader: it serves calls, saves the state and expires locks.
type owner struct {
	q       *Queues
	key     group.QueueKey
	replica Replica
	ctx     context.Context // once cancelled, its cause is the error for the calls that still wait
	stop    context.CancelCauseFunc
	work    chan struct{} // capacity 1; wakes the queue's goroutine

	mu sync.Mutex
	// state is nil before the first load.
	state *queue.Queue
	// header has the epochs of the last load, and the sequence of the last save.
	header group.Queue
	// since is the first leader epoch in which state is known to match the log.
	since cluster.LeaderEpoch
	// loaded is false while a load is due. Calls then wait in parked.
	loaded bool
	parked []func()
	// saved is the version of state that is committed.
	saved   uint64
	unsaved []unsaved
	checks  []func(reply)
	// trouble is why the coordinator's reply is overdue, or nil.
	trouble  error
	watchers map[watcher]func(reply)
	next     cluster.Offset
	turn     uint64
	timer    *time.Timer
	due      time.Time // when timer fires; zero if it is stopped
	// dying has the runs that waited for the dead-letter topic in the last committed save.
	dying   []group.Run
	burying bool
	// stuck is why the last dead letters could not be written, or nil.
	stuck error
	// counted sums the counts of earlier in-memory states, which reloads have replaced.
	counted queue.Counts
}

// watcher identifies a partitionReader that watches a queue.
type watcher struct {
	from *caller
	tap  int64
}

// unsaved is a reply that waits for the save of a version (V1).
type unsaved struct {
	version uint64
	answer  func(reply)
}

// serveAsLeader passes a call to the leaderQueue, which it starts if the call needs one.
func (q *Queues) serveAsLeader(from *caller, c call, answer func(reply)) {
	q.mu.Lock()
	o, err := q.owners[c.key], error(nil)
	if o == nil && c.kind != kindUnwatch && c.kind != kindLeave && c.kind != kindRefresh {
		o, err = q.startOwner(c.key)
	}
	if o == nil {
		q.mu.Unlock()
		answer(reply{err: err})
		return
	}
	o.mu.Lock()
	q.mu.Unlock()
	defer o.mu.Unlock()
	o.serve(from, c, answer)
}

// startOwner creates a leaderQueue and starts its goroutine. The caller holds q.mu.
func (q *Queues) startOwner(key group.QueueKey) (*owner, error) {
	if leader, _ := leaderOf(q.cfg.Watch.Image(), partitionOf(key)); leader != q.cfg.Self {
		return nil, partition.ErrNotLeader
	}
	replica, err := q.cfg.Replica(partitionOf(key))
	if err != nil {
		return nil, err
	}
	o := &owner{q: q, key: key, replica: replica, work: make(chan struct{}, 1), watchers: map[watcher]func(reply){}, next: cluster.NoOffset, turn: 1}
	o.ctx, o.stop = context.WithCancelCause(q.ctx)
	if !q.spawn(o.run) {
		return nil, partition.ErrNotLeader
	}
	q.owners[key] = o
	return o, nil
}

// serve carries out a call, with o.mu held.
func (o *owner) serve(from *caller, c call, answer func(reply)) {
	switch {
	case o.ctx.Err() != nil || from.ctx.Err() != nil:
		answer(reply{err: o.cause()})
		return
	case c.kind == kindWatch:
		o.watchers[watcher{from, c.number}] = answer
		answer(reply{next: o.next, turn: o.turn})
		return
	case c.kind == kindUnwatch:
		o.unwatch(func(w watcher) bool { return w == watcher{from, c.number} })
		return
	case c.kind == kindCheck, c.kind == kindRefresh:
		o.checks = append(o.checks, answer)
		chans.Signal(o.work)
		return
	case c.kind == kindAcquire && (!o.loaded || o.trouble != nil):
		answer(reply{next: o.next, turn: o.turn})
		return
	case !o.loaded:
		o.parked = append(o.parked, func() { o.serve(from, c, answer) })
		return
	}
	now, holder := time.Now(), queue.Holder{Member: c.member, Via: from.via}
	var r reply
	switch {
	case c.kind == kindLeave:
		o.state.Leave(holder, now)
	case c.kind == kindAcknowledge:
		r.err = o.state.Acknowledge(c.member, c.acks, now)
	case c.epoch < o.since || !o.q.cfg.Leads(partitionOf(o.key)):
		r.err = partition.ErrNotLeader
	default:
		o.state.Trim(o.replica.LogStartOffset())
		r.deliveries = o.state.Acquire(holder, c.offer, now)
	}
	o.settle()
	if c.kind != kindAcquire && r.err == nil && o.state.Version() > o.saved && !planted.On(planted.AcceptBeforeSave) {
		o.unsaved = append(o.unsaved, unsaved{o.state.Version(), answer})
		return
	}
	r.next, r.turn = o.next, o.turn
	answer(r)
}

// cause returns the error for calls that reach a stopped leaderQueue.
func (o *owner) cause() error {
	if err := context.Cause(o.ctx); err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	return partition.ErrNotLeader
}

// settle notifies watchers, schedules a save and resets the timer, as needed. The caller holds o.mu.
func (o *owner) settle() {
	next := cluster.NoOffset
	if o.loaded && o.trouble == nil {
		next = o.state.Next()
	}
	if next != o.next {
		o.next, o.turn = next, o.turn+1
		for _, tell := range o.watchers {
			tell(reply{next: next, turn: o.turn})
		}
	}
	if o.state == nil {
		return
	}
	if o.state.Version() > o.saved || len(o.watchers) == 0 {
		chans.Signal(o.work)
	}
	if due := o.state.Deadline(); !due.IsZero() && (o.due.IsZero() || due.Before(o.due)) {
		if o.due = due; o.timer == nil {
			o.timer = time.AfterFunc(time.Until(due), o.tick)
		} else {
			o.timer.Reset(time.Until(due))
		}
	}
}

func (o *owner) tick() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.due = (time.Time{}); o.ctx.Err() == nil {
		o.state.Tick(time.Now())
		o.settle()
	}
}

// unwatch ends the watches that match, with o.mu held.
func (o *owner) unwatch(match func(watcher) bool) {
	maps.DeleteFunc(o.watchers, func(w watcher, tell func(reply)) bool {
		if match(w) {
			tell(reply{err: o.cause()})
		}
		return match(w)
	})
	chans.Signal(o.work)
}

// forget ends the watches and the locks of a caller.
func (o *owner) forget(from *caller) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.unwatch(func(w watcher) bool { return w.from == from })
	if o.state != nil {
		o.state.Leave(queue.Holder{Via: from.via}, time.Now())
		o.settle()
	}
}

// follow applies new metadata. A new leader epoch forces a reload even if the leader is the same.
func (o *owner) follow(img *image.Image) {
	leader, epoch := leaderOf(img, partitionOf(o.key))
	if leader != o.q.cfg.Self {
		o.stop(partition.ErrNotLeader)
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.state == nil {
		return
	}
	o.state.Settings, o.state.Compacted = o.q.Settings(o.key.Group), o.compacted()
	if epoch > o.header.LeaderEpoch {
		o.loaded = false
		chans.Signal(o.work)
	}
	o.settle()
}

// answerSaved answers the calls that waited for a version up to o.savedVersion, with o.mu held.
func (o *owner) answerSaved(err error) {
	o.unsaved = slices.DeleteFunc(o.unsaved, func(u unsaved) bool {
		if err == nil && u.version > o.saved {
			return false
		}
		u.answer(reply{err: err})
		return true
	})
}

// retire removes the leaderQueue if it has failed or nothing needs it. It reports whether it did.
func (o *owner) retire() bool {
	o.q.mu.Lock()
	defer o.q.mu.Unlock()
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.ctx.Err() == nil && o.needed() {
		return false
	}
	o.stop(partition.ErrNotLeader)
	delete(o.q.owners, o.key)
	o.q.retired.Add(o.counts())
	if o.timer != nil {
		o.timer.Stop()
	}
	o.unwatch(func(watcher) bool { return true })
	o.answerSaved(o.cause())
	o.resume(len(o.checks), o.cause())
	return true
}

// needed reports whether the queue has watchers, waiting calls or unfinished work. The caller holds o.mu.
func (o *owner) needed() bool {
	return len(o.watchers)+len(o.parked)+len(o.checks) > 0 ||
		o.state != nil && (o.state.Version() > o.saved || o.state.Dying() || !o.state.Deadline().IsZero())
}

// resume answers the given number of state epoch checks, and serves the calls that waited for a
// load. The caller holds o.mu.
func (o *owner) resume(checks int, err error) {
	for _, answer := range o.checks[:checks] {
		answer(reply{err: err})
	}
	parked := o.parked
	o.checks, o.parked = slices.Delete(o.checks, 0, checks), nil
	for _, serve := range parked {
		serve()
	}
}

// counts returns the queue's record counts across reloads. The caller holds o.mu.
func (o *owner) counts() queue.Counts {
	counts := o.counted
	if o.state != nil {
		counts.Add(o.state.Counts)
	}
	return counts
}
