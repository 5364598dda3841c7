package controller

import (
	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// leaderMovesPerTickMax bounds the leaders that one tick moves back to their preferred replicas.
const leaderMovesPerTickMax = 1000

// electLeaders runs the leader elections that an operator requested. An operator may request an unclean election for
// any topic, including internal topics.
func (c *Controller) electLeaders(r request.ElectLeaders) (*waitingRequest, error) {
	if r.Kind < request.ElectPreferred || r.Kind > request.ElectNamed {
		return nil, request.Refuse(request.ErrInvalidRequest, "Unknown election type %d", r.Kind)
	}
	if err := c.reconcileAllPartitions(); err != nil {
		return nil, err
	}
	result := c.newWaitingRequest(len(r.Partitions), r.Wait)
	set := c.newChangeSet()
	for n, e := range r.Partitions {
		d, err := set.draftByName(e.Topic, e.Partition)
		if err == nil {
			err = d.electOnRequest(r.Kind, e)
		}
		result.errs[n] = err
		if err != nil {
			continue
		}
		if r.Kind == request.ElectPreferred {
			d.addWish(wish{goal: leadByPreferred, giveUpAt: result.deadline, request: result, item: n})
		}
		set.add(d)
	}
	return result, set.propose()
}

// electOnRequest holds an unclean election, or checks that a preferred one is possible.
func (d *partitionDraft) electOnRequest(kind request.ElectionKind, e request.Election) error {
	switch {
	case d.Leader == d.Replicas[0], kind != request.ElectPreferred && d.Leader != cluster.NoBroker:
		return errElectionNotNeeded
	case d.topic.Hold == cluster.HoldOffline:
		return request.Refuse(request.ErrNoEligibleLeader,
			"The topic is being recovered. Run `strandline tier recover --execute` to finish that.")
	case kind == request.ElectNamed:
		return d.electRequestedReplica(e)
	case kind == request.ElectPreferred && !d.preferredIsAvailable():
		return errPreferredUnavailable
	case kind == request.ElectUnclean && !d.electUnclean(d.uncleanCandidates()):
		return request.Refuse(request.ErrNoEligibleLeader,
			"No replica that still has its disk is running. Start one of the brokers %v.", d.Replicas)
	}
	return nil
}

func (d *partitionDraft) electRequestedReplica(e request.Election) error {
	if !d.isReplica(e.Leader) || !d.isReplicaAvailable(e.Leader) {
		return request.Refuse(request.ErrNoEligibleLeader, "Broker %d has no running replica of the partition.", e.Leader)
	}
	if e.LeaderEpoch != d.LeaderEpoch {
		return request.Refuse(request.ErrFencedLeaderEpoch,
			"The partition has had another leader since its logs were compared. Try again.")
	}
	if e.BrokerEpoch != d.set.brokers[e.Leader].Epoch {
		return request.Refuse(request.ErrStaleBrokerEpoch,
			"Broker %d has restarted since the logs were compared. Try again.", e.Leader)
	}
	d.forceLeader(e.Leader)
	return nil
}

// balanceLeaders implements auto.leader.rebalance.enable.
func (c *Controller) balanceLeaders() {
	if !c.img.Clustered() || c.dirty || c.now.Sub(c.balanced) < c.cfg.Broker.LeaderBalanceEvery {
		return
	}
	set := c.newChangeSet()
	limitReached := func() bool { return len(set.changed) >= leaderMovesPerTickMax }
	set.electPreferredLeaders(balanceByPreferred, limitReached)
	if !limitReached() {
		c.balanced = c.now
	}
	_ = set.propose() // fails only on a bug, which appendCommand logs
}

// electPreferredLeaders moves leadership to preferred replicas until limitReached returns true. It returns how many
// leaders have moved, or wait for their handovers.
func (c *changeSet) electPreferredLeaders(g goal, limitReached func() bool) (count int) {
	for t := range c.c.img.Topics() {
		for n, part := range t.Partitions {
			if part.Leader == part.Replicas[0] || part.Reassigning() || limitReached() {
				continue
			}
			if h := c.c.handovers.byPartition[cluster.TopicPartition{Topic: t.ID, Partition: int32(n)}]; h != nil {
				count++
			} else if d := c.newDraft(t, int32(n)); d.wishForPreferred(g) {
				c.add(d)
				count++
			}
		}
	}
	return count
}
