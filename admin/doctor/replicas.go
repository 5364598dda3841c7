package doctor

import (
	"fmt"
	"slices"

	ops "strandline/admin/cluster"
	"strandline/admin/output"
	"strandline/internal/cluster"
)

// enoughToSpareOne is the fewest voters, or racks, of which a majority outlasts the loss of one.
const enoughToSpareOne = 3

func (e *examination) checkRacks() {
	brokers := e.brokers()
	if len(brokers) < 2 {
		return
	}
	rackOf := map[cluster.BrokerID]string{}
	racks := e.racks()
	var without []cluster.BrokerID
	for _, n := range brokers {
		if n.Rack == "" {
			without = append(without, n.ID)
			continue
		}
		rackOf[n.ID] = n.Rack
	}
	e.add(Finding{
		Code:   codeNoRack,
		Text:   "These brokers have no rack, so all replicas of a partition may lie in one zone.",
		Nodes:  without,
		Remedy: "Set broker.rack to each broker's zone, restart it, and run `strandline cluster rebalance --execute`.",
	})
	f := Finding{Code: codeSharedRack, Remedy: "Spread them with `strandline cluster rebalance --execute`."}
	if e.hasFewRacks() {
		f.Remedy = fmt.Sprintf(
			"The brokers are in %s. Put them into three, and run `strandline cluster rebalance --execute`.",
			output.Pluralize(int64(len(racks)), "rack"),
		)
	}
	var partitions int64
	for _, t := range e.Topics {
		before := partitions
		for _, replicas := range t.Replicas {
			// Five replicas in three racks must share some, and still outlast the loss of a rack.
			if len(rackSizes(replicas, rackOf)) < min(len(replicas), max(len(racks), enoughToSpareOne)) {
				partitions++
			}
		}
		if partitions > before {
			f.Topics = append(f.Topics, t.Name)
		}
	}
	f.Text = "The loss of one rack would take several replicas of " + output.Pluralize(partitions, "partition") + "."
	e.add(f)
}

func (e *examination) checkRestarts() {
	if e.local {
		return // its headline says that it is a lone broker
	}
	single := Finding{
		Code:   codeOneReplica,
		Text:   "These topics have one replica, so they serve nothing while its broker is down, and lose records with its disk.",
		Remedy: "Add replicas with `strandline topic alter TOPIC --replication-factor 3`, which needs three brokers.",
	}
	for _, t := range e.Topics {
		if slices.ContainsFunc(t.Replicas, func(replicas []cluster.BrokerID) bool { return len(replicas) == 1 }) {
			single.Topics = append(single.Topics, t.Name)
		}
	}
	e.add(single)
	e.add(Finding{
		Code:   codeNeedsAllReplicas,
		Text:   "These topics need all their replicas, so they refuse writes with acks=all while one broker is down.",
		Topics: e.topicsWhere(needsAllReplicas),
		Remedy: ops.NeedAllReplicasRemedy,
	})
	var voters []cluster.BrokerID
	for _, n := range e.statusNodes() {
		if n.Voter {
			voters = append(voters, n.ID)
		}
	}
	if len(e.Nodes) > 1 && len(voters) < enoughToSpareOne {
		e.add(Finding{
			Code:   codeFewVoters,
			Text:   "With fewer than three voters, the cluster has no controller while one of them is down.",
			Nodes:  voters,
			Remedy: "Run three nodes with the role controller, and give each a vote with `strandline cluster add-voter`.",
		})
	}
}

func needsAllReplicas(t Topic) bool {
	for i, replicas := range t.Replicas {
		move := t.Moves[i]
		all := len(replicas) + len(move.Removing)
		if ops.NeedsAllReplicas(all, len(move.Adding), t.minISR(all-len(move.Adding))) {
			return true
		}
	}
	return false
}
