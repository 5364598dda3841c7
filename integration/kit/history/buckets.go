package history

// checkPipelines holds batches without idempotence to the order of their connection. That
// includes those without an acknowledgement.
func (c *checker) checkPipelines() {
	offsets := map[ID]Record{}
	for _, r := range c.log {
		offsets[r.ID] = r
	}
	for _, e := range c.of(Pipelined) {
		before := Record{Offset: -1}
		for _, sent := range e.Records {
			r, ok := offsets[sent.ID]
			if !ok {
				continue
			}
			if r.Offset < before.Offset {
				c.fail(ConnectionOrder, "%v precedes %v (%s)", r, before, source(e))
			}
			before = r
		}
	}
}

// checkBatches compares the bytes of the replicas' batches. Each replica compacts on its own.
func (c *checker) checkBatches(final Event) {
	sums, holders := map[int64]uint32{}, map[int64]int32{}
	for _, replica := range c.of(Replica) {
		for offset, sum := range replica.Batches {
			if c.compacted || offset < final.Offset || offset >= final.End {
				continue
			}
			if other, seen := sums[offset]; seen && other != sum {
				c.fail(ReplicasIdentical, "nodes %d and %d have different bytes in the batch at offset %d",
					holders[offset], replica.Node, offset)
			}
			sums[offset], holders[offset] = sum, replica.Node
		}
	}
}

// forwarded counts the acknowledgements of nodes that did not lead the client's epoch.
func (c *checker) forwarded() (count int) {
	leaders := map[int32]int32{}
	for _, e := range c.of(Leader, Acked, AckedByLeader) {
		leader, known := leaders[e.Epoch]
		if e.Kind == Leader {
			leaders[e.Epoch] = e.Node
		} else if known && e.Zone != "" && e.Node != leader {
			count++
		}
	}
	return count
}
