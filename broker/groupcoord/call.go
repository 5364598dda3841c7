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
	"strandline/internal/chans"
	"strandline/internal/errkind"
)

// loadingPauseMax is the longest of the doubling pauses while a partition loads. They add up to about a second.
const loadingPauseMax = 512 * time.Millisecond

// pendingCall is a request waiting for its reply from the goroutine that owns the group's offsets partition.
type pendingCall struct {
	done chan group.Reply // capacity 1, so the shard never blocks
}

// shardRequestFunc handles a request on the goroutine that owns an offsets partition. The reply must carry token.
type shardRequestFunc func(s *shard, now time.Time, tx *coordruntime.Tx, token group.RequestToken)

// runOnGroup runs ev on the goroutine that owns the group's offsets partition, and waits for the reply. It gives up
// when ctx ends or the timeout, if positive, expires. It waits briefly for a partition that is loading.
func (g *Groups) runOnGroup(
	ctx context.Context, groupID string, timeout time.Duration, ev shardRequestFunc,
) (group.Reply, error) {
	p, err := g.offsetsPartitionFor(groupID)
	if err != nil {
		return group.Reply{}, err
	}
	return retryWhileLoading(ctx, func() (group.Reply, error) { return g.runOnPartition(ctx, p, timeout, ev) })
}

// retryWhileLoading repeats call for about a second while it fails with ErrCoordinatorLoading, as it does for a
// cluster's first group. After that error, kafkajs reports a crash or fails its transaction, and other clients pause
// for seconds.
func retryWhileLoading[T any](ctx context.Context, call func() (T, error)) (T, error) {
	for pause := time.Millisecond; ; pause *= 2 {
		r, err := call()
		if !errors.Is(err, group.ErrCoordinatorLoading) || pause > loadingPauseMax || !chans.Sleep(ctx, pause) {
			return r, err
		}
	}
}

func (g *Groups) runOnPartition(
	ctx context.Context, p int32, timeout time.Duration, ev shardRequestFunc,
) (group.Reply, error) {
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
		return group.Reply{}, errkind.Errorf(group.ErrCoordinatorNotAvailable,
			"the coordinator gave no answer in %s", timeout)
	case <-ctx.Done():
		return group.Reply{}, ctx.Err()
	}
}

// toGroupError maps log and view errors to retriable coordinator errors. It includes the cause's text but does not wrap
// it, because the cause would map to a Kafka code that consumers do not retry. Other errors indicate corruption, an
// oversized group or a bug, and are returned unchanged.
func toGroupError(err error) error {
	kind := error(nil)
	switch {
	case errors.Is(err, coordruntime.ErrLoading):
		kind = group.ErrCoordinatorLoading
	case errors.Is(err, coordruntime.ErrNotCoordinator), errors.Is(err, coordruntime.ErrClosed),
		errors.Is(err, partition.ErrNotLeader), errors.Is(err, partition.ErrClosed),
		errors.Is(err, partition.ErrFencedLeaderEpoch),
		errors.Is(err, partition.ErrStorage), errors.Is(err, partition.ErrDiskFull):
		kind = group.ErrNotCoordinator
	case errors.Is(err, coordruntime.ErrBusy), errors.Is(err, partition.ErrNotEnoughReplicas),
		errors.Is(err, partition.ErrNotEnoughReplicasAfterAppend):
		kind = group.ErrCoordinatorNotAvailable
	default:
		return err
	}
	return errkind.Errorf(kind, "%s", err.Error())
}
