package controller

import (
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// changeISRs validates each leader's ISR proposal on its own, and packs them into few commands.
func (c *Controller) changeISRs(r request.ChangeISRs) (request.ISRsChanged, error) {
	result := request.ISRsChanged{
		States: make([]request.PartitionState, len(r.Changes)),
		Errs:   make([]error, len(r.Changes)),
	}
	if err := c.reconcileAllPartitions(); err != nil {
		return result, err
	}
	set := c.newChangeSet()
	for n, change := range r.Changes {
		result.States[n], result.Errs[n] = set.changeISR(change)
	}
	return result, set.propose()
}

func (c *Controller) changeISR(r request.ChangeISR) (request.Result, error) {
	result, err := c.changeISRs(request.ChangeISRs{Changes: []request.ChangeISR{r}})
	if err != nil {
		return nil, err
	}
	return result.States[0], result.Errs[0]
}

// changeISR applies a leader's ISR proposal. It raises the partition epoch even if the ISR is unchanged. A leader
// relies on this to invalidate an earlier proposal for which it got no response.
func (c *changeSet) changeISR(r request.ChangeISR) (state request.PartitionState, err error) {
	if _, err := c.c.requireBrokerWithEpoch(r.Broker, r.BrokerEpoch); err != nil {
		return state, err
	}
	t, _, ok := c.c.img.Partition(r.Partition)
	if !ok {
		if _, known := c.c.img.TopicByID(r.Partition.Topic); !known {
			return state, request.Refuse(request.ErrUnknownTopicID, "This server does not host this topic ID.")
		}
		return state, request.Refuse(request.ErrUnknownTopic, "This server does not host this topic-partition.")
	}
	d := c.newDraft(t, r.Partition.Partition)
	if err := d.checkISRProposal(r); err != nil {
		return state, err
	}
	d.ISR, d.forced = slices.Clone(r.ISR), true
	c.add(d)
	return request.PartitionState{
		Leader:         d.Leader,
		LeaderEpoch:    d.LeaderEpoch,
		PartitionEpoch: d.PartitionEpoch,
		ISR:            d.ISR,
	}, nil
}

// checkISRProposal returns an error unless r is from the current leader, has the current epochs and adds only eligible
// replicas.
func (d *partitionDraft) checkISRProposal(r request.ChangeISR) error {
	switch {
	case r.LeaderEpoch > d.LeaderEpoch:
		return request.Refuse(request.ErrNotController, "leader epoch %d is above %d", r.LeaderEpoch, d.LeaderEpoch)
	case r.PartitionEpoch > d.PartitionEpoch:
		return request.Refuse(request.ErrNotController, "partition epoch %d is above %d",
			r.PartitionEpoch, d.PartitionEpoch)
	case r.LeaderEpoch < d.LeaderEpoch:
		return request.Refuse(request.ErrFencedLeaderEpoch, "leader epoch %d, the current one is %d",
			r.LeaderEpoch, d.LeaderEpoch)
	case r.Broker != d.Leader:
		return request.Refuse(request.ErrInvalidRequest, "broker %d does not lead, %d does", r.Broker, d.Leader)
	case r.PartitionEpoch < d.PartitionEpoch:
		return request.Refuse(request.ErrStalePartitionEpoch, "partition epoch %d, the current one is %d",
			r.PartitionEpoch, d.PartitionEpoch)
	case !validISR(r.ISR, d.Replicas) || !slices.Contains(r.ISR, d.Leader):
		return request.Refuse(request.ErrInvalidRequest, "the ISR %v does not fit replicas %v and leader %d",
			r.ISR, d.Replicas, d.Leader)
	}
	for n, id := range r.ISR {
		switch {
		case slices.Contains(d.ISR, id): // already in the ISR; a restart would have raised the partition epoch
		case !d.isReplicaAvailable(id):
			return request.Refuse(request.ErrIneligibleReplica,
				"broker %d is fenced, shutting down or not registered, or its replica is offline", id)
		case n >= len(r.Epochs) || r.Epochs[n] != d.set.brokers[id].Epoch:
			return request.Refuse(request.ErrIneligibleReplica, "broker %d has not fetched under its current epoch %d",
				id, d.set.brokers[id].Epoch)
		}
	}
	return nil
}

// validISR reports whether isr is a non-empty subset of replicas without duplicates.
func validISR(isr, replicas []cluster.BrokerID) bool {
	for n, id := range isr {
		if !slices.Contains(replicas, id) || slices.Contains(isr[:n], id) {
			return false
		}
	}
	return len(isr) > 0
}
