package node

import (
	"context"
	"slices"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/peer"
)

const methodQuorumView = "node.outlook"

// failoverWindow is how long after a connection has closed a failover is expected.
const failoverWindow = time.Second

type quorumViewQuery struct {
	// After delays the answer until the node has applied this index.
	After uint64 `json:"after,omitempty"`
	// Dial, if set, asks the node to dial the others with this timeout, and to report the result in quorumView.Reached.
	Dial time.Duration `json:"dial,omitempty"`
}

// quorumView is a node's response to a quorumViewQuery: its Raft status, and what it knows about the requesting broker.
type quorumView struct {
	Node       cluster.BrokerID `json:"node"`
	Leader     cluster.BrokerID `json:"leader"`
	Term       uint64           `json:"term"`
	LastIndex  uint64           `json:"lastIndex"`
	LeaderLost bool             `json:"leaderLost"` // the answering node's connection to Leader has closed
	Retiring   bool             `json:"retiring"`
	// Unfenced is the asking broker's incarnation, if the image shows it active.
	Unfenced  cluster.IncarnationID `json:"unfenced"`
	Condition cluster.Condition     `json:"condition,omitempty"` // health of the answering node's disks
	// Reached are the nodes that have just accepted a connection from the answering node.
	Reached []cluster.BrokerID `json:"reached,omitempty"`
}

func (n *Node) localQuorumView(asker cluster.BrokerID) quorumView {
	o := quorumView{
		Node:      n.id,
		Term:      n.quorum.Term(),
		LastIndex: n.quorum.LastIndex(),
		Retiring:  n.retiring.Load(),
		Condition: n.cfg.Disks(),
	}
	o.Leader, _ = n.Controller()
	o.LeaderLost = time.Since(n.live.evidenceFor(o.Leader).closed) < failoverWindow
	if b, ok := n.Image().Broker(asker); ok && b.Active() {
		o.Unfenced = b.Incarnation
	}
	return o
}

func (n *Node) serveQuorumView(ctx context.Context, from peer.Identity, q quorumViewQuery) (quorumView, error) {
	// before the answer, which may extend a lease
	n.live.update(from.Node, func(e *livenessEvidence) { e.asked = time.Now() })
	err := n.awaitApplied(ctx, q.After)
	var reached []cluster.BrokerID
	if q.Dial > 0 {
		reached = n.dialAll(ctx, q.Dial)
	}
	o := n.localQuorumView(from.Node)
	o.Reached = reached
	return o, err
}

// collectQuorumViews asks the nodes that wanted selects for their quorum views, and returns those
// that arrive before ctx ends.
func (n *Node) collectQuorumViews(
	ctx context.Context, q quorumViewQuery, wanted func(cluster.BrokerID) bool,
) (answers []quorumView) {
	for o := range n.askQuorumViews(ctx, q, wanted) {
		answers = append(answers, o)
	}
	return answers
}

// askQuorumViews is collectQuorumViews, but delivers each view when it arrives. The caller must read the channel until
// it is closed.
func (n *Node) askQuorumViews(
	ctx context.Context, q quorumViewQuery, wanted func(cluster.BrokerID) bool,
) <-chan quorumView {
	answers := make(chan quorumView)
	if n.cfg.Mesh == nil {
		close(answers)
		return answers
	}
	go func() {
		defer close(answers)
		peer.AskAll(slices.All(n.otherEndpoints()), func(_ int, to peer.Endpoint) {
			if !wanted(to.Node) {
				return
			}
			if o, err := peer.Query[quorumView](ctx, n.cfg.Mesh, to, methodQuorumView, q); err == nil {
				answers <- o
			}
		})
	}()
	return answers
}

// keepQuorumViewConnsOpen asks the voters for their views often enough that the connections stay open. A lease and an
// early election need the answers sooner than a slow dial would allow.
func (n *Node) keepQuorumViewConnsOpen(ctx context.Context) {
	for chans.Sleep(ctx, peer.KeepOpenInterval) {
		voters := n.voterServers()
		asking, cancel := context.WithTimeout(ctx, peer.ConnectTimeout)
		n.collectQuorumViews(asking, quorumViewQuery{}, func(id cluster.BrokerID) bool { return voters[id] != "" })
		cancel()
	}
}

// AwaitImagePropagation waits until the unfenced brokers have an image as new as this node's,
// or ctx ends.
func (n *Node) AwaitImagePropagation(ctx context.Context) {
	img := n.Image()
	n.collectQuorumViews(ctx, quorumViewQuery{After: img.Index()}, func(id cluster.BrokerID) bool {
		b, ok := img.Broker(id)
		return ok && !b.Fenced
	})
}

// includesController reports whether views must include that of any controller that was active when they were
// requested. That holds if all voters answered. It also holds if the last known controller did, and a majority has seen
// no term after its own.
func includesController(
	views []quorumView, voters map[cluster.BrokerID]string, known cluster.BrokerID, term uint64,
) bool {
	answered := func(id cluster.BrokerID) bool {
		return slices.ContainsFunc(views, func(o quorumView) bool { return o.Node == id })
	}
	present, inTerm := 0, 0
	for _, o := range views {
		if o.Leader != cluster.NoBroker && !answered(o.Leader) { // it may be a voter that this node does not know yet
			return false
		}
		if voters[o.Node] != "" {
			present++
			if o.Term <= term {
				inTerm++
			}
		}
	}
	return (present > 0 && present == len(voters)) || (answered(known) && 2*inTerm > len(voters))
}
