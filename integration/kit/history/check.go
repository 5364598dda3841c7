package history

import (
	"fmt"
	"maps"
	"slices"
)

// Rule names a promise.
type Rule string

// The rules. All but NothingHangs, Erased, RidesOut and Liveness are safety rules.
const (
	NothingLost          Rule = "nothing acknowledged is lost"
	OneContent           Rule = "no offset has two contents"
	NothingInvented      Rule = "every record was produced"
	ProducerOrder        Rule = "a producer's records stay in order"
	ConnectionOrder      Rule = "a connection's batches stay in order"
	NoDuplicate          Rule = "no record is written twice"
	LongestLogWins       Rule = "the longest log wins after a power loss"
	OneLeader            Rule = "an epoch has one leader"
	ReplicasIdentical    Rule = "replicas are identical below the high watermark"
	WatermarkRises       Rule = "watermarks never go back"
	CommitRises          Rule = "committed offsets never go back"
	ResumesAtCut         Rule = "a group resumes at its commit, or at the lowest later cut"
	NoGap                Rule = "reads and tiers have no gap"
	StaysInRange         Rule = "an acknowledged offset is in range until it is deleted"
	CurrentPublishes     Rule = "only the current epoch publishes"
	StaysDeleted         Rule = "deleted records stay deleted"
	LatestValue          Rule = "a key keeps its latest value"
	TombstonesStay       Rule = "tombstones stay for delete.retention.ms"
	CurrentSwaps         Rule = "only the current epoch swaps"
	EpochsKept           Rule = "a leader epoch ends where it did"
	Erased               Rule = "old values are erased"
	StaysErased          Rule = "erased records are gone, and stay gone"
	StoreMatches         Rule = "the store has what catalog and manifests name, and no more"
	StoreReturns         Rule = "a recovery returns all that the store had"
	JournalKeepsUp       Rule = "a recovery returns what the journal has promised"
	Atomic               Rule = "a transaction is visible whole, and only if committed"
	OffsetsFollow        Rule = "offsets commit with their records"
	PendingHidden        Rule = "pending and aborted offsets are never visible"
	StableRises          Rule = "the last stable offset never goes back"
	StaysFenced          Rule = "a fenced producer writes nothing"
	NothingSkipped       Rule = "a queue skips no record"
	StaysFinished        Rule = "an accepted or rejected record is not delivered again"
	AttemptsCount        Rule = "a release uses up an attempt, and attempts are limited"
	DeadLettersHaveCause Rule = "a dead letter copies a rejected or exhausted record"
	MirrorExact          Rule = "a mirror is exact, or stops"
	SourceUntouched      Rule = "an attached cluster only reads the store"
	ListsOneManifest     Rule = "an attached partition lists one manifest's objects"
	StaysReadOnly        Rule = "nothing changes a read-only topic"
	StaysFrozen          Rule = "a frozen topic stays as of its time"
	NoReset              Rule = "only the source's log start resets a consumer"
	NothingHangs         Rule = "every transaction ends"
	RidesOut             Rule = "the cluster rides out a partial failure"
	MovesDoNoHarm        Rule = "a rebalance or drain does no harm"
	Liveness             Rule = "the cluster recovers"
)

// Violation is a broken promise.
type Violation struct {
	Rule      Rule
	Partition string
	Detail    string
}

func (v Violation) String() string { return fmt.Sprintf("[%s] %s %s", v.Rule, v.Partition, v.Detail) }

// Check returns the first violation of each rule in each partition.
func Check(events []Event) (found []Violation) {
	for _, c := range checkers(events) {
		c.check()
		found = append(found, c.found...)
	}
	return found
}

func checkers(events []Event) (all []*checker) {
	partitions := map[string][]Event{}
	for _, e := range events {
		partitions[e.Partition] = append(partitions[e.Partition], e)
	}
	transactions, queues := newLedger(events), queuesIn(events)
	deadLettersRead := slices.ContainsFunc(partitions[DeadLetterTopic], func(e Event) bool { return e.Kind == Final })
	for _, name := range slices.Sorted(maps.Keys(partitions)) {
		c := &checker{
			name:            name,
			events:          partitions[name],
			ledger:          transactions,
			queues:          queues[name],
			deadLettersRead: deadLettersRead,
		}
		if c.unprotected = len(c.of(Unprotected)) > 0; c.unprotected {
			c.allowLosses()
		}
		all = append(all, c)
	}
	return all
}

// checker checks one partition.
type checker struct {
	name   string
	events []Event
	ledger ledger
	queues []*queue
	found  []Violation

	// unprotected is set if the partition may lose records, and deadLettersRead if the audit has read DeadLetterTopic.
	unprotected, deadLettersRead bool

	// log holds every record that is known to be committed, by offset.
	log []Record
	// newest is the highest offset of each key in log, aborted records aside.
	newest map[string]int64
	// compacted is set if the records have keys.
	compacted bool
	// erasable has the offsets that `topic erase` may have removed.
	erasable map[int64]bool
	// lastSent is the number of each key's last record, in an unprotected partition only.
	lastSent map[string]int32
}

// allowLosses drops what a loss may take back. The other rules still hold. Only the
// transactions of a lone broker, which syncs them, write here with acks=all.
func (c *checker) allowLosses() {
	// Compaction in the tier goes by uploaded records, which are never lost.
	first := c.of(TierOnly, Sent)
	inTier := len(first) > 0 && first[0].Kind == TierOnly
	c.events = c.of(Sent, Leader, DeleteSent, TierEnd, Published, Final, Replica, Stuck, Outage, Corrupt, Acked,
		ReadCommitted, FencedWrite, Hanging,
		Imported, Swapped, Scanned, EpochEnd, NotErased, StoreDiffers, Harmed, Pipelined, Miscopied, Discarded)
	if inTier {
		return
	}
	c.lastSent = map[string]int32{}
	for sent := range c.contents(Sent) {
		c.lastSent[sent.Key] = max(c.lastSent[sent.Key], sent.Number)
	}
}

func (c *checker) check() {
	if c.isAttached() {
		c.checkAttached()
		return
	}
	c.buildLog()
	c.noteErasures()
	c.checkProducers()
	c.checkPipelines()
	c.checkReads()
	c.checkRange()
	for _, final := range c.of(Final) {
		c.checkFinal(final)
		c.checkBatches(final)
		for _, replica := range c.of(Replica) {
			c.checkReplica(final, replica)
		}
	}
	c.checkLeaders()
	c.checkRising(WatermarkRises, Watermark, Latest)
	c.checkTransactions()
	c.checkCommits()
	c.checkTier()
	c.checkTable()
	c.checkRecovered()
	c.checkErasures()
	c.checkJournal()
	c.checkQueues()
	for _, e := range c.of(StoreDiffers) {
		c.fail(StoreMatches, "%s", e.Text)
	}
	for _, e := range c.of(Corrupt) {
		c.fail(NothingInvented, "node %d: %s", e.Node, e.Text)
	}
	for _, e := range c.of(Misplaced) {
		c.fail(ResumesAtCut, "%s", e.Text)
	}
	for _, e := range c.of(Discarded) {
		c.fail(LongestLogWins, "%s is gone", e.Text)
	}
	for _, e := range c.of(Outage) {
		c.fail(RidesOut, "%s", e.Text)
	}
	for _, e := range c.of(Harmed) {
		c.fail(MovesDoNoHarm, "%s", e.Text)
	}
	for _, e := range c.of(Miscopied) {
		c.fail(MirrorExact, "%s", e.Text)
	}
	for _, e := range c.of(StoreTouched) {
		c.fail(SourceUntouched, "it sent %s", e.Text)
	}
	for _, e := range c.of(Stuck) {
		c.fail(Liveness, "%s", e.Text)
	}
}

func (c *checker) fail(rule Rule, format string, args ...any) {
	if !slices.ContainsFunc(c.found, func(v Violation) bool { return v.Rule == rule }) {
		c.found = append(c.found, Violation{rule, c.name, fmt.Sprintf(format, args...)})
	}
}

// of returns the events of some kinds, in order.
func (c *checker) of(kinds ...Kind) (events []Event) {
	for _, e := range c.events {
		if slices.Contains(kinds, e.Kind) {
			events = append(events, e)
		}
	}
	return events
}

// highest returns the highest Offset or End in the events of a kind, or 0.
func (c *checker) highest(kind Kind) (offset int64) {
	for _, e := range c.of(kind) {
		offset = max(offset, e.Offset, e.End)
	}
	return offset
}

const timeLayout = "15:04:05.000"

// source names an event in a message.
func source(e Event) string {
	return fmt.Sprintf("%s of node %d at %s", e.Kind, e.Node, e.At.Format(timeLayout))
}

func (c *checker) checkLeaders() {
	leaders := map[int32]int32{}
	for _, e := range c.of(Leader, Latest, LatestStable) {
		if e.Zone != "" {
			continue
		}
		if other, ok := leaders[e.Epoch]; ok && other != e.Node {
			c.fail(OneLeader, "nodes %d and %d both led epoch %d", other, e.Node, e.Epoch)
		}
		leaders[e.Epoch] = e.Node
	}
}

// checkRising follows Kafka. A new leader may show a lower watermark in a fetch,
// but not in ListOffsets. A deposed leader may repeat its own last one.
func (c *checker) checkRising(rule Rule, fetched, listed Kind) {
	events := c.of(fetched, listed)
	for i, e := range events {
		for j := range i {
			before := &events[j]
			binds := before.Epoch == e.Epoch || (before.Epoch < e.Epoch && e.Kind == listed)
			if binds && before.Offset > e.Offset && before.At.Before(e.Asked) {
				c.fail(rule, "%d in epoch %d (%s) follows %d in epoch %d (%s)",
					e.Offset, e.Epoch, source(e), before.Offset, before.Epoch, source(*before))
				return
			}
		}
	}
}

// checkCommits expects one client that commits and reads in turns. An unanswered
// commit may take effect after later ones, once.
func (c *checker) checkCommits() {
	floor, unanswered := int64(-1), map[int64]bool{}
	for _, e := range c.of(Committed, CommitUnanswered, CommitRead) {
		if e.Kind == CommitUnanswered {
			unanswered[e.Offset] = true
			continue
		}
		if e.Offset < floor && !unanswered[e.Offset] {
			c.fail(CommitRises, "%d (%s) follows %d", e.Offset, source(e), floor)
		}
		floor = e.Offset
		delete(unanswered, e.Offset)
	}
}

func (c *checker) checkTier() {
	ends, deleted := c.of(TierEnd), c.highest(DeleteSent)
	for _, s := range c.of(Swapped) {
		for _, t := range ends {
			if t.Generation < s.Generation && t.Epoch > s.Epoch {
				c.fail(CurrentSwaps, "epoch %d made generation %d, but in epoch %d the generation was still %d (%s)",
					s.Epoch, s.Generation, t.Epoch, t.Generation, source(t))
			}
		}
	}
	var end int64
	for _, s := range c.of(Imported, Published) {
		if s.Kind == Imported { // it takes the place of all earlier objects
			end = s.End
			continue
		}
		if s.Offset < end || s.Offset > max(end, deleted) {
			c.fail(NoGap, "the remote segment [%d, %d) follows one that ends at %d", s.Offset, s.End, end)
		}
		end = s.End
		for _, t := range ends {
			if t.End <= s.Offset && t.Epoch > s.Epoch && t.Generation <= s.Generation {
				c.fail(CurrentPublishes, "epoch %d published [%d, %d), but in epoch %d the tier still ended at %d (%s)",
					s.Epoch, s.Offset, s.End, t.Epoch, t.End, source(t))
			}
		}
	}
}
