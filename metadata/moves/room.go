package moves

import (
	"math/rand/v2"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/placement"
)

// Limits holds brokers' replica limits that override those in the image. They are newer,
// and a broker that registered while it was alone has no limit in the image.
type Limits map[cluster.BrokerID]int

// Of returns a broker's limit of replicas, or 0 if it has none.
func (l Limits) Of(b *image.Broker) int {
	if limit := l[b.ID]; limit > 0 {
		return limit
	}
	return b.ReplicaLimit()
}

// Room counts the replicas of the brokers that have a limit, with those that are being added
// or removed.
func Room(img *image.Image, known Limits) placement.Room {
	room := placement.Room{}
	for _, b := range img.Brokers() {
		if limit := known.Of(b); limit > 0 {
			held := img.Holding(b.ID)
			room[b.ID] = placement.Fill{Held: held.Replicas - held.Internal, Limit: limit}
		}
	}
	return room
}

// Planner returns a planner of new partitions, for the brokers that take replicas. It has
// counted the image's partitions, and adds its choices to room.
func Planner(img *image.Image, room placement.Room, ties *rand.Rand) *placement.Planner {
	var brokers []placement.Broker
	for _, b := range img.Brokers() {
		if img.TakesReplicas(b.ID) {
			brokers = append(brokers, placement.Broker{ID: b.ID, Rack: b.Rack, Running: b.Active()})
		}
	}
	planner := placement.New(brokers, ties)
	planner.Within(room)
	for _, b := range brokers {
		held := img.Holding(b.ID)
		planner.CountBroker(b.ID, held.Replicas, held.Preferred)
	}
	planner.LookUpTopics(func(name string) (partitions [][]cluster.BrokerID) {
		if t, ok := img.Topic(name); ok {
			for _, p := range t.Partitions {
				partitions = append(partitions, p.Replicas)
			}
		}
		return partitions
	})
	return planner
}
