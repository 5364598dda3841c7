package chaos

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"strandline/integration/kit/history"
)

// moveRate makes a copy last a few seconds.
const moveRate = "16KiB"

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

// interrupt runs a command, and kills the controller and a broker once a move has begun.
// It repeats a failed command once: a busy machine may get a broker fenced at any moment,
// and the command then rightly refuses, or finds more to move.
func (e episode) interrupt(args ...string) bool {
	args = append(args, "--rate", moveRate, "--timeout", e.plan.RecoveryTimeout.String())
	before, waited := e.placements(), make(chan error, 1)
	go func() {
		err := e.command(args...)
		if err != nil {
			time.Sleep(2 * sessionTimeout)
			err = e.command(args...)
		}
		waited <- err
	}()
	victims := []int32{max(1, e.controller.Load())}
	e.await("waiting for a move", func() error {
		for _, p := range e.partitions {
			at := p.placement()
			if i := slices.IndexFunc(at.Replicas, func(id int32) bool {
				return !slices.Contains(before[p].Replicas, id)
			}); i >= 0 {
				victims = append(victims, pick(e.rng, at.Replicas[i], max(1, at.Leader)))
				return nil
			}
		}
		return errors.New("no partition has a new replica")
	})
	for _, node := range shuffled(e.rng, victims) {
		e.hit(Kill, node)
	}
	e.history.Addf(history.Note, "operator: the command still waits: %t", len(waited) == 0)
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
