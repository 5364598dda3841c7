package doctor

import (
	"maps"
	"slices"

	"strandline/internal/cluster"
)

// zone returns the node's rack, or "". Only brokers register theirs, so that of a controller comes from its file.
func (n Node) zone() string {
	if n.Rack == "" && n.Config != nil {
		return n.fileValue("broker.rack")
	}
	return n.Rack
}

// checkVoterRacks finds a rack without which no majority of the voters remains.
func (e *examination) checkVoterRacks() {
	votes := map[cluster.BrokerID]bool{}
	for _, n := range e.statusNodes() {
		votes[n.ID] = n.Voter
	}
	voters := e.nodesWhere(func(n Node) bool { return votes[n.ID] })
	if len(voters) < enoughToSpareOne {
		return // checkRestarts has that
	}
	byRack := nodesByText{}
	var unset, unread []cluster.BrokerID
	for _, n := range voters {
		switch {
		case n.zone() != "":
			byRack.add("rack "+n.zone(), n.ID)
		case n.Broker: // checkRacks has it
		case n.Config == nil:
			unread = append(unread, n.ID)
		default:
			unset = append(unset, n.ID)
		}
	}
	maps.DeleteFunc(byRack, func(_ string, ids []cluster.BrokerID) bool { return 2*len(ids) < len(voters) })
	e.addDetailed(byRack, Finding{
		Code: codeVotersShareRack,
		Text: "One rack has half of the voters or more. Without it there is no controller, and writes stop.",
		Remedy: "Spread the voters over three racks. Give a node in another rack the role controller, and a vote with " +
			"`strandline cluster add-voter`. Then run `strandline cluster remove-voter` for one of these.",
	})
	var brokers []cluster.BrokerID
	for _, n := range e.brokers() {
		brokers = append(brokers, n.ID)
	}
	if e.hasFewRacks() && isSubset(byRack.nodes(), brokers) && len(brokers) == len(voters) {
		e.followsFrom(codeVotersShareRack, codeSharedRack) // to spread the brokers is to spread the voters
	}
	e.add(Finding{
		Code:   codeVoterNoRack,
		Text:   "These voters have no rack, so most of the quorum may lie in one zone.",
		Nodes:  unset,
		Remedy: "Set broker.rack to each one's zone, although it runs no broker, and restart them one at a time.",
	})
	if len(unread) > 0 {
		e.skip(Unchecked{Subject: "the rack", Reason: "only a controller's keys tell it", Nodes: unread})
	}
}

// checkWritesWithoutARack finds replicas that can spare any one broker, but not the fullest rack. It leaves out
// the topics that checkRacks has named.
func (e *examination) checkWritesWithoutARack() {
	rackOf := map[cluster.BrokerID]string{}
	for _, n := range e.brokers() {
		rackOf[n.ID] = n.Rack
	}
	stops := func(replicas, inOneRack, minISR int) bool { return minISR < replicas && replicas-inOneRack < minISR }
	crowded := map[string]bool{}
	for _, name := range e.found[codeSharedRack].Topics {
		crowded[name] = true
	}
	f := Finding{
		Code: codeRackStopsWrites,
		Text: "Without one rack, fewer replicas than the min ISR remain, so writes with acks=all stop.",
		Topics: e.topicsWhere(func(t Topic) bool {
			return !crowded[t.Name] && slices.ContainsFunc(t.Replicas, func(replicas []cluster.BrokerID) bool {
				return len(replicas) > 0 &&
					stops(len(replicas), slices.Max(rackSizes(replicas, rackOf)), t.minISR(len(replicas)))
			})
		}),
	}
	sizes := rackSizes(e.brokersForNewReplicas(), rackOf)
	stopsNewTopic := func(t futureTopic) bool { return stops(t.replicas, fullestRack(t.replicas, sizes), t.minISR) }
	if len(sizes) >= enoughToSpareOne {
		e.addReplicationRisk(stopsNewTopic, f)
		return
	}
	f.Remedy = "Run brokers that take new replicas in three racks, and then `strandline cluster rebalance --execute`."
	if e.hasFewRacks() {
		f.addCase(codeSharedRack)
	}
	e.addDetailed(e.defaultsWhere(stopsNewTopic), f)
}

// hasFewRacks reports whether the brokers are in too few racks to spare one.
func (e *examination) hasFewRacks() bool { return len(e.racks()) < enoughToSpareOne }

// racks returns the racks that have a broker.
func (e *examination) racks() map[string]bool {
	racks := map[string]bool{}
	for _, n := range e.brokers() {
		if n.Rack != "" {
			racks[n.Rack] = true
		}
	}
	return racks
}

// brokersForNewReplicas returns none without a status, because the stopped brokers are then unknown.
func (e *examination) brokersForNewReplicas() (ids []cluster.BrokerID) {
	open := map[cluster.BrokerID]bool{}
	for _, n := range e.statusNodes() {
		open[n.ID] = n.Drain == "" && !n.Cordoned && !n.FormerBroker
	}
	for _, n := range e.brokers() {
		if open[n.ID] {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// rackSizes counts the brokers in each rack. A broker whose rack is unknown counts as a rack of its own, and another
// finding names it.
func rackSizes(brokers []cluster.BrokerID, rackOf map[cluster.BrokerID]string) (sizes []int) {
	known := map[string]int{}
	for _, id := range brokers {
		if rackOf[id] == "" {
			sizes = append(sizes, 1)
		} else {
			known[rackOf[id]]++
		}
	}
	return slices.AppendSeq(sizes, maps.Values(known))
}

// fullestRack returns the most replicas of a new partition in one rack. The controller spreads them as evenly as the
// racks' sizes allow.
func fullestRack(replicas int, sizes []int) (most int) {
	for replicas > 0 && slices.ContainsFunc(sizes, func(size int) bool { return size > most }) {
		most++
		for _, size := range sizes {
			if size >= most {
				replicas--
			}
		}
	}
	return most
}
