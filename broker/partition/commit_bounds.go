package partition

import (
	"sync"

	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
)

// watermarks are the high watermark and the last stable offset of one moment. They are published together, because
// a client takes any distance between them for an open transaction.
type watermarks struct {
	high, stable cluster.Offset
}

// sharedWatermarks publishes watermarks. It has its own lock, so a fetch does not wait for the committer's. An atomic
// pointer would cost an allocation for each append.
type sharedWatermarks struct {
	marksMu sync.Mutex
	current watermarks
}

func (s *sharedWatermarks) load() watermarks {
	s.marksMu.Lock()
	defer s.marksMu.Unlock()
	return s.current
}

func (s *sharedWatermarks) store(w watermarks) {
	s.marksMu.Lock()
	defer s.marksMu.Unlock()
	s.current = w
}

// HighWatermark returns the offset after the last committed record. Consumers may read only below it.
func (c *committer) HighWatermark() cluster.Offset { return c.marks.load().high }

// LastStableOffset returns the exclusive bound below which every transaction is
// decided.
func (c *committer) LastStableOffset() cluster.Offset { return c.marks.load().stable }

// readBounds is a snapshot of the offsets that one read uses. They are loaded from lowest to highest, and only a
// truncation lowers them. Otherwise start <= stable <= highWatermark <= end holds without mu (P1).
type readBounds struct {
	start, stable, highWatermark, end cluster.Offset
}

func (c *committer) bounds() readBounds {
	var b readBounds
	b.start = c.log.StartOffset()
	marks := c.marks.load()
	b.stable, b.highWatermark = marks.stable, marks.high
	// Reload the log start offset. DeleteRecords can push the last stable offset into an open transaction, and with the
	// old start a reader would treat that transaction's deleted records as committed.
	b.start = max(b.start, min(b.stable, max(cluster.Offset(c.nextStart.Load()), c.log.StartOffset())))
	b.end = c.log.EndOffset()
	return b
}

// visibleEnd is the exclusive bound of what the reader may see.
func (b readBounds) visibleEnd(replica cluster.BrokerID, committed bool) cluster.Offset {
	switch {
	case replica >= 0:
		return b.end
	case committed:
		return b.stable
	}
	return b.highWatermark
}

// OpenTxns counts the transactions without a marker and returns the earliest, in any
// role. It does not wait for the disk.
func (c *committer) OpenTxns() (count int, oldest producerstate.OpenTxn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.txns.Open, c.mu.txns.Oldest
}

// ProducerIDCount returns how many producers the replica remembers. It takes no lock.
func (c *committer) ProducerIDCount() int64 { return c.producerIDs.Load() }

// countProducerIDs updates ProducerIDCount after producers have expired; writeMu is held.
func (c *committer) countProducerIDs() { c.producerIDs.Store(int64(c.log.Producers().Len())) }
