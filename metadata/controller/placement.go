package controller

import (
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// partitionsFromAssignment builds new partitions from a client's manual assignment. Each partition must have
// replicationFactor replicas or, if replicationFactor is -1, as many as the first partition.
func (c *Controller) partitionsFromAssignment(
	topic string, replicaLists [][]cluster.BrokerID, firstPartition int32, replicationFactor int, load *replicaLoad,
) ([]command.NewPartition, error) {
	bad := func(format string, args ...any) error {
		return request.Refuse(request.ErrInvalidAssignment, format, args...)
	}
	parts := make([]command.NewPartition, 0, len(replicaLists))
	for n, replicas := range replicaLists {
		if at := slices.IndexFunc(replicas, c.awaitsFirstStart); at >= 0 {
			return nil, request.Refuse(request.ErrBrokersPending,
				"The manual partition assignment includes broker %d, which has not started yet.", replicas[at])
		}
		if err := c.checkReplicas(replicas, nil); err != nil {
			return nil, err
		}
		if replicationFactor >= 0 && len(replicas) != replicationFactor {
			return nil, bad("The manual partition assignment includes a partition with %d replica(s), but this is not "+
				"consistent with previous partitions, which have %d replica(s).", len(replicas), replicationFactor)
		}
		replicationFactor = len(replicas)
		p, ok := c.newPartition(slices.Clone(replicas), load)
		if !ok {
			return nil, bad(
				"All brokers specified in the manual partition assignment for partition %d are fenced or in controlled shutdown.",
				int(firstPartition)+n,
			)
		}
		parts = append(parts, p)
	}
	return parts, load.reserveReplicas(topic, slices.Concat(replicaLists...))
}

// newPartition starts a partition with its active replicas in sync. It returns false if none is active.
func (c *Controller) newPartition(replicas []cluster.BrokerID, load *replicaLoad) (command.NewPartition, bool) {
	p := command.NewPartition{Replicas: replicas}
	for _, id := range replicas {
		b, _ := c.img.Broker(id)
		if b.Active() {
			p.ISR = append(p.ISR, id)
		}
		p.Dirs = append(p.Dirs, load.pickDir(b))
	}
	if len(p.ISR) == 0 {
		return p, false
	}
	p.Leader = p.ISR[0]
	return p, true
}

// checkReplicas validates a client-supplied replica list. A drained or cordoned broker is allowed only if it is already
// in current, the partition's present replica list.
func (c *Controller) checkReplicas(replicas, current []cluster.BrokerID) error {
	const includes = "The manual partition assignment includes "
	if len(replicas) == 0 {
		return request.Refuse(request.ErrInvalidAssignment, includes+"an empty replica list.")
	}
	sorted := slices.Sorted(slices.Values(replicas))
	for i, id := range sorted {
		if _, ok := c.img.Broker(id); !ok {
			return request.Refuse(request.ErrInvalidAssignment, includes+"broker %d, but no such broker is registered.", id)
		}
		switch {
		case c.img.AcceptsNewReplicas(id) || slices.Contains(current, id):
		case c.img.Movement().IsDrained(id):
			return request.Refuse(request.ErrInvalidAssignment,
				includes+"broker %d, but it is drained. Run `strandline cluster drain %d --cancel` to use it again.", id, id)
		default:
			return request.Refuse(request.ErrInvalidAssignment,
				includes+"broker %d, but all its log directories are cordoned.", id)
		}
		if i > 0 && id == sorted[i-1] {
			return request.Refuse(request.ErrInvalidAssignment, includes+"the broker %d more than once.", id)
		}
	}
	return nil
}

// placePartitions chooses the replicas of new partitions. Brokers that are down get replicas
// too, as in Kafka, but lead none.
func (c *Controller) placePartitions(
	topic string, partitions, replication int, load *replicaLoad,
) ([]command.NewPartition, error) {
	brokers := c.img.Brokers()
	open := slices.DeleteFunc(slices.Clone(brokers), func(b *image.Broker) bool {
		return !c.img.AcceptsNewReplicas(b.ID)
	})
	started, expected := c.brokerCounts()
	switch {
	case replication > started && replication <= expected:
		return nil, request.Refuse(request.ErrBrokersPending,
			"The target replication factor of %d cannot be reached because only "+
				"%d broker(s) have started. Start the others, or ask for fewer replicas.", replication, started)
	case !slices.ContainsFunc(brokers, (*image.Broker).Active):
		return nil, request.Refuse(request.ErrInvalidReplicas, "All brokers are currently fenced.")
	case replication > len(brokers):
		return nil, request.Refuse(request.ErrInvalidReplicas,
			"The target replication factor of %d cannot be reached because only %d broker(s) are registered.",
			replication, len(brokers))
	case !slices.ContainsFunc(open, (*image.Broker).Active):
		return nil, request.Refuse(request.ErrInvalidReplicas,
			"All brokers are currently fenced, are drained, or have all their log directories cordoned.")
	case replication > len(open):
		return nil, request.Refuse(request.ErrInvalidReplicas,
			"The target replication factor of %d cannot be reached because only %d broker(s) "+
				"take new replicas. The others are drained, or have all their log directories cordoned.",
			replication, len(open))
	}
	lists := load.planner().Place(topic, partitions, replication)
	if lists == nil {
		return nil, load.replicaLimitError(partitions*replication, load.planner().BrokersWithoutCapacity(topic, partitions))
	}
	parts := make([]command.NewPartition, partitions)
	for n, replicas := range lists {
		parts[n], _ = c.newPartition(replicas, load) // the first replica is active
	}
	return parts, nil
}

// brokerCounts returns how many brokers have ever started, and how many are expected.
func (c *Controller) brokerCounts() (started, expected int) {
	expected = len(c.img.Brokers())
	for _, b := range c.img.Brokers() {
		if !c.awaitsFirstStart(b.ID) {
			started++
		}
	}
	for _, n := range c.img.Nodes() {
		if _, registered := c.img.Broker(n.ID); !registered && c.awaitsFirstStart(n.ID) {
			expected++
		}
	}
	if voters := c.topicDefaults().Voters; voters > 1 {
		expected = max(expected, voters)
	}
	return started, expected
}

// awaitsFirstStart reports whether a broker belongs to the cluster and has yet to finish its first start.
func (c *Controller) awaitsFirstStart(id cluster.BrokerID) bool {
	if _, registered := c.img.Broker(id); registered {
		since, joining := c.joining[id]
		return joining && c.now.Sub(since) < c.cfg.Broker.SessionTimeout
	}
	if n, ok := c.img.Node(id); ok {
		return slices.Contains(n.Roles, config.RoleBroker)
	}
	_, voter := c.cfg.Broker.Voter(int32(id))
	return voter
}

// withMinISR sets the MinISR field of the new partitions and returns them. It does nothing in a single-node cluster.
func (c *Controller) withMinISR(parts []command.NewPartition, configs map[string]string) []command.NewPartition {
	if c.img.Clustered() {
		settings := config.EffectiveElection(c.configLayers(configs, false))
		for n := range parts {
			parts[n].MinISR = minISR(c.img, settings, len(parts[n].Replicas))
		}
	}
	return parts
}
