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

// LargeBatch reports whether a batch is as large as those of a producer with batch.size above the default. It allows for the
// fact that a single record, or by a little a compressed batch, can exceed batch.size.
func LargeBatch(bytes, records int) bool {
	return records > 1 && bytes > defaultBatchBytes*3/2 || bytes >= 16*defaultBatchBytes
}

// Forecast predicts whether a producer's writes would bypass the object store if its topics were switched to write.path=bucket.
// Its zero value is ready for use.
type Forecast struct {
	// Java means that the client is assumed to use the Java producer's default settings, until it sends a large batch.
	Java bool

	largest    int
	large      bool
	began      time.Time
	bytes      int
	partitions uint64 // one bit for each, by hash
	heldBack   bool
}

// HeldBack records a produced batch. It reports whether the producer's throughput in the last second exceeded what its batch
// size would allow at the object store's latency.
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
