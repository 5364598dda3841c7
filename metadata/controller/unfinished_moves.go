package controller

import (
	"slices"
	"strconv"
	"strings"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// mayBeUnfinishedCopy reports whether a reassignment adds a replica, and nothing shows that it has ever been in sync.
func (d *partitionDraft) mayBeUnfinishedCopy(id cluster.BrokerID) bool {
	return slices.Contains(without(d.Adding, union(d.old.ISR, d.old.ELR, d.old.LastKnownELR)), id)
}

// beforeUnfinishedCopies returns the candidates that an automatic unclean election may choose. candidates has the most
// recent logs first. An unfinished copy may lack nearly the whole log, so the election waits for any better candidate
// that still has its disk. The candidates after such a copy are passed over too, because their logs are no better.
func (d *partitionDraft) beforeUnfinishedCopies(candidates []cluster.BrokerID) []cluster.BrokerID {
	worthWaitingFor := false
	for n, id := range candidates {
		switch unfinished := d.mayBeUnfinishedCopy(id); {
		case unfinished && worthWaitingFor:
			return candidates[:n]
		case !unfinished && !d.diskReplaced(id):
			worthWaitingFor = true
		}
	}
	return candidates
}

// checkCancellationKeepsMinISR refuses to cancel a reassignment if the partition is writable only thanks to the added
// replicas.
func (d *partitionDraft) checkCancellationKeepsMinISR() error {
	need := d.minISR(d.Replication())
	left := len(without(d.ISR, d.Adding))
	if left == 0 && d.uncleanAllowed() && slices.ContainsFunc(without(d.Replicas, d.Adding), d.canLeadWithItsDisk) {
		left = 1 // an unclean election follows at once
	}
	if d.Leader == cluster.NoBroker || len(d.ISR) < need || left >= need {
		return nil
	}
	inSync := make([]string, len(d.ISR))
	for n, id := range d.ISR {
		inSync[n] = strconv.Itoa(int(id))
	}
	return request.Refuse(request.ErrInvalidAssignment, "Cancelling the reassignment of %s-%d would take it below its "+
		"min ISR of %d. Wait until its original replicas are in sync, or reassign it to the in-sync brokers %s.",
		d.topic.Name, d.number, need, strings.Join(inSync, ","))
}

func (d *partitionDraft) canLeadWithItsDisk(id cluster.BrokerID) bool {
	return d.electable(id) && !d.diskReplaced(id)
}
