package replicas

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"strandline/broker/partition"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/metadata/image"
)

const (
	// concurrentRoleChangesMax bounds the role changes that run in parallel. A role change may block on a write to its
	// log.
	concurrentRoleChangesMax = 16
	// concurrentPromotionsMax bounds the new leaders that read the object store at once.
	concurrentPromotionsMax = 8
)

// roleState is the manager's record of an open replica's role. Its lock orders the
// replica's role changes, and is not held while the store is read.
type roleState struct {
	disk.Mutex
	applied   *image.Partition // the last state that was applied in full
	mayLead   bool             // whether this broker was allowed to lead then (M1)
	mirror    bool             // whether the topic was a mirror topic then
	notified  partition.Leadership
	promoting atomic.Bool    // a goroutine runs finishRoleChange; reading it needs no lock
	hole      cluster.Offset // the first offset of a lost segment, or NoOffset
	heal      *healPlan      // set until a replica that was reopened for healing has a role
	// incomplete is true if records were found missing after the broker registered. It needs no lock.
	incomplete atomic.Bool
	// keepsLogStart is true while hole is set. A log that lost its first segment starts too late, and a checkpoint of
	// that offset would hide the loss from the next start. It needs no lock.
	keepsLogStart atomic.Bool
	// checked is the partition's metadata at the time verifyLeaderFiles last succeeded. It needs no lock.
	checked atomic.Pointer[image.Partition]
}

// runRoleChanges applies leadership changes to the open replicas without delay (M9). runApplier also applies them, but
// it may be busy for seconds opening or deleting logs.
func (m *Manager) runRoleChanges() {
	if !m.awaitFirstReplicatedPartition() {
		return
	}
	changes := changeInbox{self: m.self, kick: make(chan struct{}, 1)}
	defer m.cfg.Watch.Subscribe(changes.onImage)()
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-changes.kick:
		}
		touched := slices.DeleteFunc(changes.take().affectedReplicas(&m.hosted), func(r *replica) bool {
			return r.p == nil
		})
		// Errors are ignored here: the applier handles the same image, and retries and logs any failure.
		parallel(len(touched), concurrentRoleChangesMax, func(i int) { _ = m.applyLatestRole(touched[i]) })
	}
}

// applyLatestRole applies the role from the newest metadata image to an open replica. If a new leader must read the
// object store, the change completes in the background. Errors are retriable.
func (m *Manager) applyLatestRole(r *replica) error {
	defer m.wakeLeadershipWaiters()
	r.role.Lock()
	defer r.role.Unlock()
	finish, err := m.beginRole(r)
	if finish != nil && r.role.promoting.CompareAndSwap(false, true) {
		m.workers.Go(func() { m.finishRoleChange(r) })
	}
	return err
}

// AwaitLeadership waits until LeadershipApplied holds. It returns false if ctx ends first.
func (m *Manager) AwaitLeadership(ctx context.Context, tp cluster.TopicPartition) bool {
	for {
		changed := *m.roleChange.Load()
		if m.LeadershipApplied(tp) {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// wakeLeadershipWaiters wakes the callers of AwaitLeadership.
func (m *Manager) wakeLeadershipWaiters() { close(*m.roleChange.Swap(new(make(chan struct{})))) }

// beginRole does the local part of a role change; r.role is locked.
func (m *Manager) beginRole(r *replica) (finish func(context.Context) error, err error) {
	img := m.cfg.Watch.Image()
	topic, want, ok := img.Partition(r.TopicPartition())
	mayLead := m.mayLead(img)
	switch {
	case !ok, want == r.role.applied && mayLead == r.role.mayLead && topic.IsMirror() == r.role.mirror:
		return nil, nil
	case want.Leader == m.self && !mayLead, !slices.Contains(want.Replicas, m.self):
		r.p.Resign()
	case r.role.hole != cluster.NoOffset && (!mayLead || want.Leader == cluster.NoBroker || r.failure() != nil):
		// The replica has lost a segment. Keep its remaining records untouched until the controller has elected a leader.
	case m.needsLeaderCheck(r, want):
		from := r.p.RefetchPoint(r.role.hole)
		return func(ctx context.Context) error {
			err := m.verifyLeaderFiles(ctx, want.Leader, r.TopicPartition(), from)
			if err == nil {
				r.role.checked.Store(want)
			}
			return err
		}, nil
	default:
		if err := m.lowerCheckpointsAfterLoss(r); err != nil {
			return nil, err
		}
		finish, err = r.p.BeginRole(partition.Leadership{
			Leader:           want.Leader,
			LeaderEpoch:      want.LeaderEpoch,
			PartitionEpoch:   want.PartitionEpoch,
			SameLeaderEpochs: want.SameLeaderEpochs,
			CutEpoch:         img.Cuts(r.TopicPartition()).LastEpoch(),
			Replicas:         want.Replicas,
			ISR:              want.ISR,
			ELR:              want.ELR,
			Adding:           want.Adding,
			MinISR:           int(want.MinISR),
			Bucket:           topic.Bucket(),
			Mirror:           topic.IsMirror(),
		})
		if err == nil {
			err = m.refetchLostSegment(r, want)
		}
		if err == nil {
			err = m.refetchDamaged(r, want)
		}
	}
	if errors.Is(err, partition.ErrStorage) || errors.Is(err, partition.ErrClosed) {
		return nil, nil // offline; another try would not help
	}
	r.role.applied = nil
	if err != nil {
		return nil, err
	}
	if finish == nil {
		r.role.applied = want
		r.role.mayLead = mayLead
		r.role.mirror = topic.IsMirror()
	}
	if len(want.Replicas) > 1 {
		m.replicatedOnce.Do(func() { close(m.replicated) })
	}
	m.notifyRoleChanged(r)
	return finish, nil
}

// needsLeaderCheck reports whether verifyLeaderFiles must run first, because refetchLostSegment is about to remove
// records; r.role is locked.
func (m *Manager) needsLeaderCheck(r *replica, want *image.Partition) bool {
	removes := r.role.hole != cluster.NoOffset && r.role.hole < r.p.LogEndOffset() && !slices.Contains(want.ISR, m.self)
	return removes && m.cfg.CheckReplica != nil && r.role.checked.Load() != want
}

// finishRoleChange runs the slow part of a role change: it reads the object store for a new leader, or has a damaged
// follower's leader verify its files. It retries until the replica has a role.
func (m *Manager) finishRoleChange(r *replica) {
	for reported := false; ; {
		select {
		case m.promotions <- struct{}{}:
		case <-m.ctx.Done():
			return
		}
		r.role.Lock()
		finish, err := m.beginRole(r)
		done := finish == nil && err == nil
		r.role.promoting.Store(!done)
		r.role.Unlock()
		if finish != nil {
			err = finish(m.ctx)
		}
		<-m.promotions
		m.wakeLeadershipWaiters()
		if done || m.ctx.Err() != nil {
			return
		}
		if err == nil {
			continue
		}
		if !reported {
			reported = true
			m.cfg.Logger.Warn("replica cannot take its role yet",
				"topic", r.Key.Topic, "partition", r.Key.Partition, "err", err)
		}
		if !chans.Sleep(m.ctx, failedReplicaRetryInterval) {
			return
		}
	}
}

// StoreWait names the reason and the remedy while replicas cannot lead before they have read the object store.
// Otherwise it returns "". It never waits for I/O.
func (m *Manager) StoreWait() string {
	img, waiting := m.cfg.Watch.Image(), 0
	for tp, r := range m.hosted.all() {
		if _, want, ok := img.Partition(tp); ok && want.Leader == m.self && r.p != nil && r.role.promoting.Load() {
			waiting++
		}
	}
	if waiting == 0 {
		return ""
	}
	return fmt.Sprintf("%d partitions wait for the object store, because their logs lack records that it has, "+
		"as after a restore; make the store available, and they go on by themselves", waiting)
}

// notifyRoleChanged notifies Config.Replication of a new leader or epoch; r.role is locked.
func (m *Manager) notifyRoleChanged(r *replica) {
	now, told := r.p.Role(), r.role.notified
	if m.cfg.Replication == nil || (now.Leader == told.Leader && now.LeaderEpoch == told.LeaderEpoch) {
		return
	}
	r.role.notified = now
	m.notifyMu.Lock()
	defer m.notifyMu.Unlock()
	if hosted := m.hosted.lookup(r.TopicPartition()); hosted != nil && hosted.p == r.p {
		m.cfg.Replication.RoleChanged(r.p)
	}
}

// notifyRemoved notifies Config.Replication of a replica that is no longer hosted.
func (m *Manager) notifyRemoved(tp cluster.TopicPartition) {
	if m.cfg.Replication != nil {
		m.notifyMu.Lock()
		defer m.notifyMu.Unlock()
		m.cfg.Replication.Removed(tp)
	}
}
