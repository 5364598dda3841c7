package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit/history"
	"strandline/internal/cluster"
	"strandline/metadata/moves"
	"strandline/metadata/request"
	"strandline/metadata/watch"
)

// Controlled is a Cluster whose controller can be asked directly.
type Controlled interface {
	Cluster
	// Metadata returns a node's metadata plane, or nil if the node is not ready.
	Metadata(node int32) watch.Watch
}

// NewMovePlan returns the plan of a seed in which nodes join, and faults interrupt
// rebalances and drains. It needs a Controlled cluster.
func NewMovePlan(seed uint64) Plan {
	p := NewPlan(seed)
	p.Moves, p.Nodes, p.Voters, p.Episodes, p.Grows = true, 5, 3, 3, false
	return p
}

// MoveSettings returns a node's rack in every second seed, and the automatic mode in every third.
func (p Plan) MoveSettings(node int32) map[string]string {
	set := map[string]string{}
	if p.Moves && p.Seed%2 == 0 {
		set["broker.rack"] = fmt.Sprint("rack-", node%2)
	}
	if p.Moves && p.Seed%3 == 0 {
		set["auto.rebalance.enable"], set["auto.rebalance.replace.after.ms"] = "true", "1000"
	}
	return set
}

// moveEpisode lets a node join if one is left, and plays an operation among faults. The
// last episode ends with a balanced cluster.
func (r *run) moveEpisode(number int) {
	rng := r.plan.rand(100 + number)
	e := episode{r, rng, pick(rng, r.partitions...)}
	r.addNodes(min(r.plan.Nodes, int32(len(r.nodes)+1)))
	e.form()
	r.heal(rng)
	if !r.settle() {
		return
	}
	pick(rng, e.rebalance, e.rebalance, e.drainLiving, e.drainLiving, e.drainDead)()
	if number == r.plan.Episodes-1 && r.settle() {
		e.checkBalance()
	}
}

func (e episode) submit(req request.Request) (request.Result, error) {
	plane := e.cluster.(Controlled).Metadata(e.reachable())
	if plane == nil {
		return nil, errors.New("the node is not ready")
	}
	ctx, cancel := context.WithTimeout(context.Background(), answerMax)
	defer cancel()
	return plane.Submit(ctx, req)
}

// order repeats a request until the controller takes it.
func (e episode) order(req request.Request) {
	e.history.Addf(history.Note, "operator: %T%+[1]v", req)
	e.await(fmt.Sprintf("asking for %T", req), func() error {
		_, err := e.submit(req)
		return err
	})
}

func (e episode) rate() int64 { return pick(e.rng, 8<<10, 64<<10, 0, request.NoMoveLimit) }

// hinder plays faults while moves run, and perhaps cancels the moves. It reports a cancel.
func (e episode) hinder(cancel request.Request) bool {
	time.Sleep(upTo(e.rng, 500*time.Millisecond))
	cancels := e.rng.IntN(3) == 0
	early := cancels && e.rng.IntN(2) == 0
	if early {
		e.order(cancel)
	}
	pick(e.rng, e.mix, e.mix, e.killAll, e.chaseLeaders, e.lastStanding, e.reassignments,
		func() { e.hit(e.crash(), max(1, e.controller.Load())); e.outlastSession() },
		func() { e.hit(e.crash(), e.nodes[len(e.nodes)-1]); e.outlastSession() },
	)()
	e.heal(e.rng)
	if cancels && !early {
		e.order(cancel)
	}
	return cancels
}

// awaitMoves waits until no rebalance runs and every drain is done.
func (e episode) awaitMoves() bool {
	return e.await("waiting for the moves", func() error {
		result, err := e.submit(request.DescribeMoves{})
		s, _ := result.(request.MovesStatus)
		if s.Rebalancing || len(s.Moving) > 0 ||
			slices.ContainsFunc(s.Drains, func(d request.DrainStatus) bool { return !d.Done() }) {
			return fmt.Errorf("%+v", s)
		}
		return err
	})
}

func (e episode) rebalance() {
	e.order(request.Rebalance{Rate: e.rate()})
	e.hinder(request.Rebalance{Cancel: true})
	e.awaitMoves()
}

func (e episode) drainLiving() {
	node := e.victim()
	cancel := request.Drain{Broker: cluster.BrokerID(node), Cancel: true}
	e.order(request.Drain{Broker: cancel.Broker, Rate: e.rate()})
	cancelled := e.hinder(cancel)
	if cancelled {
		e.cancelledDrains++
	}
	if e.awaitMoves() && !cancelled {
		e.checkDrained(node)
		e.rebalance() // it must leave the node empty
		e.checkDrained(node)
		e.order(cancel)
	}
}

func (e episode) drainDead() {
	node := e.victim()
	e.hit(Kill, node)
	e.pause()
	e.order(request.Drain{Broker: cluster.BrokerID(node), Rate: e.rate()})
	if e.awaitMoves() {
		e.checkDrained(node)
	}
	e.heal(e.rng)
	e.order(request.Drain{Broker: cluster.BrokerID(node), Cancel: true})
}

// checkDrained asks as a client does.
func (e episode) checkDrained(node int32) {
	e.await(fmt.Sprintf("looking at drained node %d", node), func() error {
		via := e.reachable()
		m, err := e.look(e.admin, via)
		if err != nil {
			return err
		}
		for _, p := range e.partitions {
			if at, _ := placementIn(m, p.name); slices.Contains(at.Replicas, node) {
				return fmt.Errorf("%s has the replicas %v", p.name, at.Replicas)
			}
		}
		q, err := e.admin.quorum(via)
		votes := func(v kmsg.DescribeQuorumResponseTopicPartitionReplicaState) bool { return v.ReplicaID == node }
		if err == nil && (slices.ContainsFunc(q.CurrentVoters, votes) || len(q.CurrentVoters) < int(e.plan.Voters)) {
			return fmt.Errorf("the voters are %+v", q.CurrentVoters)
		}
		return err
	})
}

// checkBalance rebalances without faults. A second plan must then be empty.
func (e episode) checkBalance() {
	e.order(request.Rebalance{})
	if !e.awaitMoves() {
		return
	}
	e.await("planning a second time", func() error {
		plane := e.cluster.(Controlled).Metadata(e.reachable())
		if plane == nil {
			return errors.New("the node is not ready")
		}
		if left := moves.NewSurvey(plane.Image(), nil, nil, nil).ByCount().Moves; len(left) > 0 {
			return fmt.Errorf("it would move %+v", left)
		}
		return nil
	})
}
