package queuecoord

import (
	"context"
	"errors"
	"slices"
	"time"

	"strandline/broker/group"
	"strandline/broker/partition"
	"strandline/broker/queue"
	"strandline/internal/backoff"
	"strandline/internal/cluster"
)

const (
	// The back-off before a retry doubles from backoffMin to backoffMax. A metadata change ends the wait.
	backoffMin = 2 * time.Millisecond
	backoffMax = 200 * time.Millisecond
	// coordinatorOverdueAfter is how long the coordinator may take before deliveries stop.
	coordinatorOverdueAfter = time.Second
	// stateEpochCheckInterval is how often a leader asks the coordinator whether it missed a queue's reset or deletion.
	stateEpochCheckInterval = 30 * time.Second
)

var errCoordinatorOverdue = errors.New("the group's coordinator has not answered yet")

// run keeps the stored queue up to date until the leaderQueue is removed (V3).
func (o *leaderQueue) run() {
	check := time.NewTicker(stateEpochCheckInterval)
	defer check.Stop()
	for failures := 0; ; {
		_, changed := o.q.image()
		switch busy, err := o.syncWithCoordinator(); {
		case err == nil && busy:
			failures = 0
		case errors.Is(err, group.ErrQueueNotFound):
			o.stop(err)
		case errors.Is(err, group.ErrQueueLeaderFenced), errors.Is(err, partition.ErrClosed):
			o.stop(partition.ErrNotLeader)
		case errors.Is(err, partition.ErrStorage):
			o.stop(partition.ErrStorage)
		case o.removeIfDone():
			return
		case err != nil:
			o.suspendDeliveries(err)
			pause(o.ctx, changed, backoff.Pause(failures, backoffMin, backoffMax))
			failures++
		default:
			select {
			case <-o.work:
			case <-check.C:
				o.q.sendCall(o.q.cfg.Self, call{kind: kindRefresh, key: o.key}, nil)
			case <-o.ctx.Done():
			}
		}
	}
}

func pause(ctx context.Context, changed <-chan struct{}, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-changed:
	case <-ctx.Done():
	}
}

// suspendDeliveries stops the deliveries until the coordinator answers. A fenced queue is loaded again.
func (o *leaderQueue) suspendDeliveries(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.coordinatorErr = err
	if errors.Is(err, group.ErrQueueFenced) {
		o.loaded = false
	}
	o.notifyAndScheduleSave()
}

// syncWithCoordinator sends the group coordinator whichever call is due (load, save or state epoch check), and reports whether
// it sent a call. Any successful call confirms the state epoch, so it answers the checks that were already waiting (V4).
func (o *leaderQueue) syncWithCoordinator() (busy bool, err error) {
	o.mu.Lock()
	checks := len(o.checks)
	stateEpoch := o.header.StateEpoch
	epoch := o.header.LeaderEpoch
	loaded := o.loaded
	changed := o.loaded && o.state.Version() > o.savedVersion
	troubled := o.coordinatorErr != nil
	o.mu.Unlock()
	switch {
	case o.ctx.Err() != nil:
		return false, nil
	case !loaded:
		err = o.load()
	case changed:
		err = o.save()
	case checks > 0 || troubled:
		err = o.callCoordinator(call{kind: kindLoad, epoch: epoch, number: stateEpoch}).err
	default:
		return false, nil
	}
	if err == nil {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.coordinatorErr = nil
		o.notifyAndScheduleSave()
		o.resumeCalls(checks, nil)
		o.startDeadLetterWriter()
	}
	return true, err
}

// callCoordinator calls the group's coordinator.
func (o *leaderQueue) callCoordinator(c call) reply {
	t, ok := o.q.cfg.Watch.Image().Topic(o.q.cfg.GroupsTopic)
	if !ok || len(t.Partitions) == 0 {
		return reply{err: group.ErrQueueNotFound}
	}
	c.key = o.key
	p := o.q.callLeader(cluster.TopicPartition{Topic: t.ID, Partition: cluster.CoordinatorPartition(o.key.Group, int32(len(t.Partitions)))}, c)
	soon, cancel := context.WithTimeout(o.ctx, coordinatorOverdueAfter)
	defer cancel()
	r := p.wait(soon)
	if errors.Is(r.err, context.DeadlineExceeded) {
		o.suspendDeliveries(errCoordinatorOverdue)
		r = p.wait(o.ctx)
	}
	return r
}

func (o *leaderQueue) save() error {
	o.mu.Lock()
	o.header.Sequence++
	version, stored := o.state.Version(), o.state.Stored()
	stored.StateEpoch = o.header.StateEpoch
	stored.LeaderEpoch = o.header.LeaderEpoch
	stored.Sequence = o.header.Sequence
	o.mu.Unlock()
	if err := o.sendSave(stored); err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.savedVersion, o.pendingDeadLetters = version, deadLetterRuns(stored)
	o.answerCallsAwaitingSave(nil)
	return nil
}

func (o *leaderQueue) sendSave(stored group.Queue) error {
	err := o.callCoordinator(call{kind: kindSave, bytes: stored.Append(nil)}).err
	o.q.saves.Add(1)
	if err != nil {
		o.q.failedSaves.Add(1)
	}
	return err
}

func deadLetterRuns(stored group.Queue) []group.Run {
	return slices.DeleteFunc(slices.Clone(stored.Runs), func(r group.Run) bool { return r.State != group.RunRejected && r.State != group.RunExhausted })
}

// load fences earlier leaders and reads the stored queue. If no other leader or reset has changed it since the last load, the
// newer in-memory state is kept, including its record locks.
func (o *leaderQueue) load() error {
	leader, epoch := leaderOf(o.q.cfg.Watch.Image(), partitionOf(o.key))
	if leader != o.q.cfg.Self {
		return group.ErrQueueLeaderFenced
	}
	replica, err := o.q.cfg.Replica(partitionOf(o.key))
	if err == nil && replica != o.replica {
		err = partition.ErrClosed
	}
	if err == nil {
		_, _, err = replica.EpochEnd(epoch, epoch) // fails until the replica has taken its role
	}
	if err != nil {
		return err
	}
	r := o.callCoordinator(call{kind: kindLoad, epoch: epoch})
	if r.err != nil {
		return r.err
	}
	stored, err := group.ParseQueue(r.bytes)
	if err != nil {
		return err
	}
	if stored.Start == cluster.NoOffset {
		if stored.Start, err = o.chooseStartOffset(epoch); err != nil {
			return err
		}
		stored.Sequence++
		if err := o.sendSave(stored); err != nil {
			return err
		}
	}
	// Only this goroutine writes state and header.
	keep, written := o.state != nil && stored.StateEpoch == o.header.StateEpoch && stored.SavedEpoch <= o.header.LeaderEpoch, stored.SavedEpoch
	if keep {
		written = o.header.LeaderEpoch
	}
	if written == cluster.NoLeaderEpoch || written > epoch {
		written = epoch // the current epoch ends at the log end
	}
	_, end, err := replica.EpochEnd(epoch, written)
	if err != nil {
		return err
	}
	o.installLoadedQueue(stored, keep, end)
	return nil
}

// installLoadedQueue puts a loaded queue into use. It truncates the queue at end, where the log may have diverged.
func (o *leaderQueue) installLoadedQueue(stored group.Queue, keepMemoryState bool, end cluster.Offset) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !keepMemoryState || stored.LeaderEpoch > o.header.LeaderEpoch+1 { // another broker may have led in between
		o.matchesLogSince = stored.LeaderEpoch
	}
	if !keepMemoryState {
		o.answerCallsAwaitingSave(queue.ErrRecordNotLocked)
		o.earlierCounts = o.counts()
		o.savedVersion = 0
		o.deadLetterErr = nil
		o.state = queue.New(stored, o.q.Settings(o.key.Group))
		o.state.Compacted = o.topicIsCompacted()
	}
	if end != cluster.NoOffset {
		o.state.Truncate(end)
	}
	o.state.Trim(o.replica.LogStartOffset())
	o.pendingDeadLetters = deadLetterRuns(stored)
	o.header, o.header.Runs = stored, nil
	_, epoch := leaderOf(o.q.cfg.Watch.Image(), partitionOf(o.key))
	o.loaded = epoch <= stored.LeaderEpoch
}

// chooseStartOffset applies share.auto.offset.reset.
func (o *leaderQueue) chooseStartOffset(epoch cluster.LeaderEpoch) (cluster.Offset, error) {
	ctx, cancel := context.WithTimeout(o.ctx, time.Minute)
	defer cancel()
	list := func(timestamp int64) (cluster.Offset, error) {
		found, err := o.replica.ListOffset(ctx, partition.ListOffsetRequest{Timestamp: timestamp, Replica: cluster.NoBroker, CurrentLeaderEpoch: epoch})
		return found.Offset, err
	}
	settings := o.q.Settings(o.key.Group)
	if settings.Reset == group.ResetEarliest {
		return list(partition.EarliestTimestamp)
	}
	// The end is taken first, so a record that arrives during the search is not skipped.
	end, err := list(partition.LatestTimestamp)
	if err != nil || settings.Reset == group.ResetLatest {
		return end, err
	}
	found, err := list(max(time.Now().Add(-settings.ResetAge).UnixMilli(), 0))
	if found == cluster.NoOffset {
		return end, err
	}
	return found, err
}
