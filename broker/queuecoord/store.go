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
func (q *leaderQueue) run() {
	check := time.NewTicker(stateEpochCheckInterval)
	defer check.Stop()
	for failures := 0; ; {
		_, changed := q.q.image()
		switch busy, err := q.syncWithCoordinator(); {
		case err == nil && busy:
			failures = 0
		case errors.Is(err, group.ErrQueueNotFound):
			q.stop(err)
		case errors.Is(err, group.ErrQueueLeaderFenced), errors.Is(err, partition.ErrClosed):
			q.stop(partition.ErrNotLeader)
		case errors.Is(err, partition.ErrStorage):
			q.stop(partition.ErrStorage)
		case q.removeIfDone():
			return
		case err != nil:
			q.suspendDeliveries(err)
			pause(q.ctx, changed, backoff.Pause(failures, backoffMin, backoffMax))
			failures++
		default:
			select {
			case <-q.work:
			case <-check.C:
				q.q.sendCall(q.q.cfg.Self, call{kind: kindRefresh, key: q.key}, nil)
			case <-q.ctx.Done():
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
func (q *leaderQueue) suspendDeliveries(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.coordinatorErr = err
	if errors.Is(err, group.ErrQueueFenced) {
		q.loaded = false
	}
	q.notifyAndScheduleSave()
}

// syncWithCoordinator sends the group coordinator whichever call is due (load, save or state epoch check), and reports
// whether it sent a call. Any successful call confirms the state epoch, so it answers the checks that were already
// waiting (V4).
func (q *leaderQueue) syncWithCoordinator() (busy bool, err error) {
	q.mu.Lock()
	checks := len(q.checks)
	stateEpoch := q.header.StateEpoch
	epoch := q.header.LeaderEpoch
	loaded := q.loaded
	changed := q.loaded && q.state.Version() > q.savedVersion
	troubled := q.coordinatorErr != nil
	q.mu.Unlock()
	switch {
	case q.ctx.Err() != nil:
		return false, nil
	case !loaded:
		err = q.load()
	case changed:
		err = q.save()
	case checks > 0 || troubled:
		err = q.callCoordinator(call{kind: kindLoad, epoch: epoch, number: stateEpoch}).err
	default:
		return false, nil
	}
	if err == nil {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.coordinatorErr = nil
		q.notifyAndScheduleSave()
		q.resumeCalls(checks, nil)
		q.startDeadLetterWriter()
	}
	return true, err
}

// callCoordinator calls the group's coordinator.
func (q *leaderQueue) callCoordinator(c call) reply {
	t, ok := q.q.cfg.Watch.Image().Topic(q.q.cfg.GroupsTopic)
	if !ok || len(t.Partitions) == 0 {
		return reply{err: group.ErrQueueNotFound}
	}
	c.key = q.key
	p := q.q.callLeader(cluster.TopicPartition{
		Topic:     t.ID,
		Partition: cluster.CoordinatorPartition(q.key.Group, int32(len(t.Partitions))),
	}, c)
	soon, cancel := context.WithTimeout(q.ctx, coordinatorOverdueAfter)
	defer cancel()
	r := p.wait(soon)
	if errors.Is(r.err, context.DeadlineExceeded) {
		q.suspendDeliveries(errCoordinatorOverdue)
		r = p.wait(q.ctx)
	}
	return r
}

func (q *leaderQueue) save() error {
	q.mu.Lock()
	q.header.Sequence++
	version, stored := q.state.Version(), q.state.Stored()
	stored.StateEpoch = q.header.StateEpoch
	stored.LeaderEpoch = q.header.LeaderEpoch
	stored.Sequence = q.header.Sequence
	q.mu.Unlock()
	if err := q.sendSave(stored); err != nil {
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.savedVersion, q.pendingDeadLetters = version, deadLetterRuns(stored)
	q.answerCallsAwaitingSave(nil)
	return nil
}

func (q *leaderQueue) sendSave(stored group.Queue) error {
	err := q.callCoordinator(call{kind: kindSave, bytes: stored.Append(nil)}).err
	q.q.saves.Add(1)
	if err != nil {
		q.q.failedSaves.Add(1)
	}
	return err
}

func deadLetterRuns(stored group.Queue) []group.Run {
	return slices.DeleteFunc(slices.Clone(stored.Runs), func(r group.Run) bool {
		return r.State != group.RunRejected && r.State != group.RunExhausted
	})
}

// load fences earlier leaders and reads the stored queue. If no other leader or reset has changed it since the last
// load, the newer in-memory state is kept, including its record locks.
func (q *leaderQueue) load() error {
	leader, epoch := leaderOf(q.q.cfg.Watch.Image(), partitionOf(q.key))
	if leader != q.q.cfg.Self {
		return group.ErrQueueLeaderFenced
	}
	replica, err := q.q.cfg.Replica(partitionOf(q.key))
	if err == nil && replica != q.replica {
		err = partition.ErrClosed
	}
	if err == nil {
		_, _, err = replica.EpochEnd(epoch, epoch) // fails until the replica has taken its role
	}
	if err != nil {
		return err
	}
	r := q.callCoordinator(call{kind: kindLoad, epoch: epoch})
	if r.err != nil {
		return r.err
	}
	stored, err := group.ParseQueue(r.bytes)
	if err != nil {
		return err
	}
	if stored.Start == cluster.NoOffset {
		if stored.Start, err = q.chooseStartOffset(epoch); err != nil {
			return err
		}
		stored.Sequence++
		if err := q.sendSave(stored); err != nil {
			return err
		}
	}
	// Only this goroutine writes state and header.
	keep := q.state != nil && stored.StateEpoch == q.header.StateEpoch && stored.SavedEpoch <= q.header.LeaderEpoch
	written := stored.SavedEpoch
	if keep {
		written = q.header.LeaderEpoch
	}
	if written == cluster.NoLeaderEpoch || written > epoch {
		written = epoch // the current epoch ends at the log end
	}
	_, end, err := replica.EpochEnd(epoch, written)
	if err != nil {
		return err
	}
	q.installLoadedQueue(stored, keep, end)
	return nil
}

// installLoadedQueue puts a loaded queue into use. It truncates the queue at end, where the log may have diverged.
func (q *leaderQueue) installLoadedQueue(stored group.Queue, keepMemoryState bool, end cluster.Offset) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !keepMemoryState || stored.LeaderEpoch > q.header.LeaderEpoch+1 { // another broker may have led in between
		q.matchesLogSince = stored.LeaderEpoch
	}
	if !keepMemoryState {
		q.answerCallsAwaitingSave(queue.ErrRecordNotLocked)
		q.earlierCounts = q.counts()
		q.savedVersion = 0
		q.deadLetterErr = nil
		q.state = queue.New(stored, q.q.Settings(q.key.Group))
		q.state.Compacted = q.topicIsCompacted()
	}
	if end != cluster.NoOffset {
		q.state.Truncate(end)
	}
	q.state.Trim(q.replica.LogStartOffset())
	q.pendingDeadLetters = deadLetterRuns(stored)
	q.header, q.header.Runs = stored, nil
	_, epoch := leaderOf(q.q.cfg.Watch.Image(), partitionOf(q.key))
	q.loaded = epoch <= stored.LeaderEpoch
}

// chooseStartOffset applies share.auto.offset.reset.
func (q *leaderQueue) chooseStartOffset(epoch cluster.LeaderEpoch) (cluster.Offset, error) {
	ctx, cancel := context.WithTimeout(q.ctx, time.Minute)
	defer cancel()
	list := func(timestamp int64) (cluster.Offset, error) {
		found, err := q.replica.ListOffset(ctx, partition.ListOffsetRequest{
			Timestamp:          timestamp,
			Replica:            cluster.NoBroker,
			CurrentLeaderEpoch: epoch,
		})
		return found.Offset, err
	}
	settings := q.q.Settings(q.key.Group)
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
