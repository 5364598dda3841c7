package controller

import (
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// reassign starts, replaces or cancels reassignments. While one runs, the target is
// Replicas without Removing, and the origin is Replicas without Adding.
func (c *Controller) reassign(r request.Reassign) (*waitingRequest, error) {
	if err := c.reconcileAllPartitions(); err != nil {
		return nil, err
	}
	result := c.newWaitingRequest(len(r.Partitions), r.Wait)
	set := c.newChangeSet()
	for n, a := range r.Partitions {
		d, err := set.draftByName(a.Topic, a.Partition)
		switch {
		case err != nil:
		case a.Cancel:
			if err = d.checkCancellation(); err == nil {
				d.wishForCancellation(result, n)
			}
		default:
			err = d.reassign(a.Replicas, r.KeepReplication)
		}
		result.errs[n] = err
		if err == nil {
			set.add(d)
		}
	}
	return result, set.propose()
}

func (d *partitionDraft) reassign(target []cluster.BrokerID, keepReplicationFactor bool) error {
	if err := d.set.c.checkReplicas(target, d.Replicas); err != nil {
		return err
	}
	now := len(d.Replicas) - len(d.Removing)
	switch {
	case keepReplicationFactor && len(target) != now:
		return request.Refuse(request.ErrInvalidReplicas, "The replication factor is changed from %d to %d",
			now, len(target))
	case d.set.clustered:
		if err := d.set.load.reserveReplicas(d.topic.Name, without(target, d.Replicas)); err != nil {
			return err
		}
		d.dropCancellations()
		d.moveTo(target)
	case !slices.Equal(target, d.Replicas):
		return request.Refuse(request.ErrInvalidAssignment, "Replicas cannot move until a second node has joined.")
	}
	return nil
}

// moveTo sets the target replicas of a reassignment. A replica that an earlier target
// added is dropped at once, unless it is in the ISR or the ELR, or was the last leader.
func (d *partitionDraft) moveTo(target []cluster.BrokerID) {
	origin := without(d.Replicas, d.Adding)
	d.Removing = without(union(origin, d.ISR, d.ELR, d.LastKnownELR), target)
	d.setReplicas(slices.Concat(target, d.Removing))
	d.Adding = without(d.Replicas, origin)
	slices.Sort(d.Adding)
	slices.Sort(d.Removing)
}

func (d *partitionDraft) setReplicas(replicas []cluster.BrokerID) {
	dirs := make([]cluster.DirectoryID, len(replicas))
	for n, id := range replicas {
		dirs[n] = d.Dir(id)
		if !d.isReplica(id) {
			dirs[n] = d.set.load.pickDir(d.set.brokers[id])
		}
	}
	d.Replicas, d.Dirs = replicas, dirs
	d.ISR = filter(d.ISR, d.isReplica)
}

// checkCancellation refuses to cancel a reassignment if the records or the min ISR need the added replicas.
func (d *partitionDraft) checkCancellation() error {
	if !d.Reassigning() {
		return errNoReassignment
	}
	if err := d.checkCancellationKeepsMinISR(); err != nil {
		return err
	}
	holders := d.ISR
	if len(holders) == 0 {
		holders = d.ELR
	}
	if len(holders) == 0 {
		holders = without(d.LastKnownELR, filter(d.LastKnownELR, d.diskReplaced))
	}
	switch {
	case len(d.Adding) == 0 || len(without(holders, d.Adding)) > 0:
	case !d.uncleanAllowed():
		return request.Refuse(request.ErrInvalidAssignment, "The reassignment of %s-%d cannot be cancelled without an "+
			"unclean leader election. Wait until one of its original replicas is in sync.", d.topic.Name, d.number)
	case d.topic.Protected():
		return protectedCancellationError(d.topic.Name, d.number)
	}
	return nil
}

func (d *partitionDraft) restoreOriginalReplicas() {
	d.setReplicas(without(d.Replicas, d.Adding))
	d.Adding, d.Removing = nil, nil
}

// completeReassignment switches the partition to its target replicas once all added replicas are in sync. It does
// nothing yet if the switch would drop in-sync replicas while keeping out-of-sync replicas in their place.
func (d *partitionDraft) completeReassignment() {
	if !d.Reassigning() || d.Leader == cluster.NoBroker {
		return
	}
	target, isr := without(d.Replicas, d.Removing), without(d.ISR, d.Removing)
	need := max(d.minISR(len(target)), min(len(target), len(without(d.ISR, d.Adding))))
	if len(isr) < need || len(without(without(d.Adding, d.Removing), isr)) > 0 {
		return
	}
	if !slices.Contains(isr, d.Leader) {
		successors := filter(isr, d.electable)
		if len(successors) == 0 || !d.mayHandOverForReassignment(successors) {
			return
		}
		d.Leader = d.chooseLeader(successors)
	}
	grown := d.topic.Internal && len(d.Removing) == 0 && len(target) == d.set.defaults.InternalReplication(d.topic.Name)
	d.setReplicas(target)
	d.Adding, d.Removing = nil, nil
	if grown {
		d.wishForPreferred(leadByPreferred) // otherwise the first broker would coordinate every group
	}
}

// needsMoreReplicas reports whether a partition belongs to an internal topic and has too few replicas.
func (c *changeSet) needsMoreReplicas(t *image.Topic, part *image.Partition) bool {
	return c.clustered && t.Internal && len(part.Removing) == 0 &&
		len(part.Replicas) < c.defaults.InternalReplication(t.Name)
}

// growReplication adds replicas on running brokers to an internal topic's partition that has too few. It rotates the
// replica list by partition number to spread the preferred leaders.
func (d *partitionDraft) growReplication() {
	if !d.set.needsMoreReplicas(d.topic, d.old) {
		return
	}
	target := d.set.load.planner().Grow(d.topic.Name, d.Replicas, d.set.defaults.InternalReplication(d.topic.Name))
	if len(target) > len(d.Replicas) {
		slices.Sort(target)
		first := int(d.number) % len(target)
		d.moveTo(slices.Concat(target[first:], target[:first]))
	}
}
