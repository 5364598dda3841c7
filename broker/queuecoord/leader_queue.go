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

// serve carries out a call, with lq.mu held.
func (lq *leaderQueue) serve(from *caller, c call, answer func(reply)) {
	switch {
	case lq.ctx.Err() != nil || from.ctx.Err() != nil:
		answer(reply{err: lq.stopCause()})
		return
	case c.kind == kindWatch:
		lq.watchers[watcherKey{from, c.number}] = answer
		answer(reply{next: lq.next, sequence: lq.sequence})
		return
	case c.kind == kindUnwatch:
		lq.unwatch(func(w watcherKey) bool { return w == watcherKey{from, c.number} })
		return
	case c.kind == kindCheck, c.kind == kindRefresh:
		lq.checks = append(lq.checks, answer)
		chans.Signal(lq.work)
		return
	case c.kind == kindAcquire && (!lq.loaded || lq.coordinatorErr != nil):
		answer(reply{next: lq.next, sequence: lq.sequence})
		return
	case !lq.loaded:
		lq.parked = append(lq.parked, func() { lq.serve(from, c, answer) })
		return
	}
	now, holder := time.Now(), queue.LockHolder{Member: c.member, CallerID: from.via}
	var r reply
	switch {
	case c.kind == kindLeave:
		lq.state.ReleaseHeldBy(holder, now)
	case c.kind == kindAcknowledge && c.closing:
		r.err = lq.state.AcknowledgeLast(c.member, c.acks, now)
	case c.kind == kindAcknowledge:
		r.err = lq.state.Acknowledge(c.member, c.acks, now)
	case c.epoch < lq.matchesLogSince || !lq.q.cfg.Leads(partitionOf(lq.key)):
		r.err = partition.ErrNotLeader
	default:
		lq.state.Trim(lq.replica.LogStartOffset())
		lq.state.ReadableEnd = lq.readableEnd()
		r.deliveries = lq.state.Acquire(holder, c.offer, now)
	}
	lq.notifyAndScheduleSave()
	if c.kind != kindAcquire && r.err == nil && lq.state.Version() > lq.savedVersion {
		lq.awaitingSave = append(lq.awaitingSave, replyAwaitingSave{lq.state.Version(), answer})
		return
	}
	r.next, r.sequence = lq.next, lq.sequence
	answer(r)
}

// readableEnd returns where the records end that the group may read. The caller holds lq.mu.
func (lq *leaderQueue) readableEnd() cluster.Offset {
	if lq.state.Settings.ReadCommitted {
		return lq.replica.LastStableOffset()
	}
	return lq.replica.HighWatermark()
}

// stopCause returns the error for calls that reach a stopped leaderQueue.
func (lq *leaderQueue) stopCause() error {
	if err := context.Cause(lq.ctx); err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	return partition.ErrNotLeader
}

// notifyAndScheduleSave notifies watchers, schedules a save and resets the timer, as needed. The caller holds lq.mu.
func (lq *leaderQueue) notifyAndScheduleSave() {
	next := cluster.NoOffset
	if lq.loaded && lq.coordinatorErr == nil {
		lq.state.ReadableEnd = lq.readableEnd()
		next = lq.state.NextDeliverable()
	}
	if next != lq.next {
		lq.next, lq.sequence = next, lq.sequence+1
		for _, tell := range lq.watchers {
			tell(reply{next: next, sequence: lq.sequence})
		}
	}
	if lq.state == nil {
		return
	}
	if lq.state.Version() > lq.savedVersion || len(lq.watchers) == 0 {
		chans.Signal(lq.work)
	}
	if due := lq.state.Deadline(); !due.IsZero() && (lq.due.IsZero() || due.Before(lq.due)) {
		lq.due = due
		if lq.timer == nil {
			lq.timer = time.AfterFunc(time.Until(due), lq.tick)
		} else {
			lq.timer.Reset(time.Until(due))
		}
	}
}

func (lq *leaderQueue) tick() {
	lq.mu.Lock()
	defer lq.mu.Unlock()
	lq.due = time.Time{}
	if lq.ctx.Err() == nil {
		lq.state.Tick(time.Now())
		lq.notifyAndScheduleSave()
	}
}

// unwatch ends the watches that match, with lq.mu held.
func (lq *leaderQueue) unwatch(match func(watcherKey) bool) {
	maps.DeleteFunc(lq.watchers, func(w watcherKey, tell func(reply)) bool {
		if match(w) {
			tell(reply{err: lq.stopCause()})
		}
		return match(w)
	})
	chans.Signal(lq.work)
}

// dropCaller cancels a caller's watches and releases the records that its sessions have locked.
func (lq *leaderQueue) dropCaller(from *caller) {
	lq.mu.Lock()
	defer lq.mu.Unlock()
	lq.unwatch(func(w watcherKey) bool { return w.from == from })
	if lq.state != nil {
		lq.state.ReleaseHeldBy(queue.LockHolder{CallerID: from.via}, time.Now())
		lq.notifyAndScheduleSave()
	}
}

// applyImage applies new metadata. A new leader epoch forces a reload even if the leader is the same.
func (lq *leaderQueue) applyImage(img *image.Image) {
	leader, epoch := leaderOf(img, partitionOf(lq.key))
	if leader != lq.q.cfg.Self {
		lq.stop(partition.ErrNotLeader)
		return
	}
	lq.mu.Lock()
	defer lq.mu.Unlock()
	if lq.state == nil {
		return
	}
	lq.state.Settings, lq.state.Compacted = lq.q.Settings(lq.key.Group), lq.topicIsCompacted()
	if epoch > lq.header.LeaderEpoch {
		lq.loaded = false
		chans.Signal(lq.work)
	}
	lq.notifyAndScheduleSave()
}

// answerCallsAwaitingSave answers the calls that waited for a version up to lq.savedVersion, with lq.mu held.
func (lq *leaderQueue) answerCallsAwaitingSave(err error) {
	lq.awaitingSave = slices.DeleteFunc(lq.awaitingSave, func(u replyAwaitingSave) bool {
		if err == nil && u.version > lq.savedVersion {
			return false
		}
		u.answer(reply{err: err})
		return true
	})
}

// removeIfDone removes the leaderQueue if it has failed or nothing needs it. It reports whether it did.
func (lq *leaderQueue) removeIfDone() bool {
	lq.q.mu.Lock()
	defer lq.q.mu.Unlock()
	lq.mu.Lock()
	defer lq.mu.Unlock()
	if lq.ctx.Err() == nil && lq.inUse() {
		return false
	}
	lq.stop(partition.ErrNotLeader)
	delete(lq.q.leaderQueues, lq.key)
	lq.q.removedCounts.Add(lq.counts())
	if lq.timer != nil {
		lq.timer.Stop()
	}
	lq.unwatch(func(watcherKey) bool { return true })
	lq.answerCallsAwaitingSave(lq.stopCause())
	lq.resumeCalls(len(lq.checks), lq.stopCause())
	return true
}

// inUse reports whether the queue has watchers, waiting calls or unfinished work. The caller holds lq.mu.
func (lq *leaderQueue) inUse() bool {
	return len(lq.watchers)+len(lq.parked)+len(lq.checks) > 0 ||
		(lq.state != nil &&
			(lq.state.Version() > lq.savedVersion || lq.state.HasPendingDeadLetters() || !lq.state.Deadline().IsZero()))
}

// resumeCalls answers the given number of state epoch checks, and serves the calls that waited for a
// load. The caller holds lq.mu.
func (lq *leaderQueue) resumeCalls(epochChecks int, err error) {
	for _, answer := range lq.checks[:epochChecks] {
		answer(reply{err: err})
	}
	parked := lq.parked
	lq.checks, lq.parked = slices.Delete(lq.checks, 0, epochChecks), nil
	for _, serve := range parked {
		serve()
	}
}

// counts returns the queue's record counts across reloads. The caller holds lq.mu.
func (lq *leaderQueue) counts() queue.RecordCounts {
	counts := lq.earlierCounts
	if lq.state != nil {
		counts.Add(lq.state.Counts)
	}
	return counts
}
