package node

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/peer"
)

// slowBarriersBeforeResigning is the number of consecutive slow Raft commits at which a controller with a degraded disk
// resigns. Slow means a quarter of the session timeout, which delays heartbeat replies too long to renew broker leases.
const slowBarriersBeforeResigning = 3

// resignControllerWhenUnhealthy asks another voter to start an election when this controller's disk fails or other
// nodes cannot reach it. Raft would keep this node as leader, since its heartbeats need only outgoing connections and
// no disk. Raft's own leadership transfer is not used, because it needs the disk.
func (n *Node) resignControllerWhenUnhealthy(ctx context.Context) {
	session := n.cfg.Broker.SessionTimeout
	every := min(max(session/16, livenessProbeInterval), time.Second)
	dialTimeout := every
	for fit := time.Now(); ; {
		if !chans.Sleep(ctx, every) {
			return
		}
		own := n.localQuorumView(n.id)
		if own.Condition != cluster.Unhealthy {
			fit = time.Now()
		}
		failing := own.Condition == cluster.Unhealthy ||
			(own.Condition == cluster.Degraded && n.loop.barriers.slow.Load() >= slowBarriersBeforeResigning)
		if own.Leader != n.id || own.Retiring || (!failing && !n.loop.missesHeartbeats.Load()) {
			dialTimeout = every
			continue
		}
		asking, cancel := context.WithTimeout(ctx, 2*dialTimeout)
		others := n.collectQuorumViews(asking, quorumViewQuery{Dial: dialTimeout},
			func(cluster.BrokerID) bool { return true })
		cancel()
		if allDialsFailed(others) { // they may only be slow
			dialTimeout = min(2*dialTimeout, peer.ConnectTimeout)
		}
		voters := n.voterServers()
		s := controllerSuccessorSelector{
			own:         own,
			others:      others,
			voters:      voters,
			diskFailing: failing,
			longHang:    time.Since(fit) >= session,
		}
		id, ok := s.bestSuccessor()
		if !ok || n.nominate(ctx, voters[id], failing) != nil {
			continue
		}
		reason := "other nodes cannot connect to its controller listener"
		if failing {
			reason = "it works too slowly; check its disk and CPU"
		}
		n.log.Warn("this node gives up the controller's role: "+reason, "successor", id)
	}
}

// allDialsFailed reports whether nodes have answered, but none of them has reached another.
func allDialsFailed(views []quorumView) bool {
	return len(views) > 0 && !slices.ContainsFunc(views, func(o quorumView) bool { return len(o.Reached) > 0 })
}

// nominate asks a voter to start an election. If the disk allows it, the log stops growing first. Otherwise an entry in
// flight could reach only another voter, which would then refuse its vote, and this node could win the next round.
func (n *Node) nominate(ctx context.Context, serverID string, diskFailing bool) error {
	if diskFailing {
		return n.quorum.TriggerElectionOn(serverID)
	}
	ctx, cancel := context.WithTimeout(ctx, successorSearchTimeout)
	defer cancel()
	resume, _ := n.pauseRequests(ctx) // slow commits must not keep this node in its role
	defer resume()
	err := n.quorum.TriggerElectionOn(serverID)
	if err == nil {
		n.awaitNewController(ctx, n.id)
	}
	return err
}

// controllerSuccessorSelector holds the inputs for choosing a voter to take over from an unhealthy controller. Its
// methods do no I/O.
type controllerSuccessorSelector struct {
	own    quorumView
	others []quorumView // the other nodes' views, with Reached filled in
	voters map[cluster.BrokerID]string
	// diskFailing is set if the controller's disk hangs or is too slow. longHang is set if it has hung for a whole
	// session timeout. Only then may a voter with a slow disk take over; earlier, that disk might be about to hang too.
	diskFailing, longHang bool
}

// bestSuccessor returns the voter that would be a better controller, if any. Unless the controller's disk is failing,
// that voter must be reachable from more nodes than the controller is. This stops leadership from cycling between nodes
// when network links are broken.
func (s controllerSuccessorSelector) bestSuccessor() (cluster.BrokerID, bool) {
	able := slices.DeleteFunc(slices.Clone(s.others), func(o quorumView) bool {
		return !s.couldLead(o) || (!s.diskFailing && 1+s.countNodesReaching(o.Node) <= s.countNodesReaching(s.own.Node))
	})
	if len(able) == 0 {
		return cluster.NoBroker, false
	}
	return slices.MinFunc(able, func(a, b quorumView) int {
		return cmp.Or(len(b.Reached)-len(a.Reached), longestLogFirst(a, b))
	}).Node, true
}

func (s controllerSuccessorSelector) couldLead(o quorumView) bool {
	votes := 1
	for _, id := range o.Reached {
		if s.voters[id] != "" {
			votes++
		}
	}
	strands := slices.ContainsFunc(s.others, func(p quorumView) bool {
		return p.Node != o.Node && !slices.Contains(o.Reached, p.Node)
	})
	well := o.Condition == cluster.Healthy || (o.Condition == cluster.Degraded && s.longHang)
	electable := s.voters[o.Node] != "" && 2*votes > len(s.voters)
	suitable := well && !o.Retiring && (s.diskFailing || !strands)
	followsThisNode := o.Leader == s.own.Node && o.Term == s.own.Term
	return electable && suitable && followsThisNode
}

// countNodesReaching counts the nodes, other than the controller, that can connect to a node.
func (s controllerSuccessorSelector) countNodesReaching(id cluster.BrokerID) (count int) {
	for _, o := range s.others {
		if slices.Contains(o.Reached, id) {
			count++
		}
	}
	return count
}

// dialAll returns the other nodes that accept a new connection within limit.
func (n *Node) dialAll(ctx context.Context, timeout time.Duration) (reached []cluster.BrokerID) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var mu sync.Mutex
	peer.AskAll(slices.All(n.otherEndpoints()), func(_ int, to peer.Endpoint) {
		if c, _, err := n.cfg.Mesh.Open(ctx, to, livenessStreamName); err == nil {
			_ = c.Close()
			mu.Lock()
			defer mu.Unlock()
			reached = append(reached, to.Node)
		}
	})
	return reached
}
