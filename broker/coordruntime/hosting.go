package coordruntime

import (
	"errors"
	"fmt"
	"maps"
	"sync/atomic"
	"time"

	"strandline/broker/partition"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/store"
)

const (
	// retryInterval is the delay before a failed replica is retried.
	retryInterval = time.Second
	// syncInterval is how often the views are synced to disk. A power loss can undo this much of their progress.
	syncInterval = 5 * time.Second
	// followerChunksPerTurnMax bounds the log chunks applied to one follower's view before the next follower gets its
	// turn.
	followerChunksPerTurnMax = 16
)

// replica is the runtime's state for one local replica of the internal topic.
type replica struct {
	tp cluster.TopicPartition
	p  Partition
	// viewLock is a mutex in the form of a channel with one token. Only the goroutine that holds the token may advance
	// the view (C3). If the partition is hosted again, the new replica reuses the channel.
	viewLock chan struct{}
	view     *view // used while following; guarded by viewLock
	// applied is the log offset that the view has reached, or -1 if unknown.
	applied atomic.Int64
	// stuck is the high watermark at which a read last found no complete batch to apply.
	stuck    atomic.Int64
	unhosted atomic.Bool // the replica has been removed from this broker
	// caughtUp: the view has reached the high watermark since the watcher's last tick.
	// It is set only with Config.LazyFollowers.
	caughtUp atomic.Bool

	// Runtime.mu guards the fields below.
	shard   *shard
	busy    bool // an applier goroutine is working on the view
	retryAt time.Time
	lastErr string
}

// Host registers a local replica, replacing any earlier one of the partition. It
// does not block.
func (r *Runtime) Host(p Partition) {
	rep := &replica{tp: p.TopicPartition(), p: p}
	rep.applied.Store(-1)
	rep.stuck.Store(-1)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.closed {
		return
	}
	if old := r.mu.replicas[rep.tp]; old != nil {
		rep.viewLock = old.viewLock
		r.unhostLocked(old)
	} else {
		rep.viewLock = make(chan struct{}, 1)
		rep.viewLock <- struct{}{}
	}
	r.mu.replicas[rep.tp] = rep
	p.AddWaiter(r.woken)
	r.wakeReplicaWatcher()
}

// Unhost unregisters a replica and drops its view. It does not block.
func (r *Runtime) Unhost(tp cluster.TopicPartition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if rep := r.mu.replicas[tp]; rep != nil {
		r.unhostLocked(rep)
		r.wakeReplicaWatcher()
	}
}

func (r *Runtime) unhostLocked(rep *replica) {
	rep.unhosted.Store(true)
	rep.p.RemoveWaiter(r.woken)
	if rep.shard != nil {
		rep.shard.wake()
	}
}

func (r *Runtime) wakeReplicaWatcher() { chans.Signal(r.kick) }

// watchReplicas starts a shard for each replica that leads, and an applier for each follower whose view lags.
func (r *Runtime) watchReplicas() {
	tick := time.NewTicker(retryInterval)
	defer tick.Stop()
	for {
		r.checkReplicas()
		select {
		case <-r.woken.C:
		case <-r.kick:
		case <-tick.C:
			r.mu.Lock()
			for _, rep := range r.mu.replicas {
				rep.caughtUp.Store(false)
			}
			r.mu.Unlock()
		case <-r.closing:
			return
		}
	}
}

func (r *Runtime) checkReplicas() {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, rep := range r.mu.replicas {
		if r.mu.closed {
			return
		}
		if rep.shard != nil || rep.busy || now.Before(rep.retryAt) {
			continue
		}
		if rep.unhosted.Load() {
			r.startApplierLocked(rep, r.dropView)
			continue
		}
		st := rep.p.LogState()
		switch {
		case st.Offline != nil:
		case st.Leading:
			r.startShardLocked(rep, st.LeaderEpoch)
		case !rep.caughtUp.Load() && rep.viewIsBehind(st):
			r.startApplierLocked(rep, r.advanceFollowerView)
		}
	}
}

// viewIsBehind reports whether the view lags behind the high watermark or lies outside the log.
func (rep *replica) viewIsBehind(st partition.LogState) bool {
	at := cluster.Offset(rep.applied.Load())
	return (at < st.HighWatermark && st.HighWatermark != cluster.Offset(rep.stuck.Load())) || at < st.LogStartOffset ||
		at > st.LogEndOffset
}

// startShardLocked starts the shard of a replica that has become leader.
func (r *Runtime) startShardLocked(rep *replica, epoch cluster.LeaderEpoch) {
	s := newShard(r, rep, epoch)
	rep.shard = s
	rep.p.RemoveWaiter(r.woken) // the shard registers its own waiter
	r.setLeaderShardLocked(rep.tp.Partition, s)
	r.workers.Go(func() {
		err := s.run()
		r.mu.Lock()
		defer r.mu.Unlock()
		rep.shard = nil
		if (*r.led.Load())[rep.tp.Partition] == s {
			r.setLeaderShardLocked(rep.tp.Partition, nil)
		}
		if !rep.unhosted.Load() {
			rep.p.AddWaiter(r.woken)
		}
		r.recordWorkerExitLocked(rep, err)
	})
}

func (r *Runtime) setLeaderShardLocked(partition int32, s *shard) {
	led := maps.Clone(*r.led.Load())
	if s == nil {
		delete(led, partition)
	} else {
		led[partition] = s
	}
	r.led.Store(&led)
}

// startApplierLocked runs work on a new goroutine, unless Limits.Appliers such goroutines are already running.
func (r *Runtime) startApplierLocked(rep *replica, work func(*replica) error) {
	select {
	case r.slots <- struct{}{}:
	default:
		return // releasing a slot wakes the watcher
	}
	rep.busy = true
	r.workers.Go(func() {
		err := work(rep)
		<-r.slots
		r.mu.Lock()
		defer r.mu.Unlock()
		rep.busy = false
		r.recordWorkerExitLocked(rep, err)
	})
}

// recordWorkerExitLocked records why a leader's shard or a follower's applier goroutine stopped.
func (r *Runtime) recordWorkerExitLocked(rep *replica, err error) {
	defer r.wakeReplicaWatcher()
	if errors.Is(err, errViewInUse) {
		rep.retryAt = time.Now().Add(retryInterval)
		return
	}
	if now := r.mu.replicas[rep.tp]; now != nil && now != rep {
		now.retryAt = time.Time{} // the new replica may have waited for viewLock
	}
	if err == nil || errors.Is(err, ErrNotCoordinator) || errors.Is(err, ErrClosed) {
		rep.lastErr = ""
		return
	}
	rep.retryAt = time.Now().Add(retryInterval)
	if errors.Is(err, errViewReplaced) || errors.Is(err, store.ErrClosed) || errors.Is(err, partition.ErrClosed) ||
		rep.lastErr == err.Error() {
		return
	}
	rep.lastErr = err.Error()
	r.cfg.Logger.Error("a coordinator's view cannot follow its log; it is tried again",
		"topic", r.cfg.Topic, "partition", rep.tp.Partition, "err", err)
}

// advanceFollowerView applies newly committed batches to a follower's view.
func (r *Runtime) advanceFollowerView(rep *replica) (err error) {
	select {
	case <-rep.viewLock:
	default:
		return errViewInUse
	}
	defer func() {
		if err != nil {
			rep.view = nil
		}
		rep.viewLock <- struct{}{}
	}()
	if rep.view == nil || rep.view.db != r.cfg.Views.db.Load() {
		if rep.view, err = r.openView(rep); err != nil {
			return err
		}
	}
	for range followerChunksPerTurnMax {
		st := rep.p.LogState()
		if r.closed() || rep.unhosted.Load() || st.Leading || st.Offline != nil {
			return nil
		}
		more, err := r.advanceView(rep, rep.view, st)
		if err != nil {
			return err
		}
		if !more {
			rep.stuck.Store(int64(st.HighWatermark))
			rep.caughtUp.Store(r.cfg.LazyFollowers)
			return nil
		}
	}
	return nil
}

// dropView drops the view of a replica that is not hosted any more.
func (r *Runtime) dropView(rep *replica) error {
	select {
	case <-rep.viewLock:
		defer func() { rep.viewLock <- struct{}{} }()
	default:
		return errViewInUse
	}
	r.mu.Lock()
	current := r.mu.replicas[rep.tp] == rep
	r.mu.Unlock()
	if !current {
		return nil // the partition is hosted here again
	}
	if err := r.cfg.Views.drop(rep.tp); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.replicas[rep.tp] == rep {
		delete(r.mu.replicas, rep.tp)
	}
	return nil
}

// openView opens a replica's view. The caller holds the replica's viewLock.
func (r *Runtime) openView(rep *replica) (*view, error) {
	rep.applied.Store(-1)
	rep.stuck.Store(-1)
	return openView(r.cfg.Views, rep.tp, r.cfg.Schema, &rep.applied)
}

// advanceView applies the next committed batches to a view, after resetting the view if it does not match the log (C1).
// It reports whether more batches may be left to apply.
func (r *Runtime) advanceView(rep *replica, v *view, st partition.LogState) (more bool, err error) {
	if why := v.mismatchReason(st, rep.p); why != "" {
		if v.hasPosition {
			if v.rebuiltFor != nil && *v.rebuiltFor == logRemovalsOf(rep.p.LogState()) {
				return false, fmt.Errorf("%w: %s", errRebuiltViewMismatch, why)
			}
			now := logRemovalsOf(st)
			v.rebuiltFor = &now
			r.rebuilt.Add(1)
			r.cfg.Logger.Info("a coordinator's view is built again, because its log was truncated or compacted",
				"topic", r.cfg.Topic,
				"partition", rep.tp.Partition, "view_at", v.next, "leader_epoch", v.epoch, "reason", why)
		}
		if err := v.resetToLogStart(st); err != nil {
			return false, err
		}
	}
	if v.next >= st.HighWatermark {
		return false, nil
	}
	more, err = v.advance(rep.p, r.cfg.Limits.ApplyBytes)
	if errors.Is(err, partition.ErrOffsetOutOfRange) && logRemovalsOf(rep.p.LogState()) != logRemovalsOf(st) {
		return true, nil // the next step compares the view with the changed log
	}
	return more && v.next < st.HighWatermark, err
}

// maintainViews syncs the views periodically, and replaces their database if it is damaged.
func (r *Runtime) maintainViews() {
	tick := time.NewTicker(retryInterval)
	defer tick.Stop()
	synced, db := time.Now(), r.cfg.Views.db.Load()
	for {
		select {
		case <-r.cfg.Views.damageFound:
		case <-tick.C:
		case <-r.closing:
			return
		}
		r.cfg.Views.replaceDamaged()
		if live := r.cfg.Views.db.Load(); live != db { // the database was replaced, perhaps by another topic's runtime
			db = live
			r.reopenViews()
		}
		if now := time.Now(); now.Sub(synced) >= syncInterval {
			synced = now
			if err := r.cfg.Views.Sync(); err != nil {
				r.cfg.Logger.Error("coordinators' views cannot be synced", "err", err)
			}
		}
	}
}

// reopenViews makes all shards and appliers switch to a replacement database.
func (r *Runtime) reopenViews() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, rep := range r.mu.replicas {
		if rep.shard != nil {
			rep.shard.wake()
		} else {
			rep.applied.Store(-1)
		}
	}
	r.wakeReplicaWatcher()
}
