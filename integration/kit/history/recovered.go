package history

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
		for _, stored := range c.of(Stored) {
			c.checkSequence(got.Within(stored))
			if got.Offset > stored.Offset || got.End < stored.End {
				c.fail(StoreReturns, "the log is [%d, %d), but the store had [%d, %d)",
					got.Offset, got.End, stored.Offset, stored.End)
			}
			for _, want := range stored.Records {
				if wholeLogs && want.Marker == "" && !c.ledger.counts(want) {
					continue
				}
				if i, ok := search(got.Records, want.Offset); want.Offset >= stored.Offset && (!ok || got.Records[i] != want) {
					c.fail(StoreReturns, "%s lacks %v", source(got), want)
				}
			}
		}
	}
}
