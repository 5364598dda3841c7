package history

// checkRecovered compares a recovered log with what the store had. The rules for reads
// show that the log is a prefix of what was written.
func (c *checker) checkRecovered() {
	for _, got := range c.of(Recovered) {
		c.checkSequence(got)
		for _, stored := range c.of(Stored) {
			if got.Offset > stored.Offset || got.End < stored.End {
				c.fail(StoreReturns, "the log is [%d, %d), but the store had [%d, %d)", got.Offset, got.End, stored.Offset, stored.End)
			}
			for _, want := range stored.Records {
				if i, ok := search(got.Records, want.Offset); want.Offset >= stored.Offset && (!ok || got.Records[i] != want) {
					c.fail(StoreReturns, "%s lacks %v", source(got), want)
				}
			}
		}
	}
}
