package node

import (
	"context"
	"slices"
	"time"

	"strandline/internal/cluster"
)

// LeaseWitnesses asks all other nodes whether they can have taken over this broker's partitions. It returns when all
// have answered or failed, or ctx ends. After each answer it calls report with all that it knows so far, so a slow node
// delays no other's answer.
//
// vouching lists the nodes that know of no controller and still see this broker as active. downSince maps each node
// that is down to when it went down. An answer refutes that, so downSince is empty while answers are outstanding, but
// for downAfter at most. heard says that the controller, if there is one, has noted this call as a contact.
func (n *Node) LeaseWitnesses(
	ctx context.Context,
	downAfter time.Duration,
	report func(vouching []cluster.BrokerID, downSince map[cluster.BrokerID]time.Time, heard bool),
) {
	arriving := n.askQuorumViews(ctx, quorumViewQuery{}, func(cluster.BrokerID) bool { return true })
	downDue := time.After(downAfter)
	var answers []quorumView
	for outstanding, countDown := true, false; outstanding; {
		select {
		case o, ok := <-arriving:
			outstanding = ok
			if ok {
				answers = append(answers, o)
			}
		case <-downDue:
			countDown = true
		}
		var downSince map[cluster.BrokerID]time.Time
		if countDown || !outstanding {
			downSince = n.downNodes(answers)
		}
		report(n.vouchingNodes(answers), downSince, n.reachedController(answers))
	}
}

func (n *Node) vouchingNodes(answers []quorumView) (ids []cluster.BrokerID) {
	for _, o := range answers {
		if o.Leader == cluster.NoBroker && o.Unfenced == n.Incarnation() {
			ids = append(ids, o.Node)
		}
	}
	return ids
}

// downNodes returns since when each node is down, apart from those that have answered.
func (n *Node) downNodes(answers []quorumView) map[cluster.BrokerID]time.Time {
	downSince := map[cluster.BrokerID]time.Time{}
	for _, to := range n.otherEndpoints() {
		if e := n.live.evidenceFor(to.Node); e.down() {
			downSince[to.Node] = e.firstRefusal
		}
	}
	for _, o := range answers {
		delete(downSince, o.Node)
	}
	return downSince
}

func (n *Node) reachedController(answers []quorumView) bool {
	img := n.Image()
	views := append(slices.Clip(answers), n.localQuorumView(n.id))
	return includesController(views, n.voterServers(), img.Controller(), uint64(img.ControllerEpoch()))
}
