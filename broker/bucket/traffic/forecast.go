package traffic

import (
	"math/bits"
	"time"

	"strandline/internal/cluster"
)

const (
	// defaultBatchBytes is the default batch.size of Java and of the clients that copy it.
	defaultBatchBytes = 16 << 10
	// storeLatency is about how long a write to a bucket topic takes.
	storeLatency = 400 * time.Millisecond
	// idempotentWindow is the requests in flight of an idempotent producer. Connect and
	// MirrorMaker are not idempotent, and have one.
	idempotentWindow = 5
)

// LargeBatch reports whether a batch shows a raised batch.size, or is as good as one.
// A single record may exceed that setting, and so may a compressed batch by a little.
func LargeBatch(bytes, records int) bool {
	return records > 1 && bytes > defaultBatchBytes*3/2 || bytes >= 16*defaultBatchBytes
}

// Forecast predicts whether a producer of ordinary topics would go direct after a switch to
// write.path=bucket. Its zero value is ready for use.
type Forecast struct {
	// Java says that the client has Java's defaults, until it sends a large batch.
	Java bool

	largest    int
	large      bool
	began      time.Time
	bytes      int
	partitions uint64 // one bit for each, by hash
	heldBack   bool
}

// HeldBack notes a batch. It reports whether the producer wrote more to its partitions in the
// last second than its batches would carry through the store.
func (f *Forecast) HeldBack(now time.Time, tp cluster.TopicPartition, bytes, records int, idempotent bool) bool {
	if lasted := now.Sub(f.began); lasted >= time.Second {
		inFlight := max(f.largest, defaultBatchBytes) * bits.OnesCount64(f.partitions)
		if idempotent {
			inFlight *= idempotentWindow
		}
		capped := f.Java || f.largest > defaultBatchBytes*7/8 && f.largest <= defaultBatchBytes
		f.heldBack = capped && !f.large && float64(f.bytes)/lasted.Seconds() > float64(inFlight)/storeLatency.Seconds()
		f.began, f.bytes, f.partitions = now, 0, 0
	}
	f.bytes, f.largest, f.large = f.bytes+bytes, max(f.largest, bytes), f.large || LargeBatch(bytes, records)
	f.partitions |= 1 << ((uint(tp.Topic[0]) + uint(tp.Partition)) % 61) // a prime spreads every n-th partition too
	return f.heldBack
}
