package chaos

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit/history"
	"strandline/tiering/recovery"
)

// regrowthScenarios are the only ones of a plan with Regrows.
var regrowthScenarios = []scenario{
	{"compaction overtakes the uploads", 3, StoreDown, false, episode.compactInOutage},
	{"a replica is replaced in an outage", 2, Wipe, true, episode.wipeInOutage},
	{"tails grow back", 4, StoreSlow, false, episode.regrowInTrouble},
	{"a replica outlasts tombstones", 1, Cut, false, episode.outlastTombstones},
}

// NewRegrowthPlan returns a plan whose table keeps whole logs through outages of the store, and gets them back from
// there. Every second seed ends with the loss of all machines.
func NewRegrowthPlan(seed uint64) Plan {
	p := NewTablePlan(seed)
	if seed%2 == 0 {
		p = NewLossPlan(seed / 2)
		p.Seed = seed
	}
	p.Regrows, p.WholeLogs, p.SteadyClocks = true, true, true
	p.Grows, p.Blackouts, p.Episodes = false, false, 3
	return p
}

// onTable returns a worker that asks the present leader of the plan's table.
func (r *run) onTable() *worker {
	_, _ = r.checkISRs() // for the leader
	p := r.named("table")
	return &worker{client: r.admin, run: r, p: p, at: p.placement(), rng: r.plan.rand(14)}
}

// countTails returns how many replicas of the table lack their first offset.
func (r *run) countTails() (tails int, _ error) {
	w := r.onTable()
	start, _, err := w.bounds()
	if err != nil {
		return 0, err
	}
	for _, node := range w.at.Replicas {
		replica, err := w.readReplica(node)
		if err != nil {
			return 0, err
		}
		if replica.Offset > start {
			tails++
		}
	}
	return tails, nil
}

func (r *run) awaitWholeLogs() bool {
	return r.settle() && r.await("waiting for whole logs", func() error {
		tails, err := r.countTails()
		if tails > 0 {
			return fmt.Errorf("%d replicas have a tail", tails)
		}
		return err
	})
}

// beginOutage takes the store down until the leader has removed records that the store lacks.
func (e episode) beginOutage() bool {
	if !e.awaitWholeLogs() {
		return false
	}
	time.Sleep(time.Second) // after a start, compaction waits a minute unless the store has answered
	e.strike(Fault{Kind: StoreDown}, e.nodes...)
	return e.await("waiting for compaction past the tier's end", func() error {
		w := e.onTable()
		lastTiered, err := w.listOffset(w.at, w.p.name, latestTiered)
		if err != nil {
			return err
		}
		replica, err := w.readReplica(w.at.Leader)
		if err != nil {
			return err
		}
		rest := replica.Within(history.Event{Offset: lastTiered + 1, End: replica.End})
		if int64(len(rest.Records)) < rest.End-rest.Offset {
			return nil
		}
		time.Sleep(time.Second) // each attempt reads the whole log
		return errors.New("the leader has every record after it")
	})
}

// endOutage has several leaders upload the backlog, each from a log that was compacted in its own way.
func (e episode) endOutage() {
	e.heal(e.rng)
	for range 1 + e.rng.IntN(2) {
		e.strike(Fault{Kind: StoreSlow, Amount: upTo(e.rng, 400*time.Millisecond)}, e.nodes...)
		e.pause()
		e.depose(e.cast())
		e.heal(e.rng)
	}
}

func (e episode) compactInOutage() {
	e.p = e.named("table")
	if !e.beginOutage() {
		return
	}
	time.Sleep(upTo(e.rng, 3*tombstoneRetention))
	e.depose(e.cast())
	time.Sleep(upTo(e.rng, 2*tombstoneRetention))
	e.endOutage()
}

// wipeInOutage has a replica copy a log that is compacted past the tier's end. That replica then uploads it.
func (e episode) wipeInOutage() {
	e.p = e.named("table")
	if !e.beginOutage() {
		return
	}
	cast := e.cast()
	e.wipe(cast[1])
	e.start(cast[1])
	time.Sleep(2 * tombstoneRetention)
	e.move(cast[0], e.p, []int32{cast[1], cast[0], cast[2]})
	e.heal(e.rng)
	if e.settle() {
		e.endOutage()
	}
}

func (e episode) limitLocalBytes(bytes string) {
	e.await("setting local.retention.bytes", func() error {
		return e.admin.alterConfig(e.reachable(), kmsg.ConfigResourceTypeTopic, "table",
			setting{"local.retention.bytes", bytes})
	})
}

// regrowInTrouble makes tails, and disturbs the copies of their heads while the tier is compacted.
func (e episode) regrowInTrouble() {
	e.p = e.named("table")
	e.limitLocalBytes(pick(e.rng, "2048", "8192"))
	e.await("waiting for a tail", func() error {
		if tails, err := e.countTails(); tails == 0 {
			time.Sleep(time.Second) // each attempt reads every log
			return errors.Join(errors.New("all logs are whole"), err)
		}
		return nil
	})
	time.Sleep(upTo(e.rng, 2*tombstoneRetention))
	e.strike(Fault{Kind: StoreSlow, Amount: upTo(e.rng, time.Second)}, e.nodes...)
	e.limitLocalBytes("-1")
	time.Sleep(upTo(e.rng, 2*time.Second))
	pick(e.rng,
		func() { e.depose(e.cast()) },
		func() { e.restart(e.crash(), e.victim()) },
		func() { e.strike(Fault{Kind: pick(e.rng, StoreDown, StoreFlaky)}, e.nodes...) },
	)()
	e.outlastSession()
}

// scanWholeLogs waits until each replica of the idle table is whole, and reads them all while the store is down.
func (r *run) scanWholeLogs() (scans []history.Event) {
	if !r.awaitWholeLogs() {
		return nil
	}
	episode{run: r}.strike(Fault{Kind: StoreDown}, r.nodes...)
	defer r.repairFaults()
	r.await("reading whole logs without the store", func() error {
		w := r.onTable()
		final, err := w.readAll()
		if err != nil {
			return err
		}
		scans = nil
		for _, node := range w.at.Replicas {
			scan := history.Event{
				Kind:      history.Scanned,
				Partition: w.p.name,
				Node:      node,
				Offset:    final.Offset,
				End:       final.End,
			}
			if scan.Records, err = w.readRange(readCommitted, node, final.Offset, final.End); err != nil {
				return err
			}
			scans = append(scans, scan)
		}
		return nil
	})
	return scans
}

// endsInCatchUp leaves out a trimmed table. An outage can empty its tier, and the import after it is lost whole.
func (p Plan) endsInCatchUp() bool { return p.Regrows && !p.lostTopics()[1].trimmed }

// awaitBacklog waits until the tier has all records that were acknowledged so far.
func (r *run) awaitBacklog() {
	end := r.named("table").ackedAt.Load()
	r.await("waiting for the backlog's upload", func() error {
		if last := r.tieredEnd(); last < end {
			return fmt.Errorf("the tier has only reached offset %d of %d", last, end)
		}
		return nil
	})
}

// beginCatchUp ends another outage with a slow store, so that a loss may come before the uploads have caught up.
func (e episode) beginCatchUp() bool {
	e.p = e.named("table")
	if !e.beginOutage() {
		return false
	}
	time.Sleep(upTo(e.rng, 2*tombstoneRetention))
	e.heal(e.rng)
	e.strike(Fault{Kind: StoreSlow, Amount: upTo(e.rng, 400*time.Millisecond)}, e.nodes...)
	before := e.tieredEnd()
	return e.await("waiting for the catch-up to begin", func() error {
		if e.tieredEnd() <= before {
			return errors.New("nothing is uploaded")
		}
		return nil
	})
}

// tieredEnd returns the table's last uploaded offset, or -1 if its leader does not tell.
func (r *run) tieredEnd() int64 {
	w := r.onTable()
	last, err := w.listOffset(w.at, w.p.name, latestTiered)
	if err != nil {
		return -1
	}
	return last
}

// planNamesLostKeys reports whether a dry run of the recovery says that the table may lack keys.
func (r *run) planNamesLostKeys() (named bool) {
	r.await("planning the recovery", func() error {
		var p recovery.Progress
		query := recovery.Request{}.Query(fmt.Sprint("plan-", r.attempts))
		if err := r.admin.act(1, recovery.RecoverPath+"?"+query.Encode(), &p); err != nil {
			return err
		}
		if p.State == recovery.Failed {
			r.attempts++
		}
		if p.State != recovery.Done {
			return fmt.Errorf("it is %s: %s", p.State, p.Error)
		}
		named = slices.ContainsFunc(p.Plan.Lost, func(l recovery.Loss) bool { return l.Code == "keys-may-be-missing" })
		r.history.Addf(history.Note, "operator: the plan names lost keys: %t", named)
		return nil
	})
	return named
}
