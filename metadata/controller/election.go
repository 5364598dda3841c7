package controller

import (
	"cmp"
	"slices"

	"strandline/internal/cluster"
)

// applyElectionRules gives a partition the leader, ISR and ELR that follow from the state of the
// brokers, and completes its reassignment and its wishes if it can.
func (d *partitionDraft) applyElectionRules() {
	cancelling := d.pursueWishes(false, d.tryOriginal)
	stays := d.staysDuringShutdown()
	remaining := filter(
		d.ISR,
		func(id cluster.BrokerID) bool { return d.isReplicaAvailable(id) || (stays && id == d.Leader) },
	)
	kept := d.keptStoppingFollowers(remaining)
	d.ISR = filter(
		d.ISR,
		func(id cluster.BrokerID) bool { return slices.Contains(remaining, id) || slices.Contains(kept, id) },
	)
	if d.topic.Hold == cluster.HoldOffline {
		d.Leader = cluster.NoBroker
	} else {
		if !slices.Contains(d.ISR, d.Leader) {
			d.elect()
		}
		// A broker that is about to stop would count as an in-sync replica of the target.
		stopping := len(kept) > 0 || (stays && len(d.handover.successors) > 0)
		if !cancelling && !stopping {
			d.completeReassignment()
		}
	}
	d.pursueWishes(true, d.tryPreferred)

	// Replicas outside the ISR stay eligible to lead only while the ISR is too small for the high watermark to advance.
	need := d.minISR(d.Replication())
	d.ELR = nil
	if d.Leader == cluster.NoBroker || len(d.ISR) < need {
		d.ELR = d.eligibleLeaderReplicas()
	}
	d.LastKnownELR = nil
	if last := d.lastLeader(); d.Leader == cluster.NoBroker && d.isReplica(last) {
		d.LastKnownELR = []cluster.BrokerID{last}
	}
	if d.set.clustered {
		d.MinISR = int32(need)
		d.recordOutOfSyncReplicaDirs()
	}
}

// eligibleLeaderReplicas returns the replicas outside the ISR that have every committed record.
func (d *partitionDraft) eligibleLeaderReplicas() []cluster.BrokerID {
	if d.uncleanly {
		return nil
	}
	return filter(without(union(d.old.ELR, d.old.ISR), d.ISR), func(id cluster.BrokerID) bool {
		return d.isReplica(id) && !d.mayHaveLostRecords(id)
	})
}

// lastLeader returns the most recent leader before this change, or NoBroker. If that replica's
// partition folder is missing, it returns the next most recent replica. This fallback is automatic,
// because the folder is also missing when a broker was killed just after the topic's creation.
func (d *partitionDraft) lastLeader() cluster.BrokerID {
	last := d.old.Leader
	if len(d.old.LastKnownELR) > 0 {
		last = d.old.LastKnownELR[0]
	}
	// A partition that a recovery has just created has an ISR but has had no leader, and its replicas are all empty. One
	// that the recovery only mends has records, and must not get a last leader that it never had.
	created := last == cluster.NoBroker && d.topic.Hold == cluster.HoldOffline && len(d.old.ISR) > 0
	if slices.Contains(d.emptied, last) || created {
		return d.replicasByRecency()[0]
	}
	return last
}

// elect chooses from the ISR, then the ELR, then the last leader or a log that continues its own, and then, if the
// topic allows unclean elections, from the other replicas.
func (d *partitionDraft) elect() {
	last := d.lastLeader()
	// Only a recovery leaves a former leader in the ISR. It may have records of acks=1 that the others lack.
	if d.old.Leader == cluster.NoBroker && slices.Contains(d.ISR, last) && d.electable(last) {
		d.Leader = last
		return
	}
	if d.Leader = d.chooseLeader(d.ISR); d.Leader != cluster.NoBroker {
		return
	}
	elr := d.eligibleLeaderReplicas()
	for _, id := range d.outOfSync() {
		// If the ISR is not empty, wait for its members' heartbeats: they have more records than any ELR member except the
		// last leader, so only the last leader may be elected instead.
		if slices.Contains(elr, id) && d.electable(id) && (len(d.ISR) == 0 || id == last) {
			d.Leader, d.ISR = id, []cluster.BrokerID{id}
			return
		}
	}
	switch {
	case len(d.ISR) > 0:
	// No replica is known to have every committed record, so the last leader's log is the best start. On a new disk that
	// log is empty, and the followers would truncate theirs to match it.
	case len(elr) == 0 && d.isReplica(last) && d.electable(last) && !d.diskReplaced(last):
		d.electLongestLog(last)
	case d.uncleanAllowed():
		d.electUnclean(d.beforeUnfinishedCopies(d.uncleanCandidates()))
	}
}

func (d *partitionDraft) uncleanAllowed() bool {
	return d.settings.UncleanLeaderElection && !d.topic.Internal
}

// chooseLeader picks a leader among in-sync replicas: the preferred one, else the one that has
// won the fewest elections in this change set. That spreads a failed broker's partitions.
func (d *partitionDraft) chooseLeader(isr []cluster.BrokerID) cluster.BrokerID {
	candidates := filter(d.Replicas, func(id cluster.BrokerID) bool {
		return slices.Contains(isr, id) && d.electable(id)
	})
	if len(candidates) == 0 {
		return cluster.NoBroker
	}
	if candidates[0] == d.Replicas[0] || !d.set.clustered {
		return candidates[0]
	}
	won := d.set.electionsWon
	id := slices.MinFunc(candidates, func(a, b cluster.BrokerID) int { return cmp.Compare(won[a], won[b]) })
	won[id]++
	return id
}

// uncleanCandidates lists the replicas for an unclean election, those that were in sync most recently first. A replica
// whose disk was replaced is considered only if every replica's disk was replaced.
func (d *partitionDraft) uncleanCandidates() []cluster.BrokerID {
	all := union(d.ISR, d.outOfSync())
	candidates := without(all, filter(all, d.diskReplaced))
	if len(candidates) == 0 {
		return all
	}
	return candidates
}

// electUnclean elects the first running candidate, and reports whether it found a leader.
func (d *partitionDraft) electUnclean(candidates []cluster.BrokerID) bool {
	at := slices.IndexFunc(candidates, d.electable)
	if at >= 0 {
		d.forceLeader(candidates[at])
	}
	return at >= 0
}

// forceLeader makes a replica the leader and the only ISR member, in an unclean election.
func (d *partitionDraft) forceLeader(id cluster.BrokerID) {
	d.Leader = id
	d.ISR = []cluster.BrokerID{id}
	d.uncleanly = true
}
