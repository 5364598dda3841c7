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
	o := &leaderQueue{
		q:        q,
		key:      key,
		replica:  replica,
		work:     make(chan struct{}, 1),
		watchers: map[watcherKey]func(reply){},
		next:     cluster.NoOffset,
		sequence: 1,
	}
	o.ctx, o.stop = context.WithCancelCause(q.ctx)
	if !q.spawn(o.run) {
		return nil, partition.ErrNotLeader
	}
	q.leaderQueues[key] = o
	return o, nil
}

// serve carries out a call, with q.mu held.
func (q *leaderQueue) serve(from *caller, c call, answer func(reply)) {
	switch {
	case q.ctx.Err() != nil || from.ctx.Err() != nil:
		answer(reply{err: q.stopCause()})
		return
	case c.kind == kindWatch:
		q.watchers[watcherKey{from, c.number}] = answer
		answer(reply{next: q.next, sequence: q.sequence})
		return
	case c.kind == kindUnwatch:
		q.unwatch(func(w watcherKey) bool { return w == watcherKey{from, c.number} })
		return
	case c.kind == kindCheck, c.kind == kindRefresh:
		q.checks = append(q.checks, answer)
		chans.Signal(q.work)
		return
	case c.kind == kindAcquire && (!q.loaded || q.coordinatorErr != nil):
		answer(reply{next: q.next, sequence: q.sequence})
		return
	case !q.loaded:
		q.parked = append(q.parked, func() { q.serve(from, c, answer) })
		return
	}
	now, holder := time.Now(), queue.LockHolder{Member: c.member, CallerID: from.via}
	var r reply
	switch {
	case c.kind == kindLeave:
		q.state.ReleaseHeldBy(holder, now)
	case c.kind == kindAcknowledge:
		r.err = q.state.Acknowledge(c.member, c.acks, now)
	case c.epoch < q.matchesLogSince || !q.q.cfg.Leads(partitionOf(q.key)):
		r.err = partition.ErrNotLeader
	default:
		q.state.Trim(q.replica.LogStartOffset())
		r.deliveries = q.state.Acquire(holder, c.offer, now)
	}
	q.notifyAndScheduleSave()
	if c.kind != kindAcquire && r.err == nil && q.state.Version() > q.savedVersion &&
		!planted.On(planted.AcceptBeforeSave) {
		q.awaitingSave = append(q.awaitingSave, replyAwaitingSave{q.state.Version(), answer})
		return
	}
	r.next, r.sequence = q.next, q.sequence
	answer(r)
}

// stopCause returns the error for calls that reach a stopped leaderQueue.
func (q *leaderQueue) stopCause() error {
	if err := context.Cause(q.ctx); err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	return partition.ErrNotLeader
}

// notifyAndScheduleSave notifies watchers, schedules a save and resets the timer, as needed. The caller holds q.mu.
func (q *leaderQueue) notifyAndScheduleSave() {
	next := cluster.NoOffset
	if q.loaded && q.coordinatorErr == nil {
		next = q.state.NextDeliverable()
	}
	if next != q.next {
		q.next, q.sequence = next, q.sequence+1
		for _, tell := range q.watchers {
			tell(reply{next: next, sequence: q.sequence})
		}
	}
	if q.state == nil {
		return
	}
	if q.state.Version() > q.savedVersion || len(q.watchers) == 0 {
		chans.Signal(q.work)
	}
	if due := q.state.Deadline(); !due.IsZero() && (q.due.IsZero() || due.Before(q.due)) {
		q.due = due
		if q.timer == nil {
			q.timer = time.AfterFunc(time.Until(due), q.tick)
		} else {
			q.timer.Reset(time.Until(due))
		}
	}
}

func (q *leaderQueue) tick() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.due = time.Time{}
	if q.ctx.Err() == nil {
		q.state.Tick(time.Now())
		q.notifyAndScheduleSave()
	}
}

// unwatch ends the watches that match, with q.mu held.
func (q *leaderQueue) unwatch(match func(watcherKey) bool) {
	maps.DeleteFunc(q.watchers, func(w watcherKey, tell func(reply)) bool {
		if match(w) {
			tell(reply{err: q.stopCause()})
		}
		return match(w)
	})
	chans.Signal(q.work)
}

// dropCaller cancels a caller's watches and releases the records that its sessions have locked.
func (q *leaderQueue) dropCaller(from *caller) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.unwatch(func(w watcherKey) bool { return w.from == from })
	if q.state != nil {
		q.state.ReleaseHeldBy(queue.LockHolder{CallerID: from.via}, time.Now())
		q.notifyAndScheduleSave()
	}
}

// applyImage applies new metadata. A new leader epoch forces a reload even if the leader is the same.
func (q *leaderQueue) applyImage(img *image.Image) {
	leader, epoch := leaderOf(img, partitionOf(q.key))
	if leader != q.q.cfg.Self {
		q.stop(partition.ErrNotLeader)
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.state == nil {
		return
	}
	q.state.Settings, q.state.Compacted = q.q.Settings(q.key.Group), q.topicIsCompacted()
	if epoch > q.header.LeaderEpoch {
		q.loaded = false
		chans.Signal(q.work)
	}
	q.notifyAndScheduleSave()
}

// answerCallsAwaitingSave answers the calls that waited for a version up to q.savedVersion, with q.mu held.
func (q *leaderQueue) answerCallsAwaitingSave(err error) {
	q.awaitingSave = slices.DeleteFunc(q.awaitingSave, func(u replyAwaitingSave) bool {
		if err == nil && u.version > q.savedVersion {
			return false
		}
		u.answer(reply{err: err})
		return true
	})
}

// removeIfDone removes the leaderQueue if it has failed or nothing needs it. It reports whether it did.
func (q *leaderQueue) removeIfDone() bool {
	q.q.mu.Lock()
	defer q.q.mu.Unlock()
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.ctx.Err() == nil && q.inUse() {
		return false
	}
	q.stop(partition.ErrNotLeader)
	delete(q.q.leaderQueues, q.key)
	q.q.removedCounts.Add(q.counts())
	if q.timer != nil {
		q.timer.Stop()
	}
	q.unwatch(func(watcherKey) bool { return true })
	q.answerCallsAwaitingSave(q.stopCause())
	q.resumeCalls(len(q.checks), q.stopCause())
	return true
}

// inUse reports whether the queue has watchers, waiting calls or unfinished work. The caller holds q.mu.
func (q *leaderQueue) inUse() bool {
	return len(q.watchers)+len(q.parked)+len(q.checks) > 0 ||
		(q.state != nil &&
			(q.state.Version() > q.savedVersion || q.state.HasPendingDeadLetters() || !q.state.Deadline().IsZero()))
}

// resumeCalls answers the given number of state epoch checks, and serves the calls that waited for a
// load. The caller holds q.mu.
func (q *leaderQueue) resumeCalls(epochChecks int, err error) {
	for _, answer := range q.checks[:epochChecks] {
		answer(reply{err: err})
	}
	parked := q.parked
	q.checks, q.parked = slices.Delete(q.checks, 0, epochChecks), nil
	for _, serve := range parked {
		serve()
	}
}

// counts returns the queue's record counts across reloads. The caller holds q.mu.
func (q *leaderQueue) counts() queue.RecordCounts {
	counts := q.earlierCounts
	if q.state != nil {
		counts.Add(q.state.Counts)
	}
	return counts
}
