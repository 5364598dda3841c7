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

// slowBarriersBeforeResigning is how many Raft barriers in a row may take a quarter of the session
// timeout. Beyond that, heartbeats are answered too late to renew the brokers' leases.
const slowBarriersBeforeResigning = 3

// resignControllerWhenUnhealthy nominates a successor when this controller's disk fails or other nodes cannot
// reach it. Raft would keep it as leader, since Raft's heartbeats need only outgoing connections
// and no disk. The same holds for a nomination, whereas Raft's leadership transfer needs the disk.
func (n *Node) resignControllerWhenUnhealthy(ctx context.Context) {
	session := n.cfg.Broker.SessionTimeout
	every := min(max(session/16, probeEvery), probeTimeout/2)
	for fit := time.Now(); ; {
		if !chans.Sleep(ctx, every) {
			return
		}
		own := n.localQuorumView(n.id)
		if own.Condition != cluster.Unhealthy {
			fit = time.Now()
		}
		failing := own.Condition == cluster.Unhealthy || own.Condition == cluster.Degraded && n.loop.barriers.slow.Load() >= slowBarriersBeforeResigning
		if own.Leader != n.id || own.Retiring || !failing && !n.loop.missesHeartbeats.Load() {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, 2*every)
		others := n.collectQuorumViews(asking, quorumViewQuery{Dial: every}, func(cluster.BrokerID) bool { return true })
		cancel()
		voters := n.voterServers()
		s := successorChoice{own: own, others: others, voters: voters, diskFailing: failing, longHang: time.Since(fit) >= session}
		id, ok := s.bestSuccessor()
		if !ok || n.quorum.Nominate(voters[id]) != nil {
			continue
		}
		reason := "other nodes cannot connect to its controller listener"
		if failing {
			reason = "its disk hangs or is too slow"
		}
		n.log.Warn("this node gives up the controller's role: "+reason, "successor", id)
	}
}

// successorChoice is what a controller knows when it considers giving up its role. It is pure.
type successorChoice struct {
	own    quorumView
	others []quorumView // the other nodes' views, with Reached filled in
	voters map[cluster.BrokerID]string
	// diskFailing is set if the controller's disk hangs or is too slow. longHang is set if it has hung for a whole
	// session timeout, which rules out that another voter's slow disk is the beginning of the same stall.
	diskFailing, longHang bool
}

// bestSuccessor returns the voter that would be a better controller, if any. Unless the
// controller's disk fails, more nodes must reach that voter than reach the controller. So
// the role cannot move in circles, whichever links are broken.
func (s successorChoice) bestSuccessor() (cluster.BrokerID, bool) {
	able := slices.DeleteFunc(slices.Clone(s.others), func(o quorumView) bool {
		return !s.couldLead(o) || !s.diskFailing && 1+s.countNodesReaching(o.Node) <= s.countNodesReaching(s.own.Node)
	})
	if len(able) == 0 {
		return cluster.NoBroker, false
	}
	return slices.MinFunc(able, func(a, b quorumView) int { return cmp.Or(len(b.Reached)-len(a.Reached), longestLogFirst(a, b)) }).Node, true
}

func (s successorChoice) couldLead(o quorumView) bool {
	votes := 1
	for _, id := range o.Reached {
		if s.voters[id] != "" {
			votes++
		}
	}
	strands := slices.ContainsFunc(s.others, func(p quorumView) bool { return p.Node != o.Node && !slices.Contains(o.Reached, p.Node) })
	well := o.Condition == cluster.Healthy || o.Condition == cluster.Degraded && s.longHang
	return s.voters[o.Node] != "" && 2*votes > len(s.voters) && well && !o.Retiring && (s.diskFailing || !strands) &&
		o.Leader == s.own.Node && o.Term == s.own.Term
}

// countNodesReaching counts the nodes, other than the controller, that can connect to a node.
func (s successorChoice) countNodesReaching(id cluster.BrokerID) (count int) {
	for _, o := range s.others {
		if slices.Contains(o.Reached, id) {
			count++
		}
	}
	return count
}

// dialAll returns the other nodes that accept a new connection within limit.
func (n *Node) dialAll(ctx context.Context, limit time.Duration) (reached []cluster.BrokerID) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var mu sync.Mutex
	peer.AskAll(slices.All(n.otherEndpoints()), func(_ int, to peer.Endpoint) {
		if c, _, err := n.cfg.Mesh.Open(ctx, to, streamPresence); err == nil {
			_ = c.Close()
			mu.Lock()
			defer mu.Unlock()
			reached = append(reached, to.Node)
		}
	})
	return reached
}
