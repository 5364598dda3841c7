package chaos

import (
	"math/rand/v2"
	"slices"
	"time"

	"strandline/integration/kit/history"
)

// scenario is a pattern of faults.
//
// With min.insync.replicas=2, the product promises to survive one machine that loses
// data. A lossy scenario therefore has one such machine, and the cluster is whole
// before and after it. Other scenarios follow each other without that wait.
type scenario struct {
	name   string
	weight int
	needs  Kind
	lossy  bool
	play   func(episode)
}

// Names of scenarios, for Plan.Scenario.
const (
	LateUpload         = "an upload outlives its leader"
	WipedFollowerLeads = "a wiped follower is asked to lead"
)

var scenarios = []scenario{
	{"a mix of faults", 5, Kill, false, episode.mix},
	{"one leader after another", 2, Kill, false, episode.chaseLeaders},
	{"an isolated leader", 2, Cut, false, episode.isolateLeader},
	{"the last replica standing", 2, Kill, false, episode.lastStanding},
	{"all killed at once", 2, Kill, false, episode.killAll},
	{"a rolling restart", 1, Stop, false, episode.roll},
	{"a long absence", 1, Kill, false, episode.longAbsence},
	{"reassignments", 2, Kill, false, episode.reassignments},
	{LateUpload, 2, StoreSlow, false, episode.lateUpload},
	{"markers outlive their coordinator", 2, Slow, false, episode.lateMarkers},
	{"a hung disk", 3, HangDisk, false, episode.hangDisk},
	{"all disks pause", 1, HangDisk, false, episode.pauseDisks},
	{"slow disks", 2, SlowDisk, false, episode.slowDisks},
	{"a controller that cannot be dialled", 2, DropControllerPort, false, episode.dropControllerPort},
	{"a broker that cannot be dialled", 1, DropBrokerPort, false, episode.dropBrokerPort},
	{"links that refuse connections", 1, Refuse, false, episode.refuseLinks},
	{"a full disk", 2, FillDisk, false, episode.fillDisk},
	{"a failing disk", 2, FailDisk, true, episode.failDisk},
	{"a crash while a disk hangs", 3, HangDisk, true, episode.crashHung},
	{"a power loss", 2, PowerLoss, true, episode.losePower},
	{"crashes while catching up", 4, Kill, true, episode.crashCatchingUp},
	{WipedFollowerLeads, 2, Wipe, true, episode.promoteWiped},
	{"a wiped disk among other faults", 2, Wipe, true, episode.wipeInTrouble},
}

func (r *run) runEpisode(rng *rand.Rand) {
	var lots []scenario
	all := scenarios
	if r.plan.Scenario == lostBasisScenario.name {
		all = []scenario{lostBasisScenario}
	}
	if r.plan.Scenario == lostObjectsScenario.name {
		all = []scenario{lostObjectsScenario}
	}
	if r.plan.Tables {
		all = slices.Concat(scenarios, tableScenarios)
	}
	if r.plan.Erases {
		all = slices.Concat(scenarios, erasureScenarios)
	}
	if r.plan.Regrows {
		all = regrowthScenarios
	}
	if r.plan.Buckets {
		all = slices.Concat(all, bucketScenarios)
	}
	if r.plan.Queues {
		all = slices.Concat(all, queueScenarios)
	}
	if r.plan.Scenario == blackoutScenario.name {
		all = []scenario{blackoutScenario}
	}
	for _, s := range all {
		if r.cluster.Supports(s.needs) && (!s.lossy || r.replicas() == replicationFactor) {
			lots = append(lots, slices.Repeat([]scenario{s}, s.weight)...)
		}
	}
	if i := slices.IndexFunc(lots, func(s scenario) bool { return s.name == r.plan.Scenario }); i >= 0 {
		lots = lots[i : i+1]
	}
	s, e := pick(rng, lots...), episode{r, rng, pick(rng, r.partitions...)}
	if r.plan.Transactions && rng.IntN(6) == 0 { // every transaction depends on the coordinator
		e.p = r.coordinator()
	}
	if (s.lossy || rng.IntN(2) == 0) && !r.settle() {
		return
	}
	r.history.Addf(history.Note, "episode: %s, around %s", s.name, e.p.name)
	s.play(e)
	r.heal(rng)
	if s.lossy {
		r.settle()
	}
	e.pause()
}

// grow turns the lone broker into the planned cluster.
func (r *run) grow() {
	e := episode{r, r.plan.rand(3), r.partitions[0]}
	e.outlastSession()
	e.hit(pick(e.rng, Stop, e.crash()), 1)
	r.addNodes(r.plan.Nodes)
	e.form()
	for _, t := range r.plan.topics() {
		replicas := shuffled(e.rng, r.nodes)[:r.replicas()]
		r.await("spreading "+t.name, func() error { return r.admin.reassign(1, t.name, replicas) })
	}
	r.settle()
}

func (e episode) mix() {
	for range 2 + e.rng.IntN(5) {
		pick(e.rng, e.disturb, e.disturb, e.disturb,
			func() { e.hit(pick(e.rng, Stop, e.crash(), e.crash()), e.victim()) },
			func() { e.restart(e.crash(), e.victim()) },
		)()
		e.pause()
	}
}

func (e episode) restart(how Kind, node int32) {
	e.hit(how, node)
	e.start(node)
}

// chaseLeaders ends each leader while it has records that its followers lack.
func (e episode) chaseLeaders() {
	for range 2 + e.rng.IntN(2) {
		cast := e.cast()
		e.inject(Fault{Kind: Cut, Node: cast[0], Peer: cast[1]})
		e.around(Slow, cast[0], upTo(e.rng, 80*time.Millisecond))
		time.Sleep(upTo(e.rng, time.Second))
		e.hit(e.crash(), cast[0])
		e.repairFaults()
		e.pause()
		e.start(cast[0])
		time.Sleep(upTo(e.rng, time.Second))
	}
}

func (e episode) isolateLeader() {
	leader, before := e.cast()[0], e.placements()
	e.around(Cut, leader, 0)
	if e.rng.IntN(3) == 0 {
		e.pause()
		e.hit(Freeze, leader)
	}
	e.outlastSession()
	e.askDeposed(before, false)
}

// lastStanding shrinks the ISR to the leader, ends it, and brings the others back first.
func (e episode) lastStanding() {
	cast := e.cast()
	for _, follower := range cast[1:3] {
		e.hit(pick(e.rng, Stop, Freeze, e.crash()), follower)
		time.Sleep(upTo(e.rng, 3*sessionTimeout/2))
	}
	e.hit(e.crash(), cast[0])
	e.repairFaults()
	e.start(cast[1])
	e.pause()
	e.start(cast[2])
	e.pause()
}

func (e episode) killAll() {
	if e.rng.IntN(2) == 0 {
		e.disturb()
		e.pause()
	}
	how := e.crash()
	for i, node := range e.cast() {
		e.inject(Fault{Kind: how, Node: node, Abrupt: i > 0})
	}
}

func (e episode) roll() {
	for _, node := range shuffled(e.rng, e.nodes) {
		e.restart(Stop, node)
		e.pause()
	}
}

// longAbsence lets retention, compaction and the tier pass a follower, which then leads.
func (e episode) longAbsence() {
	cast := e.cast()
	e.hit(pick(e.rng, Stop, Freeze, e.crash()), cast[1])
	time.Sleep(4 * sessionTimeout)
	e.heal(e.rng)
	e.pause()
	e.restart(Stop, cast[0])
	e.restart(Stop, cast[2])
}

func (e episode) reassignments() {
	e.disturb()
	for range 6 {
		p := pick(e.rng, e.p, pick(e.rng, e.partitions...))
		e.move(e.reachable(), p, shuffled(e.rng, e.nodes)[:e.replicas()])
		time.Sleep(upTo(e.rng, pick(e.rng, 10*time.Millisecond, 500*time.Millisecond)))
		if e.rng.IntN(4) == 0 {
			e.move(e.reachable(), p, nil)
		}
	}
}

func (e episode) lateUpload() {
	e.p = e.partitions[slices.IndexFunc(e.partitions, func(p *partition) bool { return p.tiered })]
	cast := e.cast()
	for _, node := range e.nodes {
		e.inject(Fault{Kind: StoreSlow, Node: node, Amount: time.Second + upTo(e.rng, time.Second)})
	}
	time.Sleep(sessionTimeout)
	e.around(Slow, cast[0], upTo(e.rng, 400*time.Millisecond))
	e.pause()
	e.move(cast[1], e.p, []int32{cast[1], cast[0], cast[2]}[:e.replicas()])
	time.Sleep(sessionTimeout)
}

// lateMarkers delays one link of the coordinator, so transactions stay half finished.
// Another replica takes over while markers and verifications are still under way. A
// plan without transactions does that to the group coordinator.
func (e episode) lateMarkers() {
	e.p = e.coordinator()
	cast := e.cast()
	e.inject(Fault{Kind: pick(e.rng, Slow, CutOneWay), Node: cast[0], Peer: cast[2], Amount: upTo(e.rng, time.Second)})
	e.outlastSession()
	e.move(cast[1], e.p, []int32{cast[1], cast[0], cast[2]}[:e.replicas()])
	e.pause()
}

func (r *run) coordinator() *partition { return r.partitions[len(r.partitions)-1] }

func (e episode) fillDisk() {
	e.troubleDisk(FillDisk)
	e.outlastSession()
}

func (e episode) failDisk() { e.troubleDisk(FailDisk) }

// troubleDisk applies a disk fault, often to a replica that is about to truncate.
func (e episode) troubleDisk(kind Kind) {
	node := e.victim()
	if e.rng.IntN(2) == 0 {
		e.around(Cut, node, 0)
		e.outlastSession()
		e.repairFaults()
	}
	e.hit(kind, node)
	e.pause()
	e.disturb()
	e.pause()
	if e.rng.IntN(3) == 0 {
		e.hit(Stop, node)
	}
}

// losePower kills no second node. The controller cannot tell a killed process from a
// power loss, so that would be two replicas that may have lost records.
func (e episode) losePower() {
	for range e.rng.IntN(3) {
		e.disturb()
		e.pause()
	}
	node := e.victim()
	e.hit(PowerLoss, node)
	e.pause()
	e.start(node)
	e.pause()
}

// crashCatchingUp interrupts a replica that truncates, or starts again from the tier or
// the leader's log start. Afterwards that replica is asked to lead.
func (e episode) crashCatchingUp() {
	cast, how := e.cast(), pick(e.rng, Kill, PowerLoss)
	if !e.cluster.Supports(how) {
		how = Kill
	}
	e.around(Cut, cast[0], 0)
	time.Sleep(sessionTimeout + upTo(e.rng, 3*sessionTimeout))
	e.repairFaults()
	for range 1 + e.rng.IntN(2) {
		e.inject(Fault{Kind: how, Node: cast[0], Topic: e.p.name})
		e.start(cast[0])
	}
	e.settle()
	e.move(cast[1], e.p, cast[:replicationFactor])
}

// crashJoining interrupts nodes that found or join the cluster.
func (e episode) crashJoining() {
	for range pick(e.rng, 0, 0, 1, 3) {
		time.Sleep(upTo(e.rng, pick(e.rng, time.Millisecond, 300*time.Millisecond)))
		e.restart(e.crash(), pick(e.rng, e.nodes...))
	}
}

// form starts new nodes, either in their own time or together and with crashes.
func (e episode) form() {
	if e.rng.IntN(2) == 0 {
		e.heal(e.rng)
	}
	for _, node := range e.nodes {
		e.start(node)
	}
	e.crashJoining()
}

func (e episode) wipe(node int32) {
	e.hit(Kill, node)
	e.hit(Wipe, node)
}

// promoteWiped brings a follower back empty before its session ends, keeps it from
// catching up, and asks for it as the leader.
func (e episode) promoteWiped() {
	cast := e.cast()
	e.wipe(cast[1])
	e.inject(Fault{Kind: Cut, Node: cast[0], Peer: cast[1]})
	e.start(cast[1])
	for range 6 {
		time.Sleep(upTo(e.rng, sessionTimeout/3))
		e.move(cast[2], e.p, []int32{cast[1], cast[0], cast[2]})
	}
}

func (e episode) wipeInTrouble() {
	e.mayBeOffline = true
	node := e.victim()
	pick(e.rng, e.killAll, e.lastStanding, e.mix)()
	e.wipe(node)
	e.repairFaults()
	e.form()
}
