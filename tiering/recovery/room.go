package recovery

import (
	"maps"
	"math/rand/v2"

	"strandline/internal/cluster"
	"strandline/metadata/moves"
)

// checkReplicaLimits simulates the controller's placement of the recovered partitions, and blocks the
// recovery if they would exceed the brokers' replica limits.
func (p *planner) checkReplicaLimits() {
	open := 0 // a broker that has not started yet has no known limit, and is left out
	for _, b := range p.img.Brokers() {
		if p.img.AcceptsNewReplicas(b.ID) {
			open++
		}
	}
	room := moves.Capacity(p.img, nil)
	before, placer := maps.Clone(room), moves.Planner(p.img, room, rand.New(rand.NewPCG(0, 0)))
	var short []cluster.BrokerID
	wanted := 0
	for i, t := range p.topics {
		partitions, replication := int(t.Partitions), p.plan.Topics[i].Replication
		if t.existing != nil {
			partitions, replication = max(partitions-len(t.existing.Partitions), 0), t.existing.Partitions[0].Replication()
		}
		wanted += partitions * replication
		if short == nil && placer.Place(t.Name, partitions, min(replication, open)) == nil {
			short = placer.BrokersWithoutCapacity(t.Name, partitions)
		}
	}
	if short != nil {
		p.addObstacle(newFinding("too-many-replicas"), "the recovery adds %d replicas, or fewer with --topic. %s",
			wanted, before.ExplainShortage(short))
	}
}
