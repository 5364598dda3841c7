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
func (l *Leadership) Follow(lease Lease) (cancel func()) {
	l.Lease = lease
	return l.cfg.Metadata.Subscribe(func(img *image.Image, _ *image.Delta) {
		l.changed.Store(new(time.Now()))
		if b, ok := img.Broker(l.cfg.Self); !ok || !b.Active() || b.Epoch != lease.Epoch() {
			l.rejoined.Store(false)
			lease.HeartbeatNow()
		}
	})
}

// DiskHung reports whether one of this broker's disks hangs. It is always false for a broker that is not part of a
// cluster.
func (l *Leadership) DiskHung() bool {
	return l.cfg.Disks.Condition() == cluster.Unhealthy && l.cfg.Metadata.Image().Clustered()
}

// BlockedByHungDisk reports whether an append to a partition would wait for a hung disk.
func (l *Leadership) BlockedByHungDisk(tp cluster.TopicPartition) bool {
	if !l.DiskHung() {
		return false
	}
	dir, ok := l.cfg.Roles.DirOf(tp)
	return ok && l.cfg.Disks.Blocks(dir)
}

// ConfirmMetadataCurrent waits up to a second for the metadata image to catch up with the controller, and reports
// whether it did.
func (l *Leadership) ConfirmMetadataCurrent(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return l.cfg.Metadata.CatchUp(ctx) == nil
}

// AwaitRole waits briefly for a newly elected local replica to take the leader role, and reports whether it is leader.
func (l *Leadership) AwaitRole(tp cluster.TopicPartition) bool {
	if !l.Leads(tp) {
		return false
	}
	ctx, cancel := context.WithDeadline(context.Background(), l.changed.Load().Add(roleChangeTimeout))
	defer cancel()
	return l.cfg.Roles.AwaitLeadership(ctx, tp) && l.Leads(tp)
}

// Ready runs the readiness checks that apply only to a broker in a cluster.
func (l *Leadership) Ready() (bool, []string) {
	for replica := range l.cfg.Replicas {
		tp := replica.TopicPartition()
		sure := l.Leads(tp)
		if _, p, ok := l.cfg.Metadata.Image().Partition(tp); ok && p.Leader == l.cfg.Self && !sure {
			return false, []string{
				"broker: cut off from the controller and the other replicas, which may have taken over its partitions",
			}
		}
	}
	return l.checkReplicasInSync()
}

// checkReplicasInSync is the readiness check that this broker's replicas have rejoined their ISRs, which a rolling
// restart waits for. It ignores replicas that are leaderless, offline or still being added, since waiting would not
// help them.
func (l *Leadership) checkReplicasInSync() (bool, []string) {
	if l.rejoined.Load() {
		return true, nil
	}
	img, self := l.cfg.Metadata.Image(), l.cfg.Self
	behind, example := 0, ""
	for replica := range l.cfg.Replicas {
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
	l.rejoined.Store(true)
	return true, nil
}
