package groupcoord

import (
	"context"
	"errors"
	"fmt"
	"time"

	"strandline/broker/coordruntime"
	"strandline/broker/group"
	"strandline/broker/partition"
	"strandline/broker/quota"
)

// pendingCall is a request that waits for its reply from a shard.
type pendingCall struct {
	done chan group.Reply // capacity 1, so the shard never blocks
}

// event is the work that a call runs on a shard. token identifies the call.
type event func(s *shard, now time.Time, tx *coordruntime.Tx, token group.RequestToken)

// runOnGroup runs an event on a group's shard and waits for the reply, until ctx ends or a
// positive timeout passes.
func (g *Groups) runOnGroup(ctx context.Context, groupID string, timeout time.Duration, ev event) (group.Reply, error) {
	p, err := g.partition(groupID)
	if err != nil {
		return group.Reply{}, err
	}
	return g.runOnPartition(ctx, p, timeout, ev)
}

func (g *Groups) runOnPartition(ctx context.Context, p int32, timeout time.Duration, ev event) (group.Reply, error) {
	c := &pendingCall{done: make(chan group.Reply, 1)}
	err := g.runtime.Do(p, func(now time.Time, m coordruntime.Machine, tx *coordruntime.Tx) {
		defer quota.FromContext(ctx).MeasureWork().End()
		s, ok := m.(*shard)
		if !ok {
			c.done <- group.Reply{Err: fmt.Errorf("coordinator ran %T", m)}
			return
		}
		s.beginEvent(now)
		ev(s, now, tx, s.registerCall(c))
	})
	if err != nil {
		return group.Reply{}, toGroupError(err)
	}
	var late <-chan time.Time
	if timeout > 0 {
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		late = timer.C
	}
	select {
	case r := <-c.done:
		return r, r.Err
	case <-late:
		return group.Reply{}, fmt.Errorf("%w: no answer in %s", group.ErrCoordinatorNotAvailable, timeout)
	case <-ctx.Done():
		return group.Reply{}, ctx.Err()
	}
}

// toGroupError maps log and view errors to group errors. The remaining ones mean
// corruption, an oversized group or a bug. It keeps only the cause's text: the cause
// has a Kafka code of its own, which consumers would not retry.
func toGroupError(err error) error {
	kind := error(nil)
	switch {
	case errors.Is(err, coordruntime.ErrLoading):
		kind = group.ErrCoordinatorLoading
	case errors.Is(err, coordruntime.ErrNotCoordinator), errors.Is(err, coordruntime.ErrClosed),
		errors.Is(err, partition.ErrNotLeader), errors.Is(err, partition.ErrClosed), errors.Is(err, partition.ErrFencedLeaderEpoch),
		errors.Is(err, partition.ErrStorage), errors.Is(err, partition.ErrDiskFull):
		kind = group.ErrNotCoordinator
	case errors.Is(err, coordruntime.ErrBusy), errors.Is(err, partition.ErrNotEnoughReplicas), errors.Is(err, partition.ErrNotEnoughReplicasAfterAppend):
		kind = group.ErrCoordinatorNotAvailable
	default:
		return err
	}
	return fmt.Errorf("%w: %s", kind, err.Error())
}
