package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"strandline/integration/kit/history"
)

const (
	pollEvery = 200 * time.Millisecond
	// acksMin is how many requests a run must get acknowledged for each partition and
	// episode, on average. A run below it proves too little.
	acksMin = 2
	// operatorDelay is how long a partition is offline before the operator acts.
	operatorDelay = 2 * sessionTimeout
)

type run struct {
	plan       Plan
	cluster    Cluster
	history    *history.Recorder
	partitions []*partition
	workers    sync.WaitGroup
	leaders    sync.Map // the leaderships that are in the history
	controller atomic.Int32
	draining   atomic.Bool            // idempotent producers start no new batch
	hurrying   atomic.Bool            // retrying producers write at their full pace
	strained   atomic.Pointer[strain] // nil unless a planned operation meets slow disks

	transactions   atomic.Int32 // the number of the last one
	secondProtocol atomic.Bool  // producers believe that transaction.version is 2

	// The rest belongs to the goroutine of Run.
	admin       *client
	workerCount int
	attempts    int     // of `tier recover` and `tier attach`; each has its own id
	nodes       []int32 // the members so far
	state       map[int32]*nodeState
	// lostReplicas is the replication factor in the cluster that this one recovers, or 0.
	lostReplicas int
	// lacksKeys says that the table may lack keys within the range that the store had.
	lacksKeys bool
	// topicsInSnapshot are the topics that the lost cluster had saved in a snapshot of its metadata.
	topicsInSnapshot []string
	// mayBeOffline is set while a partition may have lost its last leader's disk.
	mayBeOffline bool
	// cancelledDrains counts the drains that may have ended between a promotion and the demotion after it.
	cancelledDrains int
	stuck           bool
}

type nodeState struct {
	up, frozen, diskFailed, diskFull, diskHung bool
	// stopping is set while an orderly stop runs beside the episode.
	stopping bool
	started  time.Time
	// directory is the id under which the node last voted, and wiped the one that it lost.
	directory, wiped [16]byte
}

// Run carries a plan out and records what happens. It leaves the nodes running.
func Run(plan Plan, cluster Cluster, recorder *history.Recorder) {
	r := newRun(plan, cluster, recorder)
	defer r.admin.close()
	if r.prepare() {
		r.underLoad()
		r.audit()
	}
}

func newRun(plan Plan, cluster Cluster, recorder *history.Recorder) *run {
	r := &run{plan: plan, cluster: cluster, history: recorder, admin: newClient(cluster), state: map[int32]*nodeState{}}
	recorder.Addf(history.Note, "plan: %+v", plan)
	for _, t := range append(plan.topics(), plan.internalTopics()...) {
		r.partitions = append(r.partitions, &partition{topic: t, probe: newProducer(8)})
	}
	return r
}

// prepare starts the cluster and creates the topics.
func (r *run) prepare() bool {
	plan := r.plan
	switch {
	case plan.Grows:
		r.addNodes(1)
	case plan.Resizes, plan.Moves:
		r.addNodes(plan.Voters)
	default:
		r.addNodes(plan.Nodes)
	}
	episode{run: r, rng: plan.rand(5)}.form()
	if plan.Recreates {
		r.leavePredecessors()
	}
	r.await("creating the topics", func() error { return r.createTopics(1) })
	r.heal(plan.rand(2))
	if plan.Transactions {
		r.prepareTransactions()
	}
	if plan.Queues {
		r.configureGroups()
	}
	return !r.stuck && r.settle()
}

func (r *run) prepareTransactions() {
	r.await("creating "+transactionsTopic, func() error { return r.admin.findCoordinator(1, transactionCoordinator) })
	r.await("setting transaction.version", func() error { return r.admin.setTransactionVersion(1, 2) })
	r.secondProtocol.Store(true)
}

func (r *run) addNodes(upTo int32) {
	for id := int32(len(r.nodes)) + 1; id <= upTo; id++ {
		r.nodes, r.state[id] = append(r.nodes, id), &nodeState{}
	}
}

func (r *run) named(topic string) *partition {
	return r.partitions[slices.IndexFunc(r.partitions, func(p *partition) bool { return p.name == topic })]
}

func (r *run) replicas() int { return min(replicationFactor, len(r.nodes)) }

func (r *run) createTopics(partitions int32) error {
	for _, t := range r.plan.topics() {
		if err := r.admin.createTopic(1, t.name, partitions, int16(r.replicas()), r.plan.configOf(t)); err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
	}
	return r.admin.findCoordinator(1, groupCoordinator)
}

// createOffsetsTopic waits for all nodes first, so that the topic gets its full replicas.
func (r *run) createOffsetsTopic() {
	r.await("creating "+offsetsTopic, func() error {
		if allUp, err := r.checkISRs(); !allUp {
			return err
		}
		return r.admin.findCoordinator(1, groupCoordinator)
	})
}

// watchAll follows the metadata of every node. stop ends the context, and waits for all workers.
func (r *run) watchAll() (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	for id := range r.plan.Nodes {
		r.workers.Go(func() { r.watch(ctx, id+1) })
	}
	return ctx, func() {
		cancel()
		r.workers.Wait()
	}
}

func (r *run) underLoad() {
	ctx, stop := r.watchAll()
	defer stop()
	r.startWorkload(ctx)
	r.startQueues(ctx)
	r.startShortLived(ctx)
	r.startChangingFetchers(ctx)
	r.startSequenceReuser(ctx)
	r.startRetriers(ctx)
	r.startErasers(ctx)
	if r.awaitWrites() && r.plan.Grows {
		r.grow()
	}
	if r.plan.Resizes && !r.stuck {
		r.resize()
	}
	if r.plan.importsUnevenly() {
		episode{run: r, rng: r.plan.rand(10)}.importUnevenly()
	}
	for i := 0; i < r.plan.Episodes && !r.stuck; i++ {
		switch {
		case r.plan.Interrupts:
			r.interruptedEpisode(i)
		case r.plan.Handovers:
			r.plannedEpisode(i)
		case r.plan.Moves:
			r.moveEpisode(i)
		default:
			r.runEpisode(r.plan.rand(100 + i))
		}
	}
	r.finishSwitches()
	if r.stuck || !r.settle() || !r.awaitWrites() {
		return
	}
	if r.plan.Buckets {
		r.awaitBundles()
	}
	r.draining.Store(true)
	var acks int64
	for _, p := range r.partitions {
		r.await("the last writes to "+p.name, func() error {
			if p.retrying.Load() {
				return errors.New("they are not acknowledged")
			}
			return nil
		})
		acks += p.acks.Load()
	}
	if acks < int64(acksMin*r.plan.Episodes*len(r.partitions)) {
		r.giveUp("only %d requests were acknowledged", acks)
	}
}

func (r *run) giveUp(format string, args ...any) {
	r.stuck = true
	r.history.Addf(history.Stuck, format, args...)
}

// await repeats try until it succeeds. Once the run is stuck, it waits only briefly.
func (r *run) await(what string, try func() error) bool {
	for began := time.Now(); ; time.Sleep(pollEvery) {
		err := try()
		if err == nil {
			return true
		}
		for _, node := range r.nodes {
			r.noticeExit(node)
		}
		if waited := time.Since(began); waited > r.plan.RecoveryTimeout || (r.stuck && waited > answerMax) {
			r.giveUp("%s, after %v: %v", what, waited.Round(time.Second), err)
			return false
		}
	}
}

// awaitWrites waits for a new acknowledgement in every partition.
func (r *run) awaitWrites() bool {
	before := map[*partition]int64{}
	for _, p := range r.partitions {
		before[p] = p.acks.Load()
	}
	return r.await("waiting for writes", func() error {
		for _, p := range r.partitions {
			if p.acks.Load() == before[p] {
				return fmt.Errorf("%s acknowledges nothing", p.name)
			}
		}
		return nil
	})
}

// settle waits until the cluster has its full redundancy again.
func (r *run) settle() bool {
	allUpSince := time.Now()
	defer func() { r.mayBeOffline = false }()
	return r.await("waiting for whole ISRs and a whole quorum", func() error {
		allUp, err := r.checkISRs()
		if !allUp {
			allUpSince = time.Now()
		}
		if r.mayBeOffline && time.Since(allUpSince) > operatorDelay {
			r.electSurvivors()
		}
		if err != nil {
			return err
		}
		return r.checkQuorum()
	})
}

// checkISRs asks every node, since only a restarted node surely knows of its restart.
func (r *run) checkISRs() (allUp bool, lack error) {
	for _, node := range r.nodes {
		m, err := r.look(r.admin, node)
		if err != nil {
			return false, fmt.Errorf("node %d: %w", node, err)
		}
		if len(m.Brokers) != len(r.nodes) {
			return false, fmt.Errorf("node %d lists %d brokers", node, len(m.Brokers))
		}
		for _, p := range r.partitions {
			at, _ := placementIn(m, p.name)
			if at.Leader < 1 || len(at.Replicas) != r.replicasOf(p.name) || len(at.ISR) != len(at.Replicas) {
				lack = fmt.Errorf("%s has leader %d, replicas %v and ISR %v on node %d",
					p.name, at.Leader, at.Replicas, at.ISR, node)
			}
		}
	}
	return true, lack
}

// replicasOf returns the replication factor that a topic must have. A recovered topic keeps its factor if a snapshot
// in the store lists it, and otherwise gets the default.
func (r *run) replicasOf(topic string) int {
	if slices.Contains(r.topicsInSnapshot, topic) {
		return min(r.lostReplicas, len(r.nodes))
	}
	return r.replicas()
}

func (r *run) checkQuorum() error {
	q, err := r.admin.quorum(1)
	if err != nil {
		return fmt.Errorf("describing the quorum: %w", err)
	}
	var voters []int32
	for _, v := range q.CurrentVoters {
		if s := r.state[v.ReplicaID]; s != nil && v.ReplicaDirectoryID != s.wiped {
			s.directory, voters = v.ReplicaDirectoryID, append(voters, v.ReplicaID)
		}
	}
	want := r.nodes[:min(len(r.nodes), int(r.plan.Voters))]
	// A drain passes a vote to any node.
	slices.Sort(voters)
	drains := r.plan.Resizes || r.plan.Moves || r.plan.Handovers
	extra := len(voters) - len(want)
	if extra < 0 || extra > r.cancelledDrains || (!drains && !slices.Equal(voters, want)) {
		return fmt.Errorf("the voters that still have their disk are %v", voters)
	}
	return nil
}

// electSurvivors does what the manual asks of an operator whose partition is offline.
func (r *run) electSurvivors() {
	for _, p := range r.partitions {
		if p.placement().Leader < 0 {
			r.history.Addf(history.Note, "operator: elect the longest replica of %s: %v",
				p.name, r.admin.elect(1, p.name, electLongest))
		}
	}
}
