package txnroute

import (
	"context"
	"slices"

	"strandline/broker/partition"
	"strandline/broker/txn"
	"strandline/internal/cluster"
	"strandline/internal/peer/ordered"
	"strandline/internal/varint"
)

// acceptStream serves the calls of another broker's stream, without blocking (R5).
func (r *Router) acceptStream(ctx context.Context, _ cluster.BrokerID) ordered.CallHandler {
	return func(in *varint.Reader, send func(ordered.BodyAppender)) {
		answer := func(outcome reply) { send(outcome.appendTo) }
		switch in.Byte() {
		case kindMarkers:
			c := readMarkerCall(in)
			if !in.Failed() {
				r.serveMarkers(ctx, c, answer)
			}
		case kindVerify:
			if c := readVerifyCall(in); !in.Failed() && !r.spawn(func() { answer(r.serveVerify(ctx, c)) }) {
				answer(uniformReply(len(c.Partitions), errBusy))
			}
		default:
			answer(nil)
		}
	}
}

// spawn serves a call on its own goroutine, unless there are too many.
func (r *Router) spawn(serve func()) bool {
	if r.serving.Add(1) > callsInFlightMax {
		r.serving.Add(-1)
		r.cfg.LimitHit(LimitCalls)
		return false
	}
	r.workers.Go(func() {
		defer r.serving.Add(-1)
		serve()
	})
	return true
}

// serveMarkers starts to write markers on this broker. It does not block.
func (r *Router) serveMarkers(ctx context.Context, c markerCall, answer func(reply)) {
	if err := r.startMarkerAppends(ctx, c, answer); err != nil {
		answer(uniformReply(len(c.to), err))
	}
}

// startMarkerAppends starts appending a call's markers in the background. It fails if an earlier call for the same
// producer is still appending (R3), or if a newer coordinator has fenced the sender (R4).
func (r *Router) startMarkerAppends(ctx context.Context, c markerCall, answer func(reply)) error {
	_, current := coordinatorOf(r.cfg.Watch.Image(), c.TransactionalID)
	epoch := cluster.LeaderEpoch(c.CoordinatorEpoch)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case ctx.Err() != nil || r.ctx.Err() != nil:
		return errUnreachable
	case epoch < max(current.epoch, r.newestEpochs[current.tp]):
		return partition.ErrCoordinatorFenced
	case r.appending[c.ProducerID] || !r.spawn(func() { r.appendMarkers(ctx, c, answer) }):
		return errBusy
	}
	r.appending[c.ProducerID] = true
	if !current.tp.Topic.IsZero() {
		r.newestEpochs[current.tp] = epoch
	}
	return nil
}

// appendMarkers appends all markers of a call, and then waits until they are committed. Failed appends are reported in
// an early reply, so that their retries need not wait for a slow partition.
func (r *Router) appendMarkers(ctx context.Context, c markerCall, answer func(reply)) {
	outcome := make(reply, len(c.to))
	acks := make([]Ack, len(c.to))
	refused := false
	for i, t := range c.to {
		acks[i], outcome[i] = r.cfg.Logs.AppendMarker(t.tp, t.epoch, c.Marker)
		refused = refused || outcome[i] != nil
		if acks[i] != nil {
			outcome[i] = errMarkerPending
		}
	}
	r.mu.Lock()
	delete(r.appending, c.ProducerID)
	r.mu.Unlock()
	if refused && outcome.has(errMarkerPending) {
		answer(slices.Clone(outcome))
	}
	for i, ack := range acks {
		if ack == nil {
			continue
		}
		select {
		case <-ack.Done():
			outcome[i] = ack.Err()
		case <-ctx.Done():
			return
		case <-r.ctx.Done():
			return
		}
	}
	answer(outcome)
}

// serveVerify passes a verification to the local coordinator, but only if the caller's metadata agrees with ours. The
// coordinator tracks topics by name, so with stale metadata it would send the marker to a deleted topic of the same
// name.
func (r *Router) serveVerify(ctx context.Context, c verifyCall) reply {
	n, img := len(c.Partitions), r.cfg.Watch.Image()
	if broker, current := coordinatorOf(img, c.TransactionalID); broker != r.cfg.Self || current.epoch < c.epoch {
		return uniformReply(n, txn.ErrNotCoordinator)
	}
	for i, id := range c.topics {
		if _, _, ok := img.Partition(cluster.TopicPartition{Topic: id, Partition: c.Partitions[i].Partition}); !ok &&
			!id.IsZero() {
			return uniformReply(n, txn.ErrCoordinatorLoading)
		}
	}
	coordinator := r.coordinator.Load()
	if coordinator == nil {
		return uniformReply(n, txn.ErrCoordinatorLoading)
	}
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	if outcome := (*coordinator).Verify(ctx, c.Verification); outcome != nil {
		return outcome
	}
	return make(reply, n)
}
