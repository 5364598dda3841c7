package chaos

import (
	"math/rand/v2"
	"slices"
	"time"

	"strandline/integration/kit/history"
)

// noticeExit fails the run if a node has ended without a disk fault to explain it.
func (r *run) noticeExit(node int32) {
	if s := r.state[node]; s.up && !s.stopping && !s.diskFailed && !s.diskFull && !r.stuck {
		if err := r.cluster.Exited(node); err != nil {
			r.giveUp("node %d ended by itself: %v", node, err)
		}
	}
}

// inject applies a fault if the cluster supports it and the node's state allows it.
func (r *run) inject(f Fault) {
	s := r.state[f.Node]
	if !r.cluster.Supports(f.Kind) || f.Node == f.Peer || (f.Kind == ClockJump && r.plan.SteadyClocks) {
		return
	}
	r.noticeExit(f.Node)
	switch f.Kind {
	case Kill, Stop, PowerLoss, Freeze:
		if !s.up || ((s.frozen || s.diskHung) && f.Kind == Stop) {
			return
		}
		s.up, s.frozen = f.Kind == Freeze, f.Kind == Freeze
	case Wipe:
		s.wiped = s.directory
	case FailDisk:
		s.diskFailed = true
	case HangDisk:
		s.diskHung = true
	case FillDisk:
		s.diskFull = true
	default:
	}
	r.history.Addf(history.Note, "fault: %v", f)
	r.cluster.Inject(f)
}

func (r *run) start(node int32) {
	if s := r.state[node]; !s.up && !s.diskFailed && !s.diskFull {
		s.up = true
		s.started = time.Now()
		r.history.Addf(history.Note, "fault: start node %d", node)
		r.cluster.Start(node, len(r.nodes) == 1)
	}
}

// repairFaults ends the lasting faults. A failed log directory stays offline until a restart.
func (r *run) repairFaults() {
	for _, node := range r.nodes {
		s := r.state[node]
		if s.diskFailed || (s.diskFull && s.up && r.cluster.Exited(node) != nil) {
			r.inject(Fault{Kind: Kill, Node: node})
		}
		s.frozen, s.diskFailed, s.diskFull, s.diskHung = false, false, false, false
	}
	r.history.Addf(history.Note, "fault: heal")
	r.cluster.Heal()
}

// heal repairs everything and starts the nodes that are down, in any order.
func (r *run) heal(rng *rand.Rand) {
	r.repairFaults()
	for _, node := range shuffled(rng, r.nodes) {
		pause := upTo(rng, pick(rng, time.Millisecond, 300*time.Millisecond, sessionTimeout))
		if !r.state[node].up {
			r.start(node)
			time.Sleep(pause)
		}
	}
}

func shuffled(rng *rand.Rand, nodes []int32) []int32 {
	nodes = slices.Clone(nodes)
	rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes
}

// episode is one round of faults around one partition.
type episode struct {
	*run
	rng *rand.Rand
	p   *partition
}

// cast returns the partition's leader, then its followers, then the other nodes. It
// repeats nodes in a cluster of fewer than three.
func (e episode) cast() []int32 {
	at, nodes := e.p.placement(), shuffled(e.rng, e.nodes)
	rank := func(node int32) int {
		return slices.Index([]bool{node == at.Leader, slices.Contains(at.Replicas, node), true}, true)
	}
	slices.SortStableFunc(nodes, func(a, b int32) int { return rank(a) - rank(b) })
	return slices.Repeat(nodes, replicationFactor)[:max(len(nodes), replicationFactor)]
}

// victim returns the leader, the controller or any node.
func (e episode) victim() int32 {
	return max(1, pick(e.rng, e.cast()[0], e.controller.Load(), pick(e.rng, e.nodes...)))
}

func (e episode) hit(kind Kind, node int32) { e.inject(Fault{Kind: kind, Node: node}) }

// around applies a fault to all links of a node.
func (e episode) around(kind Kind, node int32, amount time.Duration) {
	for _, other := range e.nodes {
		e.inject(Fault{Kind: kind, Node: node, Peer: other, Amount: amount})
	}
}

// pause waits a moment, or about as long as an election or a session takes.
func (e episode) pause() {
	e.breakFetches()
	time.Sleep(upTo(e.rng, pick(e.rng, 20*time.Millisecond, sessionTimeout/2, 3*sessionTimeout/2)))
}

// outlastSession waits until a silent node has probably been fenced.
func (e episode) outlastSession() { time.Sleep(sessionTimeout + upTo(e.rng, sessionTimeout)) }

// crash returns a way to end a node that the plan allows for any number of nodes.
func (e episode) crash() Kind {
	if e.rng.IntN(3) > 0 && (e.plan.Flushed || e.plan.Blackouts) && e.cluster.Supports(PowerLoss) {
		return PowerLoss
	}
	return Kill
}

// reachable returns a node that may answer an operator.
func (e episode) reachable() int32 {
	for _, node := range shuffled(e.rng, e.nodes) {
		if s := e.state[node]; s.up && !s.frozen {
			return node
		}
	}
	return 1
}

// move reassigns a partition and asks for the first replica as its leader.
func (e episode) move(via int32, p *partition, replicas []int32) {
	e.history.Addf(history.Note, "operator: move %s to %v: %v", p.name, replicas, e.admin.reassign(via, p.name, replicas))
	e.history.Addf(history.Note, "operator: elect the first replica of %s: %v",
		p.name, e.admin.elect(via, p.name, electPreferred))
}

// disturb applies one fault that ends no process uncleanly.
func (e episode) disturb() {
	node, other := e.victim(), pick(e.rng, e.nodes...)
	pick(e.rng,
		func() { e.hit(Freeze, node) },
		func() { e.hit(Reset, node) },
		func() { e.around(pick(e.rng, Cut, CutOneWay), node, 0) },
		func() { e.inject(Fault{Kind: pick(e.rng, Cut, CutOneWay), Node: other, Peer: node}) },
		func() { e.around(Slow, node, upTo(e.rng, pick(e.rng, 80*time.Millisecond, time.Second))) },
		func() { e.around(pick(e.rng, Refuse, DropControllerPort, DropBrokerPort), node, 0) },
		func() { e.strike(pick(e.rng, e.hang(), e.slowSyncs(syncMax)), node) },
		func() { e.hit(pick(e.rng, StoreDown, StoreFlaky), node) },
		func() { e.inject(Fault{Kind: StoreSlow, Node: node, Amount: upTo(e.rng, 2*sessionTimeout)}) },
		func() { e.inject(Fault{Kind: ClockJump, Node: node, Amount: upTo(e.rng, 6*time.Hour) - 3*time.Hour}) },
		func() { e.move(e.reachable(), e.p, shuffled(e.rng, e.nodes)[:e.replicas()]) },
	)()
}
