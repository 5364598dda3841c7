package status

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"strandline/broker/replicas"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// openingGrace lets a few new replicas open, so that a check right after `topic create` passes.
const openingGrace = 250 * time.Millisecond

// openingReplicas counts the replicas that this broker has yet to open, or to lead.
func (r *Reporter) openingReplicas(ctx context.Context) int {
	applied := func(tp cluster.TopicPartition) bool {
		_, err := r.Replicas.Get(tp)
		return !errors.Is(err, replicas.ErrUnknownPartition) && r.Replicas.LeadershipApplied(tp)
	}
	count := countOpening(r.Meta.Image().Topics(), r.Self, applied)
	if count > 0 && chans.Sleep(ctx, openingGrace) {
		return countOpening(r.Meta.Image().Topics(), r.Self, applied)
	}
	return count
}

// countOpening looks only at replicas that the metadata shows as healthy. PartitionHealth reports the others.
func countOpening(
	topics iter.Seq[*image.Topic], self cluster.BrokerID, applied func(cluster.TopicPartition) bool,
) (count int) {
	for t := range topics {
		for i, p := range t.Partitions {
			healthy := t.Hold != cluster.HoldOffline && p.Leader != cluster.NoBroker && slices.Contains(p.ISR, self)
			if healthy && !applied(cluster.TopicPartition{Topic: t.ID, Partition: int32(i)}) {
				count++
			}
		}
	}
	return count
}
