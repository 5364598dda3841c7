package controller

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/longestlog"
	"strandline/metadata/request"
)

// TestNoCommittedRecordIsLost runs the controller against brokers with modelled logs.
// They act on stale images, die, and lose tails, folders and disks. Every leader must
// have all committed records, unless an operator chose it or no complete replica was left.
// In that last case, its log must continue the last leader's, and no other log may continue its own.
func TestNoCommittedRecordIsLost(t *testing.T) {
	seeds := uint64(100)
	if os.Getenv("STRANDLINE_LONG") != "" {
		seeds = 2000
	}
	checked, longer := 0, 0
	for seed := range seeds {
		m := newModel(t, seed)
		for range 1000 {
			m.step()
		}
		m.heal()
		checked += m.checked
		longer += m.longer
	}
	t.Logf("%d new leaders checked; %d longer logs were preferred to the last leader's", checked, longer)
	require.Greater(t, longer, int(seeds)/10, "too few comparisons to prove anything")
	require.Greater(t, checked, 3*int(seeds), "too few elections to prove anything")
}

// replica is one broker's side of the partition.
type replica struct {
	id   cluster.BrokerID
	up   bool
	dir  cluster.DirectoryID
	log  []modelRecord
	torn bool // it lost a tail since it was last in sync

	view     *image.Partition // nil until this incarnation has seen an image
	fetched  map[cluster.BrokerID]position
	proposed ids // members of proposals that may still be accepted
}

type modelRecord struct {
	epoch  cluster.LeaderEpoch
	serial int
}

func continues(log, prefix []modelRecord) bool {
	return len(log) >= len(prefix) && slices.Equal(log[:len(prefix)], prefix)
}

type position struct {
	end   int
	epoch cluster.BrokerEpoch
}

type model struct {
	*fleet
	rand     *rand.Rand
	replicas []*replica
	mail     []request.Request // delayed proposals
	answers  []func()          // each delivers a delayed answer about a log
	history  []string

	committed []modelRecord
	since     cluster.LeaderEpoch // commits of earlier leaders were given up
	// These excuse a loss at the next leader.
	imposed, lastResort, folderLost bool
	checked, longer                 int
	// These are set while an operator elects, and while the time for answers runs out.
	imposing, expiring bool
}

func newModel(t *testing.T, seed uint64) *model {
	m := &model{fleet: newFleet(t, 4).on(1, 2, 3), rand: rand.New(rand.NewPCG(seed, 0))}
	m.note("seed %d", seed)
	for id := cluster.BrokerID(1); id <= 4; id++ {
		m.replicas = append(m.replicas, &replica{id: id, up: true, dir: m.machine(id).LogDirs[0]})
	}
	m.applied = func(cmd command.Command, d *image.Delta) {
		m.store(cmd, d)
		for _, c := range d.Topics {
			old, p := c.Old.Partitions[0], c.New.Partitions[0]
			m.note("  %s", describe(p))
			if p.Leader != cluster.NoBroker && !slices.Contains(union(old.ISR, old.ELR), p.Leader) {
				m.lastResort = true
				m.checkLongest(old, m.replicas[p.Leader-1])
			}
		}
	}
	return m
}

func (m *model) note(format string, args ...any) {
	m.history = append(m.history, fmt.Sprintf(format, args...))
}

func (m *model) fail(why string) { m.t.Fatalf("%s\n%s", strings.Join(m.history, "\n"), why) }

// checkLongest checks the winner of an election for which no replica was known to be complete. A broker that has
// stopped may have lost records since its answer.
func (m *model) checkLongest(old *image.Partition, winner *replica) {
	if m.imposing || len(old.LastKnownELR) == 0 {
		return
	}
	last := m.replicas[old.LastKnownELR[0]-1]
	winner.torn = winner.torn || last.torn // it may lack what the last leader has lost
	if !winner.up || !last.up {
		return
	}
	m.checked += min(1, len(winner.log))
	if winner != last {
		m.longer++
		if !continues(winner.log, last.log) || len(winner.log) == len(last.log) {
			m.fail(fmt.Sprintf("leader %d has %v, and the last one %v", winner.id, winner.log, last.log))
		}
	}
	for _, c := range old.OutOfSync {
		r := m.replicas[c.Broker-1]
		original := c.Dir == r.dir && c.Dir == old.Dir(r.id) && slices.Contains(without(old.Replicas, old.Adding), r.id)
		if r.up && original && !m.expiring && len(r.log) > len(winner.log) && continues(r.log, winner.log) {
			m.fail(fmt.Sprintf("leader %d has %v, and broker %d %v", winner.id, winner.log, r.id, r.log))
		}
	}
}

// compare takes one step in a comparison of logs: a broker answers, an answer arrives, or the controller ticks.
func (m *model) compare() {
	switch n := m.rand.IntN(100); {
	case n == 0:
		m.expire()
	case n < 50 && len(m.queries) > 0:
		q := m.queries[0]
		m.queries = m.queries[1:]
		answers := m.describeLog(q)
		m.answers = append(m.answers, func() { m.play(m.c.OnLogs(q, answers, m.now)) })
	case len(m.answers) > 0:
		at := m.rand.IntN(len(m.answers))
		m.answers[at]()
		m.answers = slices.Delete(m.answers, at, at+1)
	default:
		m.play(m.c.Tick(m.now))
	}
}

func (m *model) describeLog(q longestlog.Query) []longestlog.Answer {
	r, question := m.replicas[q.Broker-1], q.Questions[0]
	if r.view == nil || r.view.LeaderEpoch != question.LeaderEpoch || m.epoch(r.id) != q.BrokerEpoch {
		return nil
	}
	log := longestlog.Log{Known: true, End: cluster.Offset(len(r.log))}
	for i, record := range r.log {
		if i == 0 || r.log[i-1].epoch != record.epoch {
			log.Epochs = append(log.Epochs, longestlog.Epoch{Epoch: record.epoch, Start: cluster.Offset(i)})
		}
	}
	m.note("%d describes %v", r.id, r.log)
	return []longestlog.Answer{{Question: question, Log: log}}
}

func (m *model) expire() {
	m.expiring = true
	m.now = m.now.Add(longestlog.WaitMax)
	m.play(m.c.Tick(m.now))
	m.expiring = false
}

func (m *model) electUnclean() error {
	m.imposing = true
	defer func() { m.imposing = false }()
	return m.ask(election(request.ElectUnclean))
}

// blackout cuts the power of all brokers, and starts them again.
func (m *model) blackout() {
	m.note("blackout")
	for _, r := range m.replicas {
		if r.up {
			r.up, r.view = false, nil
			r.log, r.torn = r.log[:m.rand.IntN(len(r.log)+1)], true
			m.machine(r.id).Missing = nil
		}
	}
	m.newController()
	for _, r := range m.replicas {
		m.start(r)
	}
}

func (m *model) step() {
	if m.part().Leader == cluster.NoBroker {
		m.compare()
	}
	r := m.replicas[m.rand.IntN(len(m.replicas))]
	switch n := m.rand.IntN(100); {
	case n < 7:
		m.disturb(r)
	case n < 20 && len(m.mail) > 0:
		at := m.rand.IntN(len(m.mail))
		_ = m.ask(m.mail[at])
		m.mail = slices.Delete(m.mail, at, at+1)
	case !r.up:
		if n > 80 {
			m.start(r)
		}
	case n < 30:
		m.beat(r.id)
		m.assign(r.id, r.dir)
	case n < 55 || r.view == nil:
		m.observe(r)
	case r.view.Leader == r.id:
		m.lead(r)
	default:
		m.follow(r)
	}
}

func (m *model) disturb(r *replica) {
	switch m.rand.IntN(14) {
	case 0, 1, 2:
		m.stop(r)
	case 3:
		for _, r := range m.replicas {
			m.stop(r)
		}
	case 4:
		m.newController()
	case 5, 6:
		m.fence(r.id)
	case 7:
		m.interrupted(setting(minISRKey, fmt.Sprint(1+m.rand.IntN(3))))
	case 8, 9:
		var target ids
		for _, n := range m.rand.Perm(4)[:m.rand.IntN(5)] {
			target = append(target, cluster.BrokerID(n+1))
		}
		m.note("move to %v: %v", target, m.ask(move(target...)))
	case 10:
		_ = m.ask(election(request.ElectPreferred))
	case 11:
		if r.up {
			r.dir = m.machine(r.id).LogDirs[m.rand.IntN(2)]
		}
	case 12:
		if len(m.committed) > 0 && len(m.part().ISR) > 1 {
			m.blackout()
		}
	default:
		if p := m.part(); len(p.ISR)+len(p.ELR) == 0 && m.electUnclean() == nil {
			m.imposed = true
		}
	}
}

// interrupted commits only some commands of a request before the controller starts over.
func (m *model) interrupted(req request.Request) {
	commands := m.c.Handle(req, m.now).Commands
	for _, cmd := range commands[:m.rand.IntN(len(commands)+1)] {
		require.NoError(m.t, m.apply(cmd))
	}
	m.c.Reset(m.img, m.now)
}

func (m *model) stop(r *replica) {
	if !r.up {
		return
	}
	r.up, r.view = false, nil
	machine := m.machine(r.id)
	machine.Missing = nil
	how, damage := m.rand.IntN(3), m.rand.IntN(12)
	m.note("%d stops: how %d, damage %d", r.id, how, damage)
	switch how {
	case 0:
		m.must(request.Heartbeat{Broker: r.id, Epoch: m.epoch(r.id), WantShutdown: true})
		machine.PreviousEpoch = m.epoch(r.id)
	case 1:
		r.log, r.torn = r.log[:m.rand.IntN(len(r.log)+1)], true
	}
	switch damage {
	case 0:
		m.wipe(r.id)
	case 1, 2:
		machine.LogDirs[damage-1] = m.newDir()
	}
	if damage == 3 || !slices.Contains(machine.LogDirs, r.dir) {
		m.folderLost = m.folderLost || damage == 3 || m.part().Dir(r.id) != r.dir
		r.log, r.torn, r.dir, machine.Missing = nil, false, machine.LogDirs[0], []cluster.TopicPartition{m.tp()}
	}
}

func (m *model) start(r *replica) {
	m.note("%d starts", r.id)
	machine := m.machine(r.id)
	machine.Incarnation = cluster.IncarnationID(m.newDir())
	m.interrupted(*machine)
	if r.up = m.ask(*machine) == nil; !r.up {
		m.fence(r.id) // the session of the replaced machine ends
	} else if m.rand.IntN(2) == 0 {
		m.assign(r.id, r.dir)
	}
}

func (m *model) complete(r *replica) bool {
	return continues(r.log, m.committed)
}

// observe gives a broker the current image, and checks its log if that makes it the leader.
func (m *model) observe(r *replica) {
	if b, _ := m.img.Broker(r.id); b.Fenced {
		return
	}
	old, p := r.view, m.part()
	r.view = p
	if !slices.Contains(p.Replicas, r.id) {
		r.log = nil
	}
	if old == nil || old.PartitionEpoch != p.PartitionEpoch {
		r.proposed = nil
	}
	if p.Leader != r.id || (old != nil && old.LeaderEpoch == p.LeaderEpoch) {
		return
	}
	if m.imposed || (m.lastResort && (r.torn || m.folderLost)) {
		m.committed, m.since = nil, p.LeaderEpoch
	}
	if !m.complete(r) {
		m.fail(fmt.Sprintf("leader %d has %v of %v", r.id, r.log, m.committed))
	}
	m.checked += min(1, len(m.committed))
	r.fetched, r.torn, m.imposed, m.lastResort = map[cluster.BrokerID]position{}, false, false, false
	m.folderLost = m.folderLost && slices.ContainsFunc(m.replicas, func(r *replica) bool { return !r.up })
}

func (m *model) follow(r *replica) {
	if r.view.Leader == cluster.NoBroker || !slices.Contains(r.view.Replicas, r.id) {
		return
	}
	if l := m.replicas[r.view.Leader-1]; l.view != nil && l.view.LeaderEpoch == r.view.LeaderEpoch {
		r.log, l.fetched[r.id] = slices.Clone(l.log), position{len(l.log), m.epoch(r.id)}
	}
}

// lead advances the high watermark, and then appends a record or proposes an ISR.
func (m *model) lead(r *replica) {
	p, mark := r.view, len(r.log)
	r.fetched[r.id] = position{len(r.log), m.epoch(r.id)}
	for _, id := range union(p.ISR, r.proposed) {
		mark = min(mark, r.fetched[id].end)
	}
	if len(p.ISR) >= int(p.MinISR) && mark > len(m.committed) && p.LeaderEpoch >= m.since {
		if !m.complete(r) {
			m.fail("two histories")
		}
		m.committed = slices.Clone(r.log[:mark])
	}
	if m.rand.IntN(2) == 0 {
		m.serial++
		r.log = append(r.log, modelRecord{p.LeaderEpoch, m.serial})
		return
	}
	change := request.ChangeISR{
		Partition:      m.tp(),
		Broker:         r.id,
		BrokerEpoch:    m.epoch(r.id),
		LeaderEpoch:    p.LeaderEpoch,
		PartitionEpoch: p.PartitionEpoch,
	}
	for _, id := range p.Replicas {
		if at, ok := r.fetched[id]; (ok && at.end == len(r.log)) || (slices.Contains(p.ISR, id) && m.rand.IntN(8) > 0) {
			change.ISR, change.Epochs = append(change.ISR, id), append(change.Epochs, at.epoch)
		}
	}
	r.proposed, m.mail = union(r.proposed, change.ISR), append(m.mail, change)
}

// heal starts every broker. One command at most must then give a leader, and the
// reassignment must end once all replicas are in sync.
func (m *model) heal() {
	for _, r := range m.replicas {
		for !r.up {
			m.start(r)
		}
		m.beat(r.id, r.id)
	}
	m.expire()
	if m.part().Leader == cluster.NoBroker {
		m.has("isr=[]; elr=[]")
		require.NoError(m.t, m.electUnclean())
	}
	m.inSync(m.part().Replicas...)
	m.has("adding=[]; removing=[]")
}
