package moves

import (
	"math/rand/v2"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/placement"
)

// ReplicaLimits maps brokers to their maximum replica counts, and overrides the limits in the image. The image's limits
// may be outdated. A nil map overrides none.
type ReplicaLimits map[cluster.BrokerID]int

// Of returns a broker's limit of replicas, or 0 if it has none.
func (l ReplicaLimits) Of(b *image.Broker) int {
	if limit := l[b.ID]; limit > 0 {
		return limit
	}
	return b.ReplicaLimit()
}

// Capacity returns the replica count and limit of each broker that has a limit. The counts include replicas that a
// reassignment is adding or removing.
func Capacity(img *image.Image, limits ReplicaLimits) placement.Capacity {
	room := placement.Capacity{}
	for _, b := range img.Brokers() {
		if limit := limits.Of(b); limit > 0 {
			held := img.ReplicaCounts(b.ID)
			room[b.ID] = placement.ReplicaUsage{Held: held.Replicas - held.Internal, Limit: limit}
		}
	}
	return room
}

// Planner returns a planner that places new partitions on the brokers that accept replicas. It starts from the replica
// counts in img, and updates capacity as it places replicas.
func Planner(img *image.Image, capacity placement.Capacity, tieBreaker *rand.Rand) *placement.Planner {
	var brokers []placement.Broker
	for _, b := range img.Brokers() {
		if img.AcceptsNewReplicas(b.ID) {
			brokers = append(brokers, placement.Broker{ID: b.ID, Rack: b.Rack, Running: b.Active()})
		}
	}
	planner := placement.New(brokers, tieBreaker)
	planner.SetCapacity(capacity)
	for _, b := range brokers {
		held := img.ReplicaCounts(b.ID)
		planner.SetBrokerLoad(b.ID, held.Replicas, held.Preferred)
	}
	planner.SetTopicLookup(func(name string) (partitions [][]cluster.BrokerID) {
		if t, ok := img.Topic(name); ok {
			for _, p := range t.Partitions {
				partitions = append(partitions, p.Replicas)
			}
		}
		return partitions
	})
	return planner
}
