package history

import (
	"maps"
	"slices"
	"time"
)

// markerDelay bounds how long a whole cluster takes to write the markers of a commit that it has acknowledged.
const markerDelay = 500 * time.Millisecond

// trimDelay bounds how long a whole cluster takes to save a deletion that it has acknowledged. A stop does not shorten it.
const trimDelay = 1500 * time.Millisecond

// Within returns the part of a read that lies in the range of another event.
func (e Event) Within(other Event) Event {
	e.Offset = max(e.Offset, other.Offset)
	e.End = max(e.Offset, min(e.End, other.End))
	first, _ := search(e.Records, e.Offset)
	end, _ := search(e.Records, e.End)
	e.Records = e.Records[first:end]
	return e
}

// checkRecovered compares a recovered log with what the store had. Outside that range the
// log may have gaps: a deletion leaves one before it, and an unfinished upload one after it.
// A whole log grows back without the records of aborted transactions.
func (c *checker) checkRecovered() {
	wholeLogs := len(c.of(WholeLogs)) > 0
	for _, got := range c.of(Recovered) {
		if len(c.of(NoKeysLost)) > 0 {
			c.checkTrueState(got)
		}
		for _, stored := range c.of(Stored) {
			c.checkSequence(got.Within(stored))
			if got.Offset > stored.Offset || got.End < stored.End {
				c.fail(StoreReturns, "the log is [%d, %d), but the store had [%d, %d)",
					got.Offset, got.End, stored.Offset, stored.End)
			}
			for _, want := range stored.Records {
				if c.erasable[want.Offset] || (wholeLogs && want.Marker == "" && !c.ledger.counts(want)) {
					continue
				}
				if i, ok := search(got.Records, want.Offset); want.Offset >= stored.Offset && (!ok || got.Records[i] != want) {
					c.fail(StoreReturns, "%s lacks %v", source(got), want)
				}
			}
		}
	}
}

// checkTrueState requires a recovered table to have each key's last value below its end, although the lost cluster had
// later ones. A recovery may abort a transaction whose marker it lacks.
func (c *checker) checkTrueState(got Event) {
	table := c.tableOf(c.between(max(got.Offset, c.highest(DeleteSent)), got.End))
	for _, key := range slices.Sorted(maps.Keys(table)) {
		rest := c.between(table[key].Offset, got.End)
		want := rest[0]
		ends := func(m Record) bool { return m.Marker != "" && m.ProducerID == want.ProducerID }
		if _, found := search(got.Records, want.Offset); !found && (want.Txn == 0 || slices.ContainsFunc(rest, ends)) {
			c.fail(LatestValue, "the recovered log ends at %d and lacks %v, but its plan named no loss", got.End, want)
		}
	}
}

// checkJournal requires the records, commits and deletions that were acknowledged in time to outlast a loss.
func (c *checker) checkJournal() {
	recovered, reads := c.of(Recovered), c.of(ReadCommitted)
	if len(c.of(Journaled)) == 0 || len(recovered) == 0 {
		return
	}
	promise, got := c.of(Journaled)[0], recovered[0]
	until := promise.Asked
	// A cluster that is stopping may lack the replicas to commit a marker.
	commitsUntil := slices.MinFunc([]time.Time{until, promise.At}, time.Time.Compare).Add(-markerDelay)
	writesManifests := len(c.of(ClaimsAwaited)) == 0 // only a manifest saves a deletion
	for _, e := range c.of(Deleted) {
		if writesManifests && e.At.Before(until) && e.At.Before(promise.At.Add(-trimDelay)) && got.Offset < e.Offset {
			c.fail(StaysDeleted, "the recovered log starts at %d, but records below %d were deleted", got.Offset, e.Offset)
		}
	}
	deleted := c.highest(DeleteSent)
	for _, e := range c.of(Acked) {
		for _, want := range e.Records {
			if !e.At.Before(until) || want.Offset < deleted {
				continue
			}
			committed := want.Txn != 0 && c.ledger.committed(want.Txn)
			commitLasts := committed && c.ledger[want.Txn].proof.At.Before(commitsUntil)
			// Compaction may have removed the record, also for a commit that the recovery has aborted. The log must still
			// reach past it.
			removable := c.removable(want) || (c.compacted && committed && !commitLasts)
			if _, found := search(got.Records, want.Offset); !found && (want.Offset >= got.End || !removable) {
				c.fail(JournalKeepsUp, "%v was acknowledged at %v, and the log is [%d, %d) without it",
					want, e.At.Format(time.StampMilli), got.Offset, got.End)
			}
			if !commitLasts || removable {
				continue
			}
			_, shown := search(reads[len(reads)-1].Records, want.Offset) // the last read is the recovered cluster's
			if !shown {
				c.fail(JournalKeepsUp, "%v was committed, and is hidden after the recovery", want)
			}
		}
	}
}

// replayed counts the recovered records after the end of the catalog.
func (c *checker) replayed() (records int) {
	for _, got := range c.of(Recovered) {
		for _, stored := range c.of(Stored) {
			first, _ := search(got.Records, stored.End)
			records += len(got.Records) - first
		}
	}
	return records
}
