package moves

import (
	"math/rand/v2"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/placement"
)

// ReplicaLimits holds brokers' replica limits that override those in the image. They are newer,
// and a broker that registered while it was alone has no limit in the image.
type ReplicaLimits map[cluster.BrokerID]int

// Of returns a broker's limit of replicas, or 0 if it has none.
func (l ReplicaLimits) Of(b *image.Broker) int {
	if limit := l[b.ID]; limit > 0 {
		return limit
	}
	return b.ReplicaLimit()
}

// Capacity counts the replicas of the brokers that have a limit, with those that are being added
// or removed.
func Capacity(img *image.Image, known ReplicaLimits) placement.Capacity {
	room := placement.Capacity{}
	for _, b := range img.Brokers() {
		if limit := known.Of(b); limit > 0 {
			held := img.ReplicaCounts(b.ID)
			room[b.ID] = placement.ReplicaUsage{Held: held.Replicas - held.Internal, Limit: limit}
		}
	}
	return room
}

// Planner returns a planner that places new partitions on the brokers that accept replicas. It starts
// from the replica counts in img, and counts each replica that it places in room.
func Planner(img *image.Image, room placement.Capacity, ties *rand.Rand) *placement.Planner {
	var brokers []placement.Broker
	for _, b := range img.Brokers() {
		if img.TakesReplicas(b.ID) {
			brokers = append(brokers, placement.Broker{ID: b.ID, Rack: b.Rack, Running: b.Active()})
		}
	}
	planner := placement.New(brokers, ties)
	planner.SetCapacity(room)
	for _, b := range brokers {
		held := img.ReplicaCounts(b.ID)
		planner.CountBroker(b.ID, held.Replicas, held.Preferred)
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
