package chaos

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/integration/kit/history"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

const (
	// distanceMax is the longest delay of a healthy link, in each direction.
	distanceMax = 30 * time.Millisecond
	// stallMax is the longest time for which a healthy follower does not fetch. It stays in the ISR.
	stallMax = 700 * time.Millisecond
	// hurryMax ends the producers' full pace. During it, a distant new replica may never reach the high watermark.
	hurryMax = 2 * time.Second
	// operatorTimeout is the timeout of Kafka's tools. Near its timeout, an election gives up and a cancellation insists.
	operatorTimeout = 30 * time.Second
)

// HandoverCluster is a Cluster that can run a plan with Handovers.
type HandoverCluster interface {
	Controlled
	// BeginStop is the fault Stop, without the wait for the node's end.
	BeginStop(node int32)
	// AtStep calls begin, which must not block. It then calls act while it holds the first node that reaches the step.
	// It returns false if none does so soon.
	AtStep(step string, begin, act func()) (reached bool)
}

// NewHandoverPlan returns the plan of a seed that has only planned operations. Every second has bucket topics.
func NewHandoverPlan(seed uint64) Plan {
	p := NewPlan(seed)
	p.Handovers, p.Buckets, p.Flushed = true, seed%2 == 0, seed%3 == 0
	p.Nodes, p.Voters, p.Episodes = 5, 3, len(plannedOperations)
	p.Grows, p.Blackouts, p.Recreates, p.SeveralFetchers = false, false, false, false
	return p
}

// plannedOperations begin in a whole cluster. Each seed has all of them, in an order of its own.
var plannedOperations = []struct {
	name string
	play func(episode)
}{
	{"orderly restarts", episode.restartInOrder},
	{"preferred elections", episode.electInTurn},
	{"an election beside a stalled follower", episode.electBesideStall},
	{"reassignments that remove a replica", episode.replaceReplicas},
	{"a cancellation", episode.cancelUnderAddedLeader},
	{"an election of a leader whose syncs stall", episode.electAwayFromStall},
	{"a stop of a leader whose syncs stall", episode.stopDuringStall},
	{"a stop with a backlog", episode.stopWithBacklog},
	{"a drain and a rebalance", episode.drainAndRebalance},
}

func (r *run) plannedEpisode(number int) {
	order := r.plan.rand(14).Perm(len(plannedOperations))
	op, e := plannedOperations[order[number%len(order)]], r.handoverEpisode(number)
	r.history.Addf(history.Note, "episode: %s, around %s", op.name, e.p.name)
	if e.rng.IntN(4) > 0 {
		cast := e.cast()
		e.inject(Fault{Kind: Slow, Node: cast[0], Peer: cast[1], Amount: upTo(e.rng, distanceMax)})
	}
	if e.rng.IntN(3) == 0 {
		e.strike(e.slowSyncs(5*time.Millisecond), e.nodes...)
	}
	op.play(e)
	r.heal(e.rng)
	r.settle()
}

// handoverEpisode returns an episode around a topic that has retrying producers.
func (r *run) handoverEpisode(number int) episode {
	rng := r.plan.rand(100 + number)
	return episode{r, rng, pick(rng, r.partitions[:len(r.plan.topics())]...)}
}

// hurried runs work while the retrying producers write at their full pace. They write little otherwise, to keep a seed
// cheap.
func (e episode) hurried(work func()) {
	e.hurrying.Store(true)
	defer e.hurrying.Store(false)
	defer time.AfterFunc(hurryMax, func() { e.hurrying.Store(false) }).Stop()
	time.Sleep(3*retrierPace + upTo(e.rng, 3*retrierPace))
	work()
}

// stateOn returns the episode's partition as a node knows it, or nil if the node is not ready.
func (e episode) stateOn(node int32) *image.Partition {
	plane := e.cluster.(Controlled).Metadata(node)
	if plane == nil {
		return nil
	}
	t, ok := plane.Image().Topic(e.p.name)
	if !ok {
		return nil
	}
	return t.Partitions[0]
}

// awaitState waits until every ready node has a state of the partition that satisfies ok.
func (e episode) awaitState(what string, ok func(*image.Partition) bool) {
	e.await("waiting until "+what, func() error {
		for _, node := range e.nodes {
			if p := e.stateOn(node); p != nil && !ok(p) {
				return fmt.Errorf("node %d has %+v", node, *p)
			}
		}
		return nil
	})
}

// reassign asks for the partition's replicas.
func (e episode) reassign(replicas ...int32) {
	e.history.Addf(history.Note, "operator: move %s to %v", e.p.name, replicas)
	e.await("reassigning "+e.p.name, func() error { return e.admin.reassign(e.reachable(), e.p.name, replicas) })
}

// reassignAndWait also waits until the reassignment is complete.
func (e episode) reassignAndWait(replicas ...int32) {
	e.reassign(replicas...)
	e.awaitState("the reassignment is complete", func(p *image.Partition) bool {
		return slices.EqualFunc(p.Replicas, replicas, func(a cluster.BrokerID, b int32) bool { return int32(a) == b })
	})
}

// currentCast is cast for a partition whose last change the clients may not know yet.
func (e episode) currentCast() []int32 {
	e.settle()
	return e.cast()
}

// asOperator sends one request under hurried writes, with the patience of an operator's tool. It must succeed, and the
// node that answered must then have a state that satisfies done.
func (e episode) asOperator(what string, request func(c *client, via int32) error, done func(*image.Partition) bool) {
	c, via := newClient(e.cluster), e.reachable()
	defer c.close()
	c.answerMax = operatorTimeout
	e.hurried(func() {
		began := time.Now()
		err := request(c, via)
		// The first call to a restarted controller can meet a connection that the simulated network resets only now.
		if errors.Is(err, kerr.RequestTimedOut) && time.Since(began) < 100*time.Millisecond {
			err = request(c, via)
		}
		e.history.Addf(history.Note, "operator: %s of %s: %v", what, e.p.name, err)
		if p := e.stateOn(via); err != nil || !done(p) {
			e.outage(e.p, "node %d answered %s with the error %v, and has %+v", via, what, err, *p)
		}
	})
}

func (e episode) electFirst() {
	e.asOperator("a preferred election",
		func(c *client, via int32) error { return c.electWithin(operatorTimeout, via, e.p.name, electPreferred) },
		func(p *image.Partition) bool { return p.Leader == p.Replicas[0] })
}

func (e episode) restartInOrder() {
	for _, node := range []int32{e.currentCast()[0], pick(e.rng, e.activeController(), pick(e.rng, e.nodes...))} {
		e.hurried(func() { e.hit(Stop, node) })
		e.start(node)
		e.settle()
	}
}

func (e episode) electInTurn() {
	for range 3 {
		cast := e.currentCast()
		e.reassignAndWait(cast[1], cast[0], cast[2])
		e.electFirst()
	}
}

// electBesideStall asks for an election while the successor or the other follower does not fetch.
func (e episode) electBesideStall() {
	cast := e.currentCast()
	e.reassignAndWait(cast[1], cast[0], cast[2])
	e.inject(Fault{Kind: DropBrokerPort, Node: cast[0], Peer: pick(e.rng, cast[1], cast[1], cast[2])})
	stall := upTo(e.rng, stallMax)
	var election sync.WaitGroup
	election.Go(e.electFirst)
	time.Sleep(stall)
	e.cluster.Heal()
	election.Wait()
}

// replaceReplicas replaces the leader and then a follower, or the reverse.
func (e episode) replaceReplicas() {
	for _, removed := range shuffled(e.rng, []int32{0, 1}) {
		cast := e.currentCast()
		target := shuffled(e.rng, []int32{cast[1-removed], cast[2], cast[3]})
		e.hurried(func() { e.reassignAndWait(target...) })
	}
}

// cancelUnderAddedLeader adds two replicas. One is on a stopped node, so the reassignment stays open. The other catches
// up, and usually leads when the reassignment is cancelled.
func (e episode) cancelUnderAddedLeader() {
	cast := e.currentCast()
	added, absent := cast[3], cast[4]
	e.hit(Stop, absent)
	e.reassign(added, absent, cast[1])
	e.awaitState("the added replica is in sync", func(p *image.Partition) bool {
		return slices.Contains(p.ISR, cluster.BrokerID(added))
	})
	if e.rng.IntN(4) > 0 {
		e.electFirst()
	}
	e.asOperator("a cancellation",
		func(c *client, via int32) error { return c.reassignWithin(operatorTimeout, via, e.p.name, nil) },
		func(p *image.Partition) bool { return !p.Reassigning() && int32(p.Leader) != added })
}

// drainAndRebalance drains the leader's node, or begins to, and then gives the node its share again.
func (e episode) drainAndRebalance() {
	cast := e.currentCast()
	node := cluster.BrokerID(cast[0])
	if e.plan.Buckets && node == 3 { // it is alone in its zone
		node = cluster.BrokerID(cast[1])
	}
	e.hurried(func() {
		e.order(request.Drain{Broker: node, Rate: request.NoMoveLimit})
		if e.rng.IntN(3) == 0 {
			time.Sleep(upTo(e.rng, time.Second))
			e.cancelledDrains++
		} else if e.awaitMoves() {
			e.checkDrained(int32(node))
		}
		e.order(request.Drain{Broker: node, Cancel: true})
		e.order(request.Rebalance{Rate: request.NoMoveLimit})
		e.awaitMoves()
	})
}
