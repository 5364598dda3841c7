package chaos

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"strandline/broker/stepdown"
	"strandline/integration/kit/history"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// StepElected is the step of a handover at which the first node has the committed election.
const StepElected = "handover.elected"

// noHandover stands for the step of an episode that has the fault alone. It shows that the limits below are those of
// an ordinary failover.
const noHandover = "no handover"

var (
	interruptedSteps = []string{noHandover, stepdown.StepAsked, stepdown.StepPaused, stepdown.StepAnswered, StepElected}
	interruptedRoles = []string{"leader", "successor", "controller"}
	interruptions    = []Kind{Kill, Freeze, Cut}
)

const (
	// killedFailoverMax is how long a killed broker stays in the ISR, and silentFailoverMax a frozen or cut-off one.
	killedFailoverMax = 300 * time.Millisecond
	silentFailoverMax = sessionTimeout + 500*time.Millisecond
	// stopMax is how long a stopping broker keeps its leaders.
	stopMax = 2*time.Second + 100*time.Millisecond
)

// NewInterruptedHandoverPlan returns the plan of a seed in which faults strike during handovers. All nodes vote, so the
// quorum survives a stop and a fault together.
func NewInterruptedHandoverPlan(seed uint64) Plan {
	p := NewHandoverPlan(seed)
	p.Interrupts, p.Voters, p.Episodes = true, p.Nodes, len(interruptedSteps)
	p.Buckets = seed%4 == 0
	return p
}

// interruption is a fault at one step of a handover.
type interruption struct {
	episode
	step, role string
	kind       Kind

	leader, successor, controller int32
	background                    sync.WaitGroup
}

// interruptedEpisode numbers the episodes of all seeds, so that any 45 in a row have each step, role and fault.
func (r *run) interruptedEpisode(number int) {
	n := int(r.plan.Seed%9)*r.plan.Episodes + number
	i := &interruption{
		episode: r.handoverEpisode(number),
		step:    interruptedSteps[n%5],
		role:    interruptedRoles[n%3],
		kind:    interruptions[n/3%3],
	}
	i.play()
	i.background.Wait()
	r.repairFaults()
	if s := r.state[i.leader]; s.stopping {
		i.hit(Stop, i.leader) // waits for its end
		s.stopping = false
	}
	r.heal(i.rng)
	r.settle()
}

func (i *interruption) victim() int32 {
	return map[string]int32{"leader": i.leader, "successor": i.successor, "controller": i.controller}[i.role]
}

func (i *interruption) String() string {
	return fmt.Sprintf("%s of the %s (node %d) at %s", i.kind, i.role, i.victim(), i.step)
}

func (i *interruption) play() {
	cast := i.currentCast()
	i.leader, i.successor = cast[0], cast[1]
	i.reassignAndWait(i.successor, i.leader, cast[2])
	i.controller = i.activeController()
	i.history.Addf(history.Note, "episode: %v, around %s", i, i.p.name)
	begin := pick(i.rng,
		func() { i.ask(func(c *client) error { return c.elect(cast[3], i.p.name, electPreferred) }) },
		func() { i.ask(func(c *client) error { return c.reassign(cast[3], i.p.name, cast[1:4]) }) },
		i.stopLeader,
	)
	reached := true
	i.hurried(func() {
		if i.step == noHandover {
			i.strikeVictim()
		} else {
			reached = i.cluster.(HandoverCluster).AtStep(i.step, begin, i.strikeVictim)
		}
	})
	if !reached {
		i.giveUp("the handover of %s did not reach %s", i.p.name, i.step)
		return
	}
	// The former leader of a bucket topic forwards the write, and so may wait for the victim.
	if runs := i.victim() != i.leader || i.kind == Cut; runs && !i.p.bucket && !i.p.flips {
		i.expectAnswer()
	}
	i.expectFailover()
}

// ask sends an operator's request beside the episode. The fault may fail it.
func (i *interruption) ask(request func(*client) error) {
	i.background.Go(func() {
		c := newClient(i.cluster)
		defer c.close()
		i.history.Addf(history.Note, "operator: move the leader of %s: %v", i.p.name, request(c))
	})
}

func (i *interruption) stopLeader() {
	i.beginStop(i.leader)
	if i.victim() != i.controller && i.leader != i.controller {
		i.expectWithin(stopMax, "the stopping leader was replaced", func(p *image.Partition) bool {
			return int32(p.Leader) != i.leader
		})
	}
}

func (i *interruption) strikeVictim() {
	if i.kind == Cut {
		i.around(Cut, i.victim(), 0)
		return
	}
	i.inject(Fault{Kind: i.kind, Node: i.victim(), Abrupt: true})
}

// expectAnswer requires that the old leader's pause ends. It may store the write, refuse it, or close the connection.
func (i *interruption) expectAnswer() {
	w := &worker{client: newClient(i.cluster), run: i.run, p: i.p, rng: i.rng}
	w.at.Leader, w.answerMax = i.leader, pauseEndMax
	probe := i.p.probe.newBatch(w)
	i.background.Go(func() {
		defer w.close()
		_, err := w.exchange(i.leader, patientProduceRequest(i.p.name, 1, probe.bytes))
		if errors.Is(err, os.ErrDeadlineExceeded) {
			i.outage(i.p, "after the %v, node %d held a write for over %v", i, i.leader, pauseEndMax)
		}
	})
}

// expectFailover requires that the partition goes on without the victim. If the controller fails or stops, the random
// timers of the quorum's election come first.
func (i *interruption) expectFailover() {
	victim, limit := cluster.BrokerID(i.victim()), silentFailoverMax
	switch {
	case i.victim() == i.controller || (i.leader == i.controller && i.state[i.leader].stopping):
		limit = outageMax
	case i.kind == Kill:
		limit = killedFailoverMax
	}
	i.expectWithin(limit, "the partition went on without that node", func(p *image.Partition) bool {
		return p.Leader != cluster.NoBroker && !slices.Contains(p.ISR, victim)
	})
}

// expectWithin requires, beside the episode, that a node other than the victim soon has a state that satisfies ok.
func (i *interruption) expectWithin(limit time.Duration, what string, ok func(*image.Partition) bool) {
	began := time.Now()
	satisfies := func(node int32) bool {
		p := i.stateOn(node)
		return node != i.victim() && p != nil && ok(p)
	}
	i.background.Go(func() {
		for !slices.ContainsFunc(i.nodes, satisfies) && time.Since(began) < 2*outageMax {
			time.Sleep(20 * time.Millisecond)
		}
		took := time.Since(began)
		i.history.Addf(history.Note, "with the %v, %s after %v", i, what, took)
		if took > limit {
			i.outage(i.p, "with the %v, it took %v instead of %v until %s", i, took, limit, what)
		}
	})
}
