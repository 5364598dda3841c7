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

// leaderQueue runs one queue on its partition's leader: it serves calls, saves the state and expires locks.
type leaderQueue struct {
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
	// matchesLogSince is the first leader epoch in which state is known to match the log.
	matchesLogSince cluster.LeaderEpoch
	// loaded is false until the queue is loaded or reloaded from the coordinator. Meanwhile, calls wait in parked.
	loaded bool
	parked []func()
	// savedVersion is the version of state that is committed.
	savedVersion uint64
	awaitingSave []replyAwaitingSave
	checks       []func(reply)
	// coordinatorErr is why the coordinator's reply is overdue, or nil.
	coordinatorErr error
	watchers       map[watcherKey]func(reply)
	next           cluster.Offset
	sequence       uint64
	timer          *time.Timer
	due            time.Time // when timer fires; zero if it is stopped
	// pendingDeadLetters has the runs that waited for the dead-letter topic in the last committed save.
	pendingDeadLetters []group.Run
	writingDeadLetters bool
	// deadLetterErr is why the last dead letters could not be written, or nil.
	deadLetterErr error
	// earlierCounts sums the counts of earlier in-memory states, which reloads have replaced.
	earlierCounts queue.RecordCounts
}

// watcherKey identifies a partitionReader that watches a queue.
type watcherKey struct {
	from     *caller
	readerID int64
}

// replyAwaitingSave is a reply that is held back until the coordinator has saved the given version of the queue (V1).
type replyAwaitingSave struct {
	version uint64
	answer  func(reply)
}

// serveAsLeader passes a call to the leaderQueue, which it starts if the call needs one.
func (q *Queues) serveAsLeader(from *caller, c call, answer func(reply)) {
	q.mu.Lock()
	o, err := q.leaderQueues[c.key], error(nil)
	if o == nil && c.kind != kindUnwatch && c.kind != kindLeave && c.kind != kindRefresh {
		o, err = q.startLeaderQueue(c.key)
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

// startLeaderQueue creates a leaderQueue and starts its goroutine. The caller holds q.mu.
func (q *Queues) startLeaderQueue(key group.QueueKey) (*leaderQueue, error) {
	if leader, _ := leaderOf(q.cfg.Watch.Image(), partitionOf(key)); leader != q.cfg.Self {
		return nil, partition.ErrNotLeader
	}
	replica, err := q.cfg.Replica(partitionOf(key))
	if err != nil {
		return nil, err
	}
	o := &leaderQueue{q: q, key: key, replica: replica, work: make(chan struct{}, 1), watchers: map[watcherKey]func(reply){}, next: cluster.NoOffset, sequence: 1}
	o.ctx, o.stop = context.WithCancelCause(q.ctx)
	if !q.spawn(o.run) {
		return nil, partition.ErrNotLeader
	}
	q.leaderQueues[key] = o
	return o, nil
}

// serve carries out a call, with o.mu held.
func (o *leaderQueue) serve(from *caller, c call, answer func(reply)) {
	switch {
	case o.ctx.Err() != nil || from.ctx.Err() != nil:
		answer(reply{err: o.stopCause()})
		return
	case c.kind == kindWatch:
		o.watchers[watcherKey{from, c.number}] = answer
		answer(reply{next: o.next, sequence: o.sequence})
		return
	case c.kind == kindUnwatch:
		o.unwatch(func(w watcherKey) bool { return w == watcherKey{from, c.number} })
		return
	case c.kind == kindCheck, c.kind == kindRefresh:
		o.checks = append(o.checks, answer)
		chans.Signal(o.work)
		return
	case c.kind == kindAcquire && (!o.loaded || o.coordinatorErr != nil):
		answer(reply{next: o.next, sequence: o.sequence})
		return
	case !o.loaded:
		o.parked = append(o.parked, func() { o.serve(from, c, answer) })
		return
	}
	now, holder := time.Now(), queue.LockHolder{Member: c.member, CallerID: from.via}
	var r reply
	switch {
	case c.kind == kindLeave:
		o.state.ReleaseHeldBy(holder, now)
	case c.kind == kindAcknowledge:
		r.err = o.state.Acknowledge(c.member, c.acks, now)
	case c.epoch < o.matchesLogSince || !o.q.cfg.Leads(partitionOf(o.key)):
		r.err = partition.ErrNotLeader
	default:
		o.state.Trim(o.replica.LogStartOffset())
		r.deliveries = o.state.Acquire(holder, c.offer, now)
	}
	o.notifyAndScheduleSave()
	if c.kind != kindAcquire && r.err == nil && o.state.Version() > o.savedVersion && !planted.On(planted.AcceptBeforeSave) {
		o.awaitingSave = append(o.awaitingSave, replyAwaitingSave{o.state.Version(), answer})
		return
	}
	r.next, r.sequence = o.next, o.sequence
	answer(r)
}

// stopCause returns the error for calls that reach a stopped leaderQueue.
func (o *leaderQueue) stopCause() error {
	if err := context.Cause(o.ctx); err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	return partition.ErrNotLeader
}

// notifyAndScheduleSave notifies watchers, schedules a save and resets the timer, as needed. The caller holds o.mu.
func (o *leaderQueue) notifyAndScheduleSave() {
	next := cluster.NoOffset
	if o.loaded && o.coordinatorErr == nil {
		next = o.state.NextDeliverable()
	}
	if next != o.next {
		o.next, o.sequence = next, o.sequence+1
		for _, tell := range o.watchers {
			tell(reply{next: next, sequence: o.sequence})
		}
	}
	if o.state == nil {
		return
	}
	if o.state.Version() > o.savedVersion || len(o.watchers) == 0 {
		chans.Signal(o.work)
	}
	if due := o.state.Deadline(); !due.IsZero() && (o.due.IsZero() || due.Before(o.due)) {
		o.due = due
		if o.timer == nil {
			o.timer = time.AfterFunc(time.Until(due), o.tick)
		} else {
			o.timer.Reset(time.Until(due))
		}
	}
}

func (o *leaderQueue) tick() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.due = time.Time{}
	if o.ctx.Err() == nil {
		o.state.Tick(time.Now())
		o.notifyAndScheduleSave()
	}
}

// unwatch ends the watches that match, with o.mu held.
func (o *leaderQueue) unwatch(match func(watcherKey) bool) {
	maps.DeleteFunc(o.watchers, func(w watcherKey, tell func(reply)) bool {
		if match(w) {
			tell(reply{err: o.stopCause()})
		}
		return match(w)
	})
	chans.Signal(o.work)
}

// dropCaller cancels a caller's watches and releases the records that its sessions have locked.
func (o *leaderQueue) dropCaller(from *caller) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.unwatch(func(w watcherKey) bool { return w.from == from })
	if o.state != nil {
		o.state.ReleaseHeldBy(queue.LockHolder{CallerID: from.via}, time.Now())
		o.notifyAndScheduleSave()
	}
}

// applyImage applies new metadata. A new leader epoch forces a reload even if the leader is the same.
func (o *leaderQueue) applyImage(img *image.Image) {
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
	o.state.Settings, o.state.Compacted = o.q.Settings(o.key.Group), o.topicIsCompacted()
	if epoch > o.header.LeaderEpoch {
		o.loaded = false
		chans.Signal(o.work)
	}
	o.notifyAndScheduleSave()
}

// answerCallsAwaitingSave answers the calls that waited for a version up to o.savedVersion, with o.mu held.
func (o *leaderQueue) answerCallsAwaitingSave(err error) {
	o.awaitingSave = slices.DeleteFunc(o.awaitingSave, func(u replyAwaitingSave) bool {
		if err == nil && u.version > o.savedVersion {
			return false
		}
		u.answer(reply{err: err})
		return true
	})
}

// removeIfDone removes the leaderQueue if it has failed or nothing needs it. It reports whether it did.
func (o *leaderQueue) removeIfDone() bool {
	o.q.mu.Lock()
	defer o.q.mu.Unlock()
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.ctx.Err() == nil && o.inUse() {
		return false
	}
	o.stop(partition.ErrNotLeader)
	delete(o.q.leaderQueues, o.key)
	o.q.removedCounts.Add(o.counts())
	if o.timer != nil {
		o.timer.Stop()
	}
	o.unwatch(func(watcherKey) bool { return true })
	o.answerCallsAwaitingSave(o.stopCause())
	o.resumeCalls(len(o.checks), o.stopCause())
	return true
}

// inUse reports whether the queue has watchers, waiting calls or unfinished work. The caller holds o.mu.
func (o *leaderQueue) inUse() bool {
	return len(o.watchers)+len(o.parked)+len(o.checks) > 0 ||
		o.state != nil && (o.state.Version() > o.savedVersion || o.state.HasPendingDeadLetters() || !o.state.Deadline().IsZero())
}

// resumeCalls answers the given number of state epoch checks, and serves the calls that waited for a
// load. The caller holds o.mu.
func (o *leaderQueue) resumeCalls(epochChecks int, err error) {
	for _, answer := range o.checks[:epochChecks] {
		answer(reply{err: err})
	}
	parked := o.parked
	o.checks, o.parked = slices.Delete(o.checks, 0, epochChecks), nil
	for _, serve := range parked {
		serve()
	}
}

// counts returns the queue's record counts across reloads. The caller holds o.mu.
func (o *leaderQueue) counts() queue.RecordCounts {
	counts := o.earlierCounts
	if o.state != nil {
		counts.Add(o.state.Counts)
	}
	return counts
}
