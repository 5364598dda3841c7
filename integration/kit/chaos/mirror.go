package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/report"
	"strandline/broker/mirror"
	"strandline/integration/kit/history"
	"strandline/internal/finding"
)

const (
	mirrorQuery = "?name=simulated"
	// mirrorActionMax is how long the operator waits for the answer to a command.
	mirrorActionMax = 30 * time.Second
	// movedOffset is what the group commits when it moves to the target. The source's commits are higher.
	movedOffset = 0
)

// Mirrorable is a Cluster that can be the source of a mirror.
type Mirrorable interface {
	Cluster
	// Target returns a second cluster, with its own store, that reaches this one.
	Target(Plan, *history.Recorder) Cluster
	// CutFromTarget stops all traffic between a node and the target, until either cluster heals.
	CutFromTarget(node int32)
}

// NewMirrorPlan returns the plan of a seed for RunMirror. It describes the source.
func NewMirrorPlan(seed uint64) Plan {
	p := NewPlan(seed)
	p.Mirrored, p.Transactions, p.SteadyClocks, p.Buckets = true, true, true, seed%7 == 5
	p.Nodes, p.Voters, p.Episodes, p.RecoveryTimeout = 3, 3, 3, 2*time.Minute
	p.Grows, p.Recreates, p.Blackouts = false, false, false
	return p
}

// mirroredTopics returns the topics of a plan with Mirrored.
func (p Plan) mirroredTopics() []topic {
	r := p.rand(14)
	table := r.IntN(2) == 0
	return []topic{
		{name: "plain"},
		{name: "tiered", tiered: true},
		{name: "compacted", compacted: true, tiered: table, table: table},
		{name: "trimmed", trimmed: true, tiered: r.IntN(2) == 0},
		{name: "unclean", unclean: true, tiered: r.IntN(3) == 0},
	}
}

// dropsTombstonesEarly reports whether the source may remove tombstones and markers before they are copied.
func (p Plan) dropsTombstonesEarly() bool { return p.Seed%4 == 3 }

// mirrorScenarios are the scenarios that need no writable topic, so that both clusters can play them.
var mirrorScenarios = []func(episode){
	episode.mix, episode.mix, episode.mix, episode.chaseLeaders, episode.chaseLeaders, episode.lastStanding,
	episode.killAll,
	episode.roll, episode.longAbsence, episode.reassignments, episode.lateUpload, episode.fillDisk, episode.failDisk,
	episode.losePower, episode.crashCatchingUp, episode.promoteWiped, episode.wipeInTrouble,
}

// mirrorRun is a source under load, and a target that mirrors it. Each has its own history.
type mirrorRun struct {
	source, target *run
	link           Mirrorable
	operator       *client // of the target
	rng            *rand.Rand
	failsOver      bool
	stopped        map[string]string // the reason, by topic
	compactedEnd   int64             // the end of the compacted topic at the target when the mirror has ended
}

// RunMirror mirrors a cluster under load while faults strike both sides. Every third seed then
// fails over under that load. The others stop the load, and promote a target that is behind and in trouble.
func RunMirror(plan Plan, cluster Mirrorable, recorder *history.Recorder) {
	targetPlan, targetHistory := plan, new(history.Recorder)
	targetPlan.Seed, targetPlan.Buckets = ^plan.Seed, plan.Seed%7 == 4
	targetPlan.Nodes, targetPlan.Flushed, targetPlan.Transactions = pick[int32](plan.rand(15), 3, 3, 4), false, false
	target := cluster.Target(targetPlan, targetHistory)
	m := &mirrorRun{
		source:    newRun(plan, cluster, recorder),
		target:    newRun(targetPlan, target, targetHistory),
		link:      cluster,
		operator:  newClient(target),
		rng:       plan.rand(16),
		failsOver: plan.Seed%3 == 2,
		stopped:   map[string]string{},
	}
	m.operator.answerMax = mirrorActionMax
	defer m.source.admin.close()
	defer m.target.admin.close()
	defer m.operator.close()
	defer m.reportTarget()
	if !m.source.prepare() || !m.underLoad() {
		return
	}
	m.source.audit()
	if !m.failsOver {
		m.target.repairFaults()
		together(func() { m.target.playMirrorEpisode(99) }, m.tryToEnd)
	}
	if m.target.settle() && m.target.await("ending the mirror", m.end) && !m.source.stuck {
		m.audit()
	}
}

func together(tasks ...func()) {
	var all sync.WaitGroup
	for _, task := range tasks {
		all.Go(task)
	}
	all.Wait()
}

func (m *mirrorRun) underLoad() bool {
	source, target := m.source, m.target
	ctx, cancel := context.WithCancel(context.Background())
	defer source.workers.Wait()
	defer target.workers.Wait()
	defer cancel()
	for _, r := range []*run{source, target} {
		for id := range r.plan.Nodes {
			r.workers.Go(func() { r.watch(ctx, id+1) })
		}
	}
	source.startWorkload(ctx)
	source.startSequenceReuser(ctx)
	time.Sleep(upTo(m.rng, pick(m.rng, time.Second, 15*time.Second))) // a backlog has gaps, and starts inside a batch
	if !m.create() {
		return false
	}
	for _, p := range m.topics() {
		target.spawn(ctx, p, 2*target.plan.Pace, new(reader).round)
		target.spawn(ctx, p, 2*target.plan.Pace, (&reader{level: readCommitted}).round)
	}
	target.spawn(ctx, target.coordinator(), 2*target.plan.Pace, m.checkCopiedOffset)
	for i := 0; i < source.plan.Episodes && !source.stuck && !target.stuck; i++ {
		operate := m.cutOff
		if m.failsOver && i == source.plan.Episodes-1 {
			operate = m.tryToEnd
		}
		together(func() { source.playMirrorEpisode(i) }, func() { target.playMirrorEpisode(i) }, operate)
		if i == 0 {
			target.await("moving a group", func() error {
				return target.admin.commit(target.coordinator().placement().Leader, group, "plain", movedOffset)
			})
		}
	}
	m.cutOff()
	return source.awaitWrites() && !source.stuck && !target.stuck
}

// topics returns the target's mirror topics.
func (m *mirrorRun) topics() []*partition { return m.target.partitions[:len(m.target.plan.topics())] }

// create starts the target and the mirror, and sets the configs that a mirror does not copy.
func (m *mirrorRun) create() bool {
	r := m.target
	r.addNodes(r.plan.Nodes)
	r.heal(m.rng)
	r.createOffsetsTopic()
	change := mirror.Change{Source: []string{m.link.Address(1), m.link.Address(2)}, Properties: map[string]string{}}
	r.await("creating the mirror", func() error {
		return m.operator.actWith(1, report.CreateMirrorPath+mirrorQuery, change, new(struct{}))
	})
	for _, p := range m.topics() {
		p.unclean, p.table = false, false
		config := r.plan.configOf(p.topic)
		for _, key := range []string{
			"min.insync.replicas", "internal.segment.bytes", "remote.storage.enable", "local.retention.bytes", writePath,
		} {
			if value, ok := config[key]; ok {
				r.await("setting "+key, func() error {
					return r.admin.alterConfig(1, kmsg.ConfigResourceTypeTopic, p.name, setting{key, value})
				})
			}
		}
	}
	return !r.stuck && r.settle()
}

// playMirrorEpisode plays one scenario, and waits until the cluster is whole again.
func (r *run) playMirrorEpisode(number int) {
	rng := r.plan.rand(100 + number)
	e, play := episode{r, rng, pick(rng, r.partitions...)}, pick(rng, mirrorScenarios...)
	if p := r.named("unclean"); p.unclean && rng.IntN(4) == 0 {
		e.p, play = p, episode.loseReadRecords
	}
	play(e)
	r.heal(rng)
	r.settle()
}

// loseReadRecords lets a leader serve records alone, and then has an unclean election replace them.
func (e episode) loseReadRecords() {
	cast := e.cast()
	e.move(cast[0], e.p, cast[:2])
	time.Sleep(time.Second)
	e.hit(Stop, cast[1])
	e.outlastSession()
	e.hit(Kill, cast[0])
	e.start(cast[1])
	time.Sleep(4 * sessionTimeout)
	e.heal(e.rng)
	e.await("adding the third replica again", func() error {
		return e.admin.reassign(cast[2], e.p.name, cast[:replicationFactor])
	})
}

// cutOff cuts none, one or all of the source's nodes from the target.
func (m *mirrorRun) cutOff() {
	time.Sleep(upTo(m.rng, sessionTimeout))
	for _, node := range shuffled(m.rng, m.source.nodes)[:pick(m.rng, 0, 1, 3)] {
		m.source.history.Addf(history.Note, "fault: cut node %d from the target", node)
		m.link.CutFromTarget(node)
	}
}

// tryToEnd calls end for a while, from a random moment on.
func (m *mirrorRun) tryToEnd() {
	time.Sleep(upTo(m.rng, pick(m.rng, time.Millisecond, 2*sessionTimeout)))
	for began := time.Now(); time.Since(began) < 5*sessionTimeout && m.end() != nil; {
		time.Sleep(pollEvery)
	}
}

// end makes one attempt to promote or fail over, through any node. It fails over the topics that have
// stopped. It returns nil once the mirror is gone.
func (m *mirrorRun) end() error {
	node := pick(m.rng, m.target.nodes...)
	var status report.Mirrors
	if err := m.operator.status(node, report.MirrorsPath, &status); err != nil || len(status.Mirrors) == 0 {
		return err
	}
	path := report.PromoteMirrorPath + mirrorQuery
	for _, t := range status.Mirrors[0].Topics {
		if t.State == mirror.TopicStopped {
			m.stopped[t.Name], path = t.Reason, report.FailOverMirrorPath+mirrorQuery+"&topic="+t.Name
		}
	}
	if m.failsOver {
		path = report.FailOverMirrorPath + mirrorQuery
	}
	var p mirror.Promotion
	err := m.operator.act(node, path+"&execute=true", &p)
	if slices.ContainsFunc(p.Obstacles, func(f finding.Finding) bool { return f.Code == mirror.CodeGroupOvertaken }) {
		// The moved group is meant to keep its offset, so the operator leaves it out.
		others := mirror.Change{Groups: new(strings.Join(transactionGroups, "|"))}
		err = m.operator.actWith(node, report.AlterMirrorPath+mirrorQuery, others, new(struct{}))
	}
	err = errors.Join(fmt.Errorf("%s: done %t, obstacles %v", path, p.Done, slices.Concat(p.Obstacles, p.Failures)), err)
	m.target.history.Addf(history.Note, "operator: %v", err)
	return err
}
