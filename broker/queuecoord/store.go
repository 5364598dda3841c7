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
func (lq *leaderQueue) run() {
	check := time.NewTicker(stateEpochCheckInterval)
	defer check.Stop()
	for failures := 0; ; {
		_, changed := lq.q.image()
		switch busy, err := lq.syncWithCoordinator(); {
		case err == nil && busy:
			failures = 0
		case errors.Is(err, group.ErrQueueNotFound):
			lq.stop(err)
		case errors.Is(err, group.ErrQueueLeaderFenced), errors.Is(err, partition.ErrClosed):
			lq.stop(partition.ErrNotLeader)
		case errors.Is(err, partition.ErrStorage):
			lq.stop(partition.ErrStorage)
		case lq.removeIfDone():
			return
		case err != nil:
			lq.suspendDeliveries(err)
			pause(lq.ctx, changed, backoff.Pause(failures, backoffMin, backoffMax))
			failures++
		default:
			select {
			case <-lq.work:
			case <-check.C:
				lq.q.sendCall(lq.q.cfg.Self, call{kind: kindRefresh, key: lq.key}, nil)
			case <-lq.ctx.Done():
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
func (lq *leaderQueue) suspendDeliveries(err error) {
	lq.mu.Lock()
	defer lq.mu.Unlock()
	lq.coordinatorErr = err
	if errors.Is(err, group.ErrQueueFenced) {
		lq.loaded = false
	}
	lq.notifyAndScheduleSave()
}

// syncWithCoordinator sends the group coordinator whichever call is due (load, save or state epoch check), and reports
// whether it sent a call. Any successful call confirms the state epoch, so it answers the checks that were already
// waiting (V4).
func (lq *leaderQueue) syncWithCoordinator() (busy bool, err error) {
	lq.mu.Lock()
	checks := len(lq.checks)
	stateEpoch := lq.header.StateEpoch
	epoch := lq.header.LeaderEpoch
	loaded := lq.loaded
	changed := lq.loaded && lq.state.Version() > lq.savedVersion
	troubled := lq.coordinatorErr != nil
	lq.mu.Unlock()
	switch {
	case lq.ctx.Err() != nil:
		return false, nil
	case !loaded:
		err = lq.load()
	case changed:
		err = lq.save()
	case checks > 0 || troubled:
		err = lq.callCoordinator(call{kind: kindLoad, epoch: epoch, number: stateEpoch}).err
	default:
		return false, nil
	}
	if err == nil {
		lq.mu.Lock()
		defer lq.mu.Unlock()
		lq.coordinatorErr = nil
		lq.notifyAndScheduleSave()
		lq.resumeCalls(checks, nil)
		lq.startDeadLetterWriter()
	}
	return true, err
}

// callCoordinator calls the group's coordinator.
func (lq *leaderQueue) callCoordinator(c call) reply {
	t, ok := lq.q.cfg.Watch.Image().Topic(lq.q.cfg.GroupsTopic)
	if !ok || len(t.Partitions) == 0 {
		return reply{err: group.ErrQueueNotFound}
	}
	c.key = lq.key
	p := lq.q.callLeader(cluster.TopicPartition{
		Topic:     t.ID,
		Partition: cluster.CoordinatorPartition(lq.key.Group, int32(len(t.Partitions))),
	}, c)
	soon, cancel := context.WithTimeout(lq.ctx, coordinatorOverdueAfter)
	defer cancel()
	r := p.wait(soon)
	if errors.Is(r.err, context.DeadlineExceeded) {
		lq.suspendDeliveries(errCoordinatorOverdue)
		r = p.wait(lq.ctx)
	}
	return r
}

func (lq *leaderQueue) save() error {
	lq.mu.Lock()
	lq.header.Sequence++
	version, stored := lq.state.Version(), lq.state.Stored()
	stored.StateEpoch = lq.header.StateEpoch
	stored.LeaderEpoch = lq.header.LeaderEpoch
	stored.Sequence = lq.header.Sequence
	lq.mu.Unlock()
	if err := lq.sendSave(stored); err != nil {
		return err
	}
	lq.mu.Lock()
	defer lq.mu.Unlock()
	lq.savedVersion, lq.pendingDeadLetters = version, deadLetterRuns(stored)
	lq.answerCallsAwaitingSave(nil)
	return nil
}

func (lq *leaderQueue) sendSave(stored group.Queue) error {
	err := lq.callCoordinator(call{kind: kindSave, bytes: stored.Append(nil)}).err
	lq.q.saves.Add(1)
	if err != nil {
		lq.q.failedSaves.Add(1)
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
func (lq *leaderQueue) load() error {
	leader, epoch := leaderOf(lq.q.cfg.Watch.Image(), partitionOf(lq.key))
	if leader != lq.q.cfg.Self {
		return group.ErrQueueLeaderFenced
	}
	replica, err := lq.q.cfg.Replica(partitionOf(lq.key))
	if err == nil && replica != lq.replica {
		err = partition.ErrClosed
	}
	if err == nil {
		_, _, err = replica.EpochEnd(epoch, epoch) // fails until the replica has taken its role
	}
	if err != nil {
		return err
	}
	r := lq.callCoordinator(call{kind: kindLoad, epoch: epoch})
	if r.err != nil {
		return r.err
	}
	stored, err := group.ParseQueue(r.bytes)
	if err != nil {
		return err
	}
	if stored.Start == cluster.NoOffset {
		if stored.Start, err = lq.chooseStartOffset(epoch); err != nil {
			return err
		}
		stored.Sequence++
		if err := lq.sendSave(stored); err != nil {
			return err
		}
	}
	// Only this goroutine writes state and header.
	keep := lq.state != nil && stored.StateEpoch == lq.header.StateEpoch && stored.SavedEpoch <= lq.header.LeaderEpoch
	written := stored.SavedEpoch
	if keep {
		written = lq.header.LeaderEpoch
	}
	if written == cluster.NoLeaderEpoch || written > epoch {
		written = epoch // the current epoch ends at the log end
	}
	_, end, err := replica.EpochEnd(epoch, written)
	if err != nil {
		return err
	}
	// The log's epochs do not show the cut of a recovery, because the store's records may have the same epochs.
	end, _ = lq.q.cfg.Watch.Image().Cuts(partitionOf(lq.key)).Limit(end, written+1)
	lq.installLoadedQueue(stored, keep, end)
	return nil
}

// installLoadedQueue puts a loaded queue into use. It truncates the queue at end, where the log may have diverged.
func (lq *leaderQueue) installLoadedQueue(stored group.Queue, keepMemoryState bool, end cluster.Offset) {
	lq.mu.Lock()
	defer lq.mu.Unlock()
	if !keepMemoryState || stored.LeaderEpoch > lq.header.LeaderEpoch+1 { // another broker may have led in between
		lq.matchesLogSince = stored.LeaderEpoch
	}
	if !keepMemoryState {
		lq.answerCallsAwaitingSave(queue.ErrRecordNotLocked)
		lq.earlierCounts = lq.counts()
		lq.savedVersion = 0
		lq.deadLetterErr = nil
		lq.state = queue.New(stored, lq.q.Settings(lq.key.Group))
		lq.state.Compacted = lq.topicIsCompacted()
	}
	if end != cluster.NoOffset {
		lq.state.Truncate(end)
	}
	lq.state.Trim(lq.replica.LogStartOffset())
	lq.pendingDeadLetters = deadLetterRuns(stored)
	lq.header, lq.header.Runs = stored, nil
	_, epoch := leaderOf(lq.q.cfg.Watch.Image(), partitionOf(lq.key))
	lq.loaded = epoch <= stored.LeaderEpoch
}

// chooseStartOffset applies share.auto.offset.reset.
func (lq *leaderQueue) chooseStartOffset(epoch cluster.LeaderEpoch) (cluster.Offset, error) {
	ctx, cancel := context.WithTimeout(lq.ctx, time.Minute)
	defer cancel()
	list := func(timestamp int64) (cluster.Offset, error) {
		found, err := lq.replica.ListOffset(ctx, partition.ListOffsetRequest{
			Timestamp:          timestamp,
			Replica:            cluster.NoBroker,
			CurrentLeaderEpoch: epoch,
		})
		return found.Offset, err
	}
	settings := lq.q.Settings(lq.key.Group)
	if settings.Reset == group.ResetEarliest {
		return list(partition.EarliestTimestamp)
	}
	// The end is taken first, so a record that arrives during the search is not skipped.
	end, err := list(partition.LatestTimestamp)
	if err != nil || settings.Reset == group.ResetLatest {
		return end, err
	}
	found, err := list(max(lq.q.cfg.Expiry.Now().Add(-settings.ResetAge).UnixMilli(), 0))
	if found == cluster.NoOffset {
		return end, err
	}
	return found, err
}
