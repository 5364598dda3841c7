package lifecycle

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// roleChangeTimeout is how long after a change of the image a request may wait for a replica
// to take its new role.
const roleChangeTimeout = 250 * time.Millisecond

// Leadership says which partitions this broker is sure to lead. It implements api.Leadership.
type Leadership struct {
	Lease
	cfg     HandoverConfig
	changed atomic.Pointer[time.Time] // when the image last changed
	// rejoined says that the broker has been in all its ISRs since it was last inactive.
	rejoined atomic.Bool
}

// NewLeadership returns a Leadership. Only DiskHung may be called before Follow.
func NewLeadership(cfg HandoverConfig) *Leadership {
	s := &Leadership{cfg: cfg}
	s.changed.Store(&time.Time{})
	return s
}

// Follow sets the broker's lease and subscribes to metadata changes until cancel is called.
func (s *Leadership) Follow(lease Lease) (cancel func()) {
	s.Lease = lease
	return s.cfg.Metadata.Subscribe(func(img *image.Image, _ *image.Delta) {
		s.changed.Store(new(time.Now()))
		if b, ok := img.Broker(s.cfg.Self); !ok || !b.Active() || b.Epoch != lease.Epoch() {
			s.rejoined.Store(false)
			lease.HeartbeatNow()
		}
	})
}

// DiskHung reports whether one of this broker's disks hangs. It is always false for a broker that is not part of a cluster.
func (s *Leadership) DiskHung() bool {
	return s.cfg.Disks.Condition() == cluster.Unhealthy && s.cfg.Metadata.Image().Clustered()
}

// BlockedByHungDisk reports whether an append to a partition would wait for a hung disk.
func (s *Leadership) BlockedByHungDisk(tp cluster.TopicPartition) bool {
	if !s.DiskHung() {
		return false
	}
	dir, ok := s.cfg.Roles.DirOf(tp)
	return ok && s.cfg.Disks.Blocks(dir)
}

// ConfirmMetadataCurrent waits up to a second for the metadata image to catch up with the controller, and reports whether it did.
func (s *Leadership) ConfirmMetadataCurrent(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return s.cfg.Metadata.CatchUp(ctx) == nil
}

// AwaitRole waits briefly for a newly elected local replica to take the leader role, and reports whether it is leader.
func (s *Leadership) AwaitRole(tp cluster.TopicPartition) bool {
	if !s.Leads(tp) {
		return false
	}
	ctx, cancel := context.WithDeadline(context.Background(), s.changed.Load().Add(roleChangeTimeout))
	defer cancel()
	return s.cfg.Roles.AwaitLeadership(ctx, tp) && s.Leads(tp)
}

// Ready runs the readiness checks that apply only to a broker in a cluster.
func (s *Leadership) Ready() (bool, []string) {
	for replica := range s.cfg.Replicas {
		tp := replica.TopicPartition()
		sure := s.Leads(tp)
		if _, p, ok := s.cfg.Metadata.Image().Partition(tp); ok && p.Leader == s.cfg.Self && !sure {
			return false, []string{"broker: cut off from the controller and the other replicas, which may have taken over its partitions"}
		}
	}
	return s.checkReplicasInSync()
}

// checkReplicasInSync is the readiness check that this broker's replicas have rejoined their ISRs, which a rolling restart waits for. It
// ignores replicas that are leaderless, offline or still being added, since waiting would not help them.
func (s *Leadership) checkReplicasInSync() (bool, []string) {
	if s.rejoined.Load() {
		return true, nil
	}
	img, self := s.cfg.Metadata.Image(), s.cfg.Self
	behind, example := 0, ""
	for replica := range s.cfg.Replicas {
		tp := replica.TopicPartition()
		_, p, ok := img.Partition(tp)
		if !ok || p.Leader == cluster.NoBroker {
			continue
		}
		outOfSync := slices.Contains(p.Replicas, self) && !slices.Contains(p.ISR, self)
		beingAdded := slices.Contains(p.Adding, self)
		if outOfSync && !beingAdded && replica.Status().Offline == nil {
			behind++
			example = fmt.Sprintf("%s-%d", replica.Topic(), tp.Partition)
		}
	}
	if behind > 0 {
		return false, []string{fmt.Sprintf("replication: %d replicas are not in sync yet, such as %s", behind, example)}
	}
	s.rejoined.Store(true)
	return true, nil
}
