package chaos

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"strandline/integration/kit/history"
)

// moveRate makes a copy last a while, and is well above the workload's rate.
const moveRate = "256KiB"

// Commanded is a Cluster that the command line can reach.
type Commanded interface {
	Cluster
	// Command runs strandline against the cluster, and returns its standard output. An
	// exit code other than 0 is an error. Any goroutine may call it.
	Command(args ...string) (string, error)
}

// NewResizePlan returns the plan of a seed in which three nodes grow to five under load,
// and one of the first three is retired. It needs a Commanded cluster.
func NewResizePlan(seed uint64) Plan {
	p := NewPlan(seed)
	p.Resizes, p.Nodes, p.Voters, p.Episodes = true, 5, 3, 0
	p.Grows, p.Recreates, p.Blackouts = false, false, false
	return p
}

// resize follows the manual's steps for adding and for retiring a broker.
func (r *run) resize() {
	e := episode{r, r.plan.rand(12), r.partitions[0]}
	r.addNodes(r.plan.Nodes)
	r.heal(e.rng)
	if !r.settle() || !e.interrupt("cluster", "rebalance", "--execute") || !r.settle() {
		return
	}
	for _, node := range r.nodes {
		r.await("looking at the rebalance", func() error {
			if held, err := r.heldBy(node); err != nil || len(held) == 0 {
				return errors.Join(fmt.Errorf("node %d has no replica", node), err)
			}
			return nil
		})
	}
	leaving := pick[int32](e.rng, 2, 3) // the operator's requests go to node 1
	if e.interrupt("cluster", "drain", fmt.Sprint(leaving)) {
		e.retire(leaving)
	}
}

// interrupt starts a command's moves, and kills the controller and a broker while they
// run. The command has to succeed nevertheless.
func (e episode) interrupt(args ...string) bool {
	args = append(args, "--rate", moveRate, "--timeout", e.plan.Patience.String())
	before := e.placements()
	if err := e.command(append(args, "--no-wait")...); err != nil {
		e.giveUp("%v", err)
		return false
	}
	waited := make(chan error, 1)
	go func() { waited <- e.command(args...) }()
	controller := max(1, e.controller.Load())
	e.hit(Kill, controller)
	broker := controller
	e.await("waiting for a move", func() error {
		for _, p := range e.partitions {
			for _, node := range p.placement().Replicas {
				if !slices.Contains(before[p].Replicas, node) {
					broker = pick(e.rng, node, max(1, p.placement().Leader))
					return nil
				}
			}
		}
		e.start(controller) // the first moves may need it
		return errors.New("no partition has a new replica")
	})
	e.hit(Kill, broker)
	e.pause()
	e.heal(e.rng)
	if err := <-waited; err != nil {
		e.giveUp("%v", err)
	}
	return !e.stuck
}

func (r *run) command(args ...string) error {
	out, err := r.cluster.(Commanded).Command(args...)
	r.history.Addf(history.Note, "operator: %s: %s (%v)", strings.Join(args, " "), out, err)
	return err
}

// retire removes a drained node and its disk for good.
func (e episode) retire(node int32) {
	e.hit(Kill, node)
	e.hit(Wipe, node)
	e.nodes = slices.DeleteFunc(e.nodes, func(id int32) bool { return id == node })
	e.await("forgetting the drained node", func() error { return e.command("cluster", "forget", fmt.Sprint(node)) })
}

// heldBy lists the partitions that have a replica on a node.
func (r *run) heldBy(node int32) (names []string, _ error) {
	m, err := r.look(r.admin, node)
	if err != nil {
		return nil, err
	}
	for _, p := range r.partitions {
		if at, _ := placementIn(m, p.name); slices.Contains(at.Replicas, node) {
			names = append(names, p.name)
		}
	}
	return names, nil
}
