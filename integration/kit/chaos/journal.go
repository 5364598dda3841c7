package chaos

import (
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"strandline/integration/kit/history"
	"strandline/metadata/config"
)

const (
	journalInterval = time.Second
	// journalLag is the age from which a whole cluster's records must be in the store. It stands for 15 s.
	journalLag = journalInterval * 3 / 2
	// journalCatchUp is the time after the last fault within which the journal must keep that promise again.
	journalCatchUp = 5 * time.Second
	// claimWait is the time after a start within which a crashed broker holds its claim again, and the others know that.
	// No broker writes a manifest unless most of them hold their claims.
	claimWait = 10 * time.Second
)

// hasJournal is true for half of the seeds, and for half of those with a lone broker.
func hasJournal(seed uint64) bool { return (seed+seed/4)%2 == 1 }

// addJournalSettings turns the journal on. The simulation's store has no recovery window by default, which allows none.
func addJournalSettings(settings map[string]string) {
	settings[config.JournalKey] = strconv.FormatInt(journalInterval.Milliseconds(), 10)
	settings[config.RecoveryWindowKey] = "7200000"
}

// ending is how a cluster with a journal is lost.
type ending int

const (
	lostAfterFaults ending = iota // nothing is promised, but that a recovery returns one history
	lostInCalm
	stoppedInTurn
	stoppedTogether
)

func (p Plan) ending() ending {
	if !p.Journal || p.Attached || p.Regrows || p.Erases {
		return lostAfterFaults
	}
	return []ending{lostInCalm, lostInCalm, lostAfterFaults, stoppedInTurn, stoppedTogether, lostAfterFaults, lostInCalm}[p.Seed%7]
}

// awaitCalm lets the journal catch up, if the plan's ending needs that. Every third seed also waits for the claims.
func (r *run) awaitCalm(rng *rand.Rand) {
	calm := journalCatchUp
	if r.plan.Seed%3 == 0 {
		calm = claimWait + journalLag
	}
	if r.plan.ending() != lostAfterFaults && r.settle() {
		time.Sleep(calm + upTo(rng, journalInterval))
	}
}

// end takes all machines away, and records what the journal has promised. It returns what of stored must return.
func (r *run) end(stored []history.Event) []history.Event {
	var stops []func()
	for _, node := range r.nodes {
		stops = append(stops, func() { r.inject(Fault{Kind: Stop, Node: node}) })
	}
	endOfRun := time.Now().Add(time.Hour)
	switch r.plan.ending() {
	case stoppedInTurn:
		r.promise(endOfRun)
		for _, stop := range stops {
			stop()
		}
	case stoppedTogether:
		r.promise(endOfRun)
		together(stops...)
	default:
		for _, node := range r.nodes {
			r.inject(Fault{Kind: PowerLoss, Node: node, Abrupt: true})
		}
		if r.plan.ending() == lostInCalm {
			r.promise(time.Now().Add(-journalLag))
		}
		return stored
	}
	// Compaction and deletions have gone on during the stop, so only the ends still hold.
	for i := range stored {
		stored[i].Offset, stored[i].Records = math.MaxInt64, nil
	}
	return stored
}

func (r *run) promise(until time.Time) {
	mayAwaitClaim := func(node int32) bool { return time.Since(r.state[node].started) < claimWait+journalLag }
	for _, t := range r.plan.topics() {
		if slices.ContainsFunc(r.nodes, mayAwaitClaim) {
			r.history.Add(history.Event{Kind: history.ClaimsAwaited, Partition: t.name})
		}
		r.history.Add(history.Event{Kind: history.Journaled, Partition: t.name, Asked: until})
	}
}

// recoverySteps returns the steps of a recovery at which a Hold can wait, in their order.
func (p Plan) recoverySteps() []string {
	steps := []string{
		"recovery.marked", "recovery.taken-over", "recovery.created", "recovery.partition", "recovery.restored",
	}
	if p.Journal {
		return slices.Insert(steps, 2, "recovery.replayed")
	}
	return steps
}

// isAddedMarker reports whether a record at the end of a recovered log may be a marker that the lost cluster did not
// write. A new leader ends the transactions that are open at the tier's end, and a recovery those of the journal.
func (p Plan) isAddedMarker(r history.Record, stored history.Event) bool {
	return r.Marker != "" && (r.Epoch >= recoveredEpochMin || (p.Journal && r.Offset >= stored.End))
}
