package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit/history"
	"strandline/tiering/archive"
	"strandline/tiering/compaction"
)

// A table is a topic that is compacted in the tier at some time of the run.

const (
	// tombstoneRetention is delete.retention.ms of tables.
	tombstoneRetention = 2500 * time.Millisecond
	// erasureLag is max.compaction.lag.ms of the tables that have one.
	erasureLag = 6 * time.Second
)

// setting is a change of a topic's configuration.
type setting struct{ key, value string }

var (
	toCompact = setting{"cleanup.policy", "compact"}
	toDelete  = setting{"cleanup.policy", "delete"}
	toLocal   = setting{"remote.storage.enable", "false"}
	toTier    = setting{"remote.storage.enable", "true"}
)

// NewTablePlan returns the plan of a seed whose topics are compacted in the tier.
func NewTablePlan(seed uint64) Plan {
	p := NewPlan(seed)
	p.Tables, p.SteadyClocks = true, seed%5 != 0
	if p.importsUnevenly() { // that takes as long as two
		p.Episodes -= 2
	}
	return p
}

// hasWholeLogs selects half of the seeds, across those that erase, have unsteady clocks or import unevenly.
func hasWholeLogs(seed uint64) bool { return slices.Contains([]uint64{0, 1, 3, 6, 8}, seed%10) }

// tables returns the topics of a plan with Tables. The first shows the outcome of
// transactions whose other records are compacted away.
func (p Plan) tables() []topic {
	r := p.rand(7)
	return []topic{
		{name: "plain", flushed: p.Blackouts},
		{name: "table", table: true, tiered: true, compacted: true, erases: p.Seed%2 == 1, trimmed: r.IntN(4) == 0},
		{
			name: "imported", table: true, compacted: true, erases: r.IntN(4) == 0, flushed: p.Blackouts,
			unclean:  p.Seed%7 == 6,
			switches: pick(r, []setting{toTier}, []setting{toTier}, []setting{toDelete, toTier, toCompact}),
		},
		pick(r,
			topic{name: "unclean", table: true, tiered: true, compacted: true, unclean: true},
			topic{name: "switching", table: true, tiered: true, switches: []setting{toCompact, toDelete}},
			topic{name: "switching", table: true, tiered: true, switches: []setting{toCompact, toDelete, toCompact}},
			topic{
				name:      "returning",
				table:     true,
				tiered:    true,
				compacted: true,
				trimmed:   true,
				switches:  []setting{toDelete, toLocal, toCompact, toTier},
			},
		),
	}
}

func (t topic) alwaysTiered() bool { return t.tiered && !slices.Contains(t.switches, toLocal) }

// configureTable sets the keys in which a table differs from other topics.
func (p Plan) configureTable(t topic, c map[string]string) {
	r := p.rand(8)
	c["delete.retention.ms"] = strconv.Itoa(int(tombstoneRetention.Milliseconds()))
	c["min.cleanable.dirty.ratio"], c["min.compaction.lag.ms"] = pick(r, "0.01", "0.1", "0.5"),
		pick(r, "0", "0", "0", "1500")
	c["internal.segment.bytes"], c["local.retention.bytes"] = pick(r, "1500", "2048"), pick(r, "2048", "-2")
	if p.WholeLogs {
		c["local.retention.bytes"] = "-1"
	}
	if t.trimmed {
		c["cleanup.policy"] = "compact,delete"
	}
	if slices.Contains(t.switches, toLocal) {
		c["remote.log.delete.on.disable"] = "true"
	}
	if t.erases {
		c["max.compaction.lag.ms"] = strconv.Itoa(int(erasureLag.Milliseconds()))
	}
}

// startTable adds the clients that only a table has.
func (r *run) startTable(ctx context.Context, p *partition) {
	e := history.Event{Kind: history.Table, Partition: p.name}
	if r.plan.SteadyClocks {
		e.Retention = tombstoneRetention
	}
	r.history.Add(e)
	if r.plan.WholeLogs {
		r.history.Add(history.Event{Kind: history.WholeLogs, Partition: p.name})
	}
	if p.alwaysTiered() {
		r.history.Add(history.Event{Kind: history.TierOnly, Partition: p.name})
	}
	if !r.plan.mayLose(p.topic) {
		r.spawn(ctx, p, 3*r.plan.Pace, browse)
	}
	if len(p.switches) > 0 {
		began := time.Now()
		r.spawn(ctx, p, 20*r.plan.Pace/time.Duration(len(p.switches)), func(w *worker) error {
			// Local compaction removes tombstones first.
			if !p.tiered && p.switched.Load() == 0 && (r.plan.importsUnevenly() || time.Since(began) < 3*tombstoneRetention) {
				return nil
			}
			return r.switchNext(w.client, pick(w.rng, append(slices.Clone(w.at.Replicas), 1)...), p)
		})
	}
}

// switchNext makes a table's next switch, if one is left.
func (r *run) switchNext(c *client, via int32, p *partition) error {
	done := p.switched.Load()
	if int(done) == len(p.switches) {
		return nil
	}
	next := p.switches[done]
	if next == toLocal { // this deletes what only the tier has when the request arrives
		r.history.Add(history.Event{Kind: history.DeleteSent, Partition: p.name, Offset: p.ackedAt.Load() + 100})
	}
	err := c.alterConfig(via, kmsg.ConfigResourceTypeTopic, p.name, next)
	r.history.Addf(history.Note, "operator: set %s=%s for %s: %v", next.key, next.value, p.name, err)
	if err == nil && p.switched.CompareAndSwap(done, done+1) && next == toTier {
		r.history.Add(history.Event{Kind: history.TierOnly, Partition: p.name})
	}
	return err
}

func (r *run) finishSwitches() {
	for _, p := range r.partitions {
		for range p.switches {
			r.await("switching "+p.name, func() error { return r.switchNext(r.admin, 1, p) })
		}
	}
}

// browse reads a stretch of a table from any replica, as a consumer that restores it.
func browse(w *worker) (err error) {
	if w.at = w.p.placement(); len(w.at.Replicas) == 0 {
		return errNoLeader
	}
	node, level, end := pick(w.rng, w.at.Replicas...), pick(w.rng, readUncommitted, readCommitted), w.p.ackedAt.Load()
	offset := pick(w.rng, 0, w.rng.Int64N(end+1), max(0, end-w.rng.Int64N(100)))
	for i := 0; i < 6 && offset < end && err == nil; i++ {
		_, offset, err = w.read(level, node, offset)
	}
	return err
}

// scanTable reads a table at rest from each replica: from its start, and from elsewhere.
// It also asks where each earlier leader epoch ends.
func (w *worker) scanTable(final history.Event) (scans []history.Event, _ error) {
	for _, node := range w.at.ISR {
		for _, from := range []int64{final.Offset, final.Offset + w.rng.Int64N(final.End-final.Offset+1)} {
			records, err := w.readRange(readCommitted, node, from, final.End)
			if w.p.trimmed && errors.Is(err, kerr.OffsetOutOfRange) {
				continue // an unanswered DeleteRecords may have moved this replica's start alone
			}
			if err != nil {
				return nil, err
			}
			scans = append(scans, history.Event{
				Kind:    history.Scanned,
				Node:    node,
				Offset:  from,
				End:     final.End,
				Records: records,
			})
		}
	}
	for epoch := range w.at.LeaderEpoch {
		end, err := w.epochEnd(w.at, w.p.name, epoch)
		if err != nil {
			return nil, err
		}
		scans = append(scans, history.Event{Kind: history.EpochEnd, Node: w.at.Leader, Epoch: epoch, End: end})
	}
	return scans, nil
}

var errNotErased = errors.New("max.compaction.lag.ms has not erased a record")

// awaitErasure waits until an idle table has only the latest values, in the tier and on
// every disk. A clock that was ahead may delay that for hours.
func (w *worker) awaitErasure() {
	if !w.p.erases || !w.run.plan.SteadyClocks || w.run.stuck {
		return
	}
	var err error
	w.run.await("waiting for erasure in "+w.p.name, func() error {
		if err = w.checkErased(); err != nil {
			time.Sleep(time.Second) // each attempt reads the whole table
		}
		return err
	})
	if errors.Is(err, errNotErased) {
		w.record(history.Event{Kind: history.NotErased, Text: err.Error()})
	}
}

func (w *worker) checkErased() error {
	if _, err := w.run.checkISRs(); err != nil {
		return err
	}
	w.at = w.p.placement()
	final, err := w.readAll()
	if err != nil {
		return err
	}
	latest := map[string]history.Record{}
	for _, r := range final.Records {
		if older, twice := latest[r.Key]; twice && r.Marker == "" {
			return fmt.Errorf("%w: %v, which precedes %v", errNotErased, older, r)
		}
		latest[r.Key] = r
		if r.Tombstone {
			return fmt.Errorf("%w: the tombstone %v", errNotErased, r)
		}
	}
	for _, node := range w.at.ISR {
		replica, err := w.readReplica(node)
		if err != nil {
			return err
		}
		for _, r := range replica.Records {
			if r.Marker == "" && r.Offset >= final.Offset && r != latest[r.Key] {
				return fmt.Errorf("%w: %v on the disk of node %d", errNotErased, r, node)
			}
		}
	}
	return nil
}

// tableScenarios join the others in a plan with Tables.
var tableScenarios = []scenario{
	{"a rewrite is interrupted", 10, Hold, false, episode.interruptRewrite},
	{"a switch among failovers", 8, Hold, false, episode.switchInTrouble},
	{"clocks jump among rewrites", 8, ClockJump, false, episode.jumpClocks},
	{"the store loses answers", 5, StoreFlaky, false, episode.loseAnswers},
	{"a replica outlasts tombstones", 5, Cut, false, episode.outlastTombstones},
}

// aroundTable turns the episode to a table, if possible one for which prefer holds.
func (e episode) aroundTable(prefer func(*partition) bool) episode {
	tables := slices.DeleteFunc(slices.Clone(e.partitions), func(p *partition) bool { return !p.table })
	preferred := slices.DeleteFunc(slices.Clone(tables),
		func(p *partition) bool { return !prefer(p) })
	if len(preferred) > 0 {
		tables = preferred
	}
	e.p = pick(e.rng, tables...)
	e.history.Addf(history.Note, "episode: turns to %s", e.p.name)
	return e
}

// depose takes the partition from its leader, which may live on.
func (e episode) depose(cast []int32) {
	handOver := func() { e.move(cast[1], e.p, []int32{cast[1], cast[0], cast[2]}[:e.replicas()]) }
	pick(e.rng, handOver, handOver,
		func() { e.inject(Fault{Kind: e.crash(), Node: cast[0], Abrupt: true}) },
		func() { e.around(Cut, cast[0], 0); e.outlastSession() },
	)()
}

// interruptRewrite holds a leader after one step of a rewrite, while the partition moves on.
func (e episode) interruptRewrite() {
	e = e.aroundTable(func(p *partition) bool { return p.tiered || p.switched.Load() > 0 })
	cast := e.cast()
	e.inject(Fault{
		Kind: Hold,
		Node: cast[0],
		Step: pick(e.rng,
			compaction.StepIndexed, compaction.StepFiltered, compaction.StepAnnounced, compaction.StepUploaded,
			compaction.StepUploaded,
			compaction.StepSwapped, compaction.StepReindexed, compaction.StepCleanPoint),
	})
	switch e.rng.IntN(6) {
	case 0:
		_ = e.switchNext(e.admin, e.reachable(), e.p)
	case 1: // the controller's next answer is lost
		e.inject(Fault{Kind: CutOneWay, Node: e.activeController(), Peer: cast[0]})
		e.inject(Fault{Kind: Hold, Node: cast[0]})
	default:
		e.depose(cast)
	}
	e.pause()
}

// switchInTrouble switches a table, and changes its leader while uploads are under way.
func (e episode) switchInTrouble() {
	e = e.aroundTable(func(p *partition) bool { return int(p.switched.Load()) < len(p.switches) })
	if e.rng.IntN(2) == 0 { // this replica compacts later than the others, or misses the switch
		e.around(Cut, pick(e.rng, e.cast()...), 0)
		e.outlastSession()
	}
	e.strike(Fault{Kind: StoreSlow, Amount: upTo(e.rng, 200*time.Millisecond)}, e.nodes...)
	_ = e.switchNext(e.admin, e.reachable(), e.p)
	for range 1 + e.rng.IntN(2) {
		cast := e.cast()
		e.inject(Fault{Kind: Hold, Node: cast[0], Step: pick(e.rng, archive.StepUpload, archive.StepPublish)})
		e.depose(cast)
		e.pause()
		e.heal(e.rng)
	}
}

func (p Plan) importsUnevenly() bool { return p.Tables && !p.Regrows && p.Seed%3 == 2 }

// importUnevenly tiers a table whose replicas differ: one still has values whose tombstones
// the others have removed. The leader changes during the first uploads.
func (e episode) importUnevenly() {
	e = e.aroundTable(func(p *partition) bool { return !p.tiered })
	cast := e.cast()
	behind := strconv.Itoa(int(pick(e.rng, cast[0], cast[0], cast[1])))
	setCleaners := func(threads string) {
		e.await("setting the cleaner threads of node "+behind, func() error {
			return e.admin.alterConfig(e.reachable(), kmsg.ConfigResourceTypeBroker, behind,
				setting{"log.cleaner.threads", threads})
		})
	}
	setCleaners("0")
	time.Sleep(4 * tombstoneRetention)
	e.strike(Fault{Kind: StoreSlow, Amount: 100 * time.Millisecond}, e.nodes...)
	for range slices.Index(e.p.switches, toTier) + 1 {
		_ = e.switchNext(e.admin, e.reachable(), e.p)
	}
	for range 1 + e.rng.IntN(2) {
		time.Sleep(upTo(e.rng, time.Second))
		e.depose(cast)
		e.heal(e.rng)
		cast = e.cast()
	}
	e.settle()
	setCleaners("1")
}

func (e episode) jumpClocks() {
	for _, node := range e.nodes {
		e.inject(Fault{
			Kind:   ClockJump,
			Node:   node,
			Amount: pick(e.rng, 0, time.Hour, -time.Hour, upTo(e.rng, 20*time.Second)),
		})
	}
	e.pause()
	e.interruptRewrite()
}

func (e episode) loseAnswers() {
	e.strike(Fault{Kind: StoreFlaky}, e.nodes...)
	e.outlastSession()
	e = e.aroundTable(func(*partition) bool { return true })
	e.depose(e.cast())
	e.pause()
}

// outlastTombstones keeps a replica from the others until they have purged tombstones
// that it never saw. Consumers still reach it, and afterwards it leads.
func (e episode) outlastTombstones() {
	e = e.aroundTable(func(*partition) bool { return true })
	cast, away, before := e.cast(), e.rng.IntN(2), e.p.placement()
	e.around(pick(e.rng, Cut, Refuse), cast[away], 0)
	_ = e.switchNext(e.admin, cast[2], e.p)
	time.Sleep(3*tombstoneRetention + upTo(e.rng, 2*tombstoneRetention))
	for _, node := range cast[:2] {
		for _, at := range []placement{before, e.p.placement()} {
			w := &worker{client: e.admin, run: e.run, p: e.p, at: at}
			_, _ = w.readRange(readUncommitted, node, 0, e.p.ackedAt.Load()) // the history judges the answers
		}
	}
	e.repairFaults()
	if e.settle() {
		e.move(cast[2], e.p, []int32{cast[away], cast[1-away], cast[2]}[:e.replicas()])
	}
}
