package history

import (
	"maps"
	"slices"
	"time"
)

// checkTable checks a partition that is compacted in the tier at some time.
func (c *checker) checkTable() {
	for _, scan := range c.of(Scanned) {
		c.checkMap(scan)
	}
	c.checkEpochEnds()
	for _, e := range c.of(NotErased) {
		c.fail(Erased, "%s", e.Text)
	}
	for _, table := range c.of(Table) {
		c.checkRemovals(table.Retention)
		c.checkMarkers()
	}
}

// tableOf returns what a consumer knows of each key after it has applied the records.
func (c *checker) tableOf(records []Record) map[string]Record {
	table := map[string]Record{}
	for _, r := range records {
		switch r.Epoch, r.ProducerID = 0, 0; {
		case !c.ledger.counts(r):
		case r.Tombstone:
			delete(table, r.Key)
		default:
			table[r.Key] = r
		}
	}
	return table
}

// checkMap compares a consumer's map with that of the uncompacted log.
func (c *checker) checkMap(scan Event) {
	c.checkSequence(scan)
	got, want := c.tableOf(scan.Records), c.tableOf(c.between(scan.Offset, scan.End))
	for _, key := range slices.Sorted(maps.Keys(got)) {
		if _, ok := want[key]; !ok {
			c.fail(StaysDeleted, "%s from offset %d ends with %v, whose key is deleted", source(scan), scan.Offset, got[key])
		}
	}
	for _, key := range slices.Sorted(maps.Keys(want)) {
		if got[key] != want[key] && !c.removable(want[key]) {
			c.fail(LatestValue, "%s from offset %d does not end with %v", source(scan), scan.Offset, want[key])
		}
	}
}

// checkEpochEnds finds an answer that shows a consumer a truncation that never happened.
// That includes a consumer whose last record has been compacted away.
func (c *checker) checkEpochEnds() {
	ends, start := c.of(EpochEnd), c.highest(DeleteSent)
	for _, e := range c.of(Read, Published, Final) {
		for _, r := range e.Records {
			for _, end := range ends {
				if r.Offset >= start && r.Epoch <= end.Epoch && r.Offset >= end.End {
					c.fail(EpochsKept, "epoch %d ends at %d (%s), but %s has %v", end.Epoch, end.End, source(end), source(e), r)
				}
			}
		}
	}
}

// checkMarkers requires that a marker stays as long as a record of its transaction.
func (c *checker) checkMarkers() {
	for _, final := range c.of(Final) {
		for _, r := range final.Records {
			if r.Txn == 0 {
				continue
			}
			later := c.between(r.Offset, final.End)
			i := slices.IndexFunc(later, func(m Record) bool { return m.Marker != "" && m.ProducerID == r.ProducerID })
			if i < 0 {
				continue // NothingHangs covers an open transaction
			}
			if _, kept := search(final.Records, later[i].Offset); !kept {
				c.fail(Atomic, "%s has %v without %v", source(final), r, later[i])
			}
		}
	}
}

// write is a record that a producer sent.
type write struct {
	Content
	sent time.Time
	// offset is -1 unless the record is known to be in the log.
	offset int64
	// served is when the last fetch was sent that returned the record. A node that is
	// cut off and has missed a switch keeps the promises of before, so it does not count.
	// Nor does a recovered cluster: its manifest may be older than the last rewrites, and
	// then it has both the value and the tombstone again.
	served time.Time
}

// writes returns the writes of each key.
func (c *checker) writes() map[string][]*write {
	byKey, byID := map[string][]*write{}, map[ID]*write{}
	unaware := map[int32]bool{}
	for _, e := range c.of(Sent, Read, ReadCommitted, Unaware, Aware, Recovered) {
		if e.Kind == Recovered {
			break
		}
		if e.Kind == Unaware || e.Kind == Aware {
			unaware[e.Node] = e.Kind == Unaware
		}
		for _, r := range e.Records {
			w := byID[r.ID]
			if e.Kind == Sent {
				byID[r.ID] = &write{Content: r.Content, sent: e.At, offset: -1}
				byKey[r.Key] = append(byKey[r.Key], byID[r.ID])
			} else if w != nil && !unaware[e.Node] && e.Asked.After(w.served) {
				w.served = e.Asked
			}
		}
	}
	for _, r := range c.log {
		if w := byID[r.ID]; w != nil {
			w.offset = r.Offset
		}
	}
	return byKey
}

// checkRemovals asks for each record that a fetch lacks whether it could be gone by then.
func (c *checker) checkRemovals(retention time.Duration) {
	writes, tierOnly, deletions := c.writes(), c.of(TierOnly), c.of(DeleteSent)
	wholeLogs := len(c.of(WholeLogs)) > 0
	for _, read := range c.of(Read, ReadCommitted) {
		for _, r := range c.between(read.Offset, read.End) {
			if _, shown := search(read.Records, r.Offset); shown || !c.ledger.counts(r) {
				continue
			}
			// A rewrite can apply a deletion before the leader shows the new log start.
			if slices.ContainsFunc(deletions, func(d Event) bool { return r.Offset < d.Offset && d.At.Before(read.At) }) {
				continue
			}
			others := writes[r.Key]
			own := slices.IndexFunc(others, func(w *write) bool { return w.ID == r.ID })
			if own < 0 || slices.ContainsFunc(others, func(w *write) bool { return c.maySupersede(w, r, read.At) }) {
				continue
			}
			sent := others[own].sent
			switch age := read.At.Sub(sent); {
			case !r.Tombstone:
				c.fail(LatestValue, "%s lacks %v, which had no successor yet", source(read), r)
			case age < retention:
				c.fail(TombstonesStay, "%s lacks the tombstone %v, which was sent only %v before", source(read), r, age)
			case !wholeLogs && retention > 0 && len(tierOnly) > 0 && sent.After(tierOnly[0].At):
				c.checkOlderValues(read, r, others, retention)
			}
		}
	}
}

func (c *checker) maySupersede(w *write, r Record, at time.Time) bool {
	return (w.offset < 0 || w.offset > r.Offset) && w.sent.Before(at) && c.ledger.hidden(w.Txn, at) == ""
}

// checkOlderValues requires that no replica has served a value of a purged tombstone's
// key within the retention. A consumer of that value would miss the deletion.
func (c *checker) checkOlderValues(read Event, tombstone Record, writes []*write, retention time.Duration) {
	for _, w := range writes {
		older := !w.Tombstone && w.offset >= 0 && w.offset < tombstone.Offset && c.ledger.counts(Record{Content: w.Content})
		if older && read.At.Sub(w.served) < retention {
			c.fail(TombstonesStay, "%s lacks the tombstone %v, but its value at offset %d was served at %s",
				source(read), tombstone, w.offset, w.served.Format(timeLayout))
		}
	}
}

// Work counts what compaction in the tier has done, so that a test can tell that it ran.
type Work struct {
	Rewrites, Imports int
	// Purges counts tombstones that were uploaded as the last record of a key, and are gone.
	Purges int
	// ShorterLeaders counts the events of kind LeaderShorter.
	ShorterLeaders int
	// Forwarded counts writes that a follower acknowledged, and Overtaken those events.
	Forwarded, Overtaken int
	// Redirected counts the events of that kind.
	Redirected int
	// Replayed counts the recovered records that the catalog had not published.
	Replayed int
	Queues   QueueWork
	Attach   AttachWork
	Erasures ErasureWork
}

// WorkIn returns the work that a history shows.
func WorkIn(events []Event) (w Work) {
	for _, c := range checkers(events) {
		if c.isAttached() {
			w.Attach.Add(c.attachWork())
			continue
		}
		w.ShorterLeaders += len(c.of(LeaderShorter))
		w.Redirected += len(c.of(Redirected))
		w.Replayed += c.replayed()
		w.Erasures.Add(c.erasureWork())
		w.Rewrites += len(c.of(Swapped))
		w.Imports += min(1, len(c.of(Imported)))
		w.Forwarded, w.Overtaken = w.Forwarded+c.forwarded(), w.Overtaken+len(c.of(Overtaken))
		for _, q := range c.queues {
			w.Queues.Add(q.work())
		}
		c.buildLog()
		uploaded := c.contents(Published)
		for _, final := range c.of(Final) {
			for _, r := range c.between(final.Offset, final.End) {
				if _, kept := search(final.Records, r.Offset); !kept && r.Tombstone && uploaded[r.Content] &&
					c.newest[r.Key] == r.Offset {
					w.Purges++
				}
			}
		}
	}
	return w
}
