package history

import (
	"cmp"
	"maps"
	"slices"
)

// buildLog merges all observations of committed records.
func (c *checker) buildLog() {
	records, witness := map[int64]Record{}, map[int64]*Event{}
	for _, e := range c.of(Acked, Read, ReadCommitted, Published, Final, Scanned, Stored, Recovered, Delivered,
		DeliveredCommitted) {
		for _, r := range e.Records {
			if first, seen := records[r.Offset]; !seen {
				records[r.Offset], witness[r.Offset] = r, &e
			} else if first.Content != r.Content {
				c.fail(OneContent, "%s has %v, but %s has %v", source(*witness[r.Offset]), first, source(e), r)
			}
		}
	}
	c.newest = map[string]int64{}
	for _, offset := range slices.Sorted(maps.Keys(records)) {
		r := records[offset]
		c.log, c.compacted = append(c.log, r), c.compacted || r.Key != ""
		if c.ledger.counts(r) {
			c.newest[r.Key] = offset
		}
	}
}

func (c *checker) contents(kinds ...Kind) map[Content]bool {
	set := map[Content]bool{}
	for _, e := range c.of(kinds...) {
		for _, r := range e.Records {
			set[r.Content] = true
		}
	}
	return set
}

func (c *checker) checkProducers() {
	sent, acked := c.contents(Sent), c.contents(Acked, AckedByLeader)
	resent := c.contents(Resent)
	offsets, last := map[ID]int64{}, map[int32]Record{}
	if len(sent) == 0 {
		return // an internal topic
	}
	for _, r := range c.log {
		if r.Marker != "" || r.DeadLetter != (DeadLetter{}) {
			continue
		}
		if !sent[r.Content] {
			c.fail(NothingInvented, "%v was never sent", r)
		}
		if resent[r.Content] {
			continue // each attempt may be stored, and may arrive late
		}
		if first, ok := offsets[r.ID]; ok {
			c.fail(NoDuplicate, "%v is at offset %d too", r, first)
		}
		offsets[r.ID] = r.Offset
		if !acked[r.Content] {
			continue // a request that was given up may arrive late
		}
		if before := last[r.Producer]; before.Number > r.Number {
			c.fail(ProducerOrder, "%v follows %v", r, before)
		}
		last[r.Producer] = r
	}
}

// search finds an offset in sorted records.
func search(records []Record, offset int64) (int, bool) {
	return slices.BinarySearchFunc(records, offset, func(r Record, o int64) int { return cmp.Compare(r.Offset, o) })
}

// removable reports whether compaction or an erasure may have removed a record. In an unprotected
// partition, the record that superseded it may have been lost since, but see checkLatestValues.
func (c *checker) removable(r Record) bool {
	if c.erasable[r.Offset] {
		return true
	}
	if !c.ledger.counts(r) {
		return c.compacted
	}
	return r.Key != "" && (r.Tombstone || c.newest[r.Key] > r.Offset || c.lastSent[r.Key] > r.Number)
}

// between returns the committed records in [from, to).
func (c *checker) between(from, to int64) []Record {
	first, _ := search(c.log, from)
	end, _ := search(c.log, max(from, to))
	return c.log[first:end]
}

// missing returns the first committed record in [from, to) that records lack,
// although compaction may not remove it.
func (c *checker) missing(records []Record, from, to int64) (Record, bool) {
	for _, want := range c.between(from, to) {
		if i, ok := search(records, want.Offset); !c.removable(want) && (!ok || records[i].Content != want.Content) {
			return want, true
		}
	}
	return Record{}, false
}

// checkSequence checks that offsets rise from e.Offset, by one unless records were compacted or erased.
func (c *checker) checkSequence(e Event) (end int64) {
	end = e.Offset
	for _, r := range e.Records {
		if r.Offset < end || (!c.compacted && !c.allErasable(end, r.Offset)) {
			c.fail(NoGap, "%s has %v where offset %d is due", source(e), r, end)
		}
		end = r.Offset + 1
	}
	return end
}

func (c *checker) checkReads() {
	for _, e := range c.of(Read, Final) {
		end := max(c.checkSequence(e), e.End)
		// Without the final log, a record that superseded the missing one may be unknown.
		if r, ok := c.missing(e.Records, e.Offset, end); ok && e.Kind == Read && len(c.of(Final)) > 0 {
			c.fail(NoGap, "%s skips %v", source(e), r)
		}
	}
}

// checkRange finds an answer that would make a consumer reset its position for no reason.
func (c *checker) checkRange() {
	events := c.of(Acked, DeleteSent, OutOfRange)
	for i, e := range events {
		if e.Kind != OutOfRange {
			continue
		}
		var acked, deleted bool
		for _, before := range events[:i] {
			_, has := search(before.Records, e.Offset)
			acked = acked || (has && before.At.Before(e.Asked))
			deleted = deleted || (before.Kind == DeleteSent && before.Offset > e.Offset)
		}
		if acked && !deleted {
			c.fail(StaysInRange, "offset %d in epoch %d (%s)", e.Offset, e.Epoch, source(e))
		}
	}
}

// checkTombstones finds a key whose tombstone is gone while an older value is not.
func (c *checker) checkTombstones(e Event) {
	last := map[string]Record{}
	for _, r := range e.Records {
		if c.ledger.counts(r) {
			last[r.Key] = r
		}
	}
	for _, t := range c.log {
		if r, ok := last[t.Key]; ok && t.Tombstone && c.ledger.counts(t) && !r.Tombstone && r.Offset < t.Offset {
			c.fail(StaysDeleted, "%s has %v without its tombstone at offset %d", source(e), r, t.Offset)
		}
	}
}

func (c *checker) checkFinal(final Event) {
	if asked := c.highest(DeleteSent); final.Offset > asked {
		c.fail(NothingLost, "the log starts at %d, but only records below %d were to be deleted", final.Offset, asked)
	}
	if r, ok := c.missing(final.Records, final.Offset, 1<<62); ok {
		c.fail(NothingLost, "%v is not in the final log [%d, %d)", r, final.Offset, final.End)
	}
	stored := c.contents(Final, EraseSent) // a concluded record has no offset by which erasable would know it
	for _, e := range c.of(Concluded) {
		for _, r := range e.Records {
			if !stored[r.Content] {
				c.fail(
					NothingLost,
					"record %d of producer %d was %s, but is not in the final log",
					r.Number,
					r.Producer,
					source(e),
				)
			}
		}
	}
	if deleted := c.highest(Deleted); final.Offset < deleted {
		c.fail(StaysDeleted, "the log starts at %d, but records below %d were deleted", final.Offset, deleted)
	}
	if seen := max(c.highest(Watermark), c.highest(Latest), c.highest(TierEnd)); final.End < seen {
		c.fail(WatermarkRises, "the log ends at %d, but had reached %d", final.End, seen)
	}
	c.checkTombstones(final)
}

func (c *checker) checkReplica(final, replica Event) {
	// A DeleteRecords without an answer may have reached some replicas only, as in Kafka.
	if covered := max(c.highest(DeleteSent), c.highest(TierEnd)); replica.Offset > covered {
		c.fail(NoGap, "node %d starts at %d, but only offsets below %d are deleted or in the tier",
			replica.Node, replica.Offset, covered)
	}
	if r, ok := c.missing(replica.Records, max(replica.Offset, final.Offset), final.End); ok {
		c.fail(ReplicasIdentical, "node %d lacks %v", replica.Node, r)
	}
	for _, r := range replica.Records {
		if r.Offset < final.Offset || r.Offset >= final.End {
			continue
		}
		if i, ok := search(final.Records, r.Offset); ok && final.Records[i] != r {
			c.fail(ReplicasIdentical, "node %d has %v, but the leader has %v", replica.Node, r, final.Records[i])
		}
		i, known := search(c.log, r.Offset)
		if (known && c.log[i].Content != r.Content) || (!known && !c.removable(r)) {
			c.fail(ReplicasIdentical, "node %d has %v, which was not committed", replica.Node, r)
		}
	}
	c.checkTombstones(replica)
	c.checkLatestValues(final, replica)
}

// checkLatestValues requires a replica to have each key's latest value in the final log, also after a loss. A lost
// successor excuses only the leader's log (partition P10).
func (c *checker) checkLatestValues(final, replica Event) {
	if len(c.of(Imported, Published)) > 0 {
		return // a follower of a tiered topic does not copy the log again
	}
	for _, r := range final.Records {
		latest := r.Key != "" && !r.Tombstone && c.ledger.counts(r) && c.newest[r.Key] == r.Offset
		if _, has := search(replica.Records, r.Offset); latest && !has && r.Offset >= replica.Offset {
			c.fail(ReplicasIdentical, "node %d lacks %v, the latest value of its key", replica.Node, r)
		}
	}
}
