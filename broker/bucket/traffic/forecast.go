package traffic

import (
	"math/bits"
	"time"

	"strandline/internal/cluster"
)

const (
	// defaultBatchBytes is the default batch.size of the Java producer and of clients modeled on it.
	defaultBatchBytes = 16 << 10
	// storeLatency is about how long a write to a bucket topic takes.
	storeLatency = 400 * time.Millisecond
	// idempotentWindow is the number of in-flight requests assumed for an idempotent producer. Other producers, such as
	// Kafka Connect and MirrorMaker, are assumed to have one request in flight.
	idempotentWindow = 5
)

// IsLargeBatch reports whether a batch's size suggests that its producer has raised batch.size above the default. The
// thresholds leave a margin, because a single large record or a compressed batch can exceed batch.size.
func IsLargeBatch(bytes, records int) bool {
	return (records > 1 && bytes > defaultBatchBytes*3/2) || bytes >= 16*defaultBatchBytes
}

// Forecast predicts whether a producer's writes would bypass the object store if its topics were switched to
// write.path=bucket. Its zero value is ready for use.
type Forecast struct {
	// Java means that the client is assumed to use the Java producer's default settings, until it sends a large batch.
	Java bool

	largest    int
	large      bool
	began      time.Time
	bytes      int
	partitions uint64 // a bit set of the partitions written since began, indexed by hash
	heldBack   bool
}

// RecordAndPredictBypass records a produced batch. It reports whether the producer's throughput in the last second
// exceeded what its batch size would allow at the object store's latency.
func (f *Forecast) RecordAndPredictBypass(
	now time.Time, tp cluster.TopicPartition, bytes, records int, idempotent bool,
) bool {
	if lasted := now.Sub(f.began); lasted >= time.Second {
		inFlight := max(f.largest, defaultBatchBytes) * bits.OnesCount64(f.partitions)
		if idempotent {
			inFlight *= idempotentWindow
		}
		capped := f.Java || (f.largest > defaultBatchBytes*7/8 && f.largest <= defaultBatchBytes)
		f.heldBack = capped && !f.large && float64(f.bytes)/lasted.Seconds() > float64(inFlight)/storeLatency.Seconds()
		f.began = now
		f.bytes = 0
		f.partitions = 0
	}
	f.bytes = f.bytes + bytes
	f.largest = max(f.largest, bytes)
	f.large = f.large || IsLargeBatch(bytes, records)
	// a prime modulus avoids collisions among evenly spaced partitions
	f.partitions |= 1 << ((uint(tp.Topic[0]) + uint(tp.Partition)) % 61)
	return f.heldBack
}
