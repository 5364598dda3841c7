package consume

import (
	"runtime"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	ops "strandline/admin/consume"
)

const (
	// partitionBytesMin is what a Fetch first asks of each partition. It differs a little from the usual 1 MiB, and so
	// tells that max.partition.fetch.bytes is not set.
	partitionBytesMin = 1<<20 + 1
	// skippingFetchBytes is what a read of short ranges asks of a broker. Nothing is read ahead for those, and the broker
	// downloads only as many at once as fit into its answer.
	skippingFetchBytes = 16 * partitionBytesMin
	// slowPoll is a wait for records after which Fetches become small again, so that they end well within --timeout.
	slowPoll = time.Second
)

// fetchBytesMax is what one broker sends at once: a large batch for each core. The command holds several times as much.
func fetchBytesMax() int32 { return int32(min(max(runtime.GOMAXPROCS(0), 8), 32)) << 20 }

// fetchSizer lets the Fetches of a few partitions grow while the command is slower than the brokers. A poll of 1 MiB
// may have only one batch, and so work for only one core.
type fetchSizer struct {
	adapts         bool // the user has not set the size
	partitionBytes int32
	lastScanEnd    time.Time
}

// next returns what to ask of each partition. polled is how long the last poll took to arrive, and scanned how long the
// command then waited for the workers.
func (s *fetchSizer) next(fetches kgo.Fetches, polled, scanned time.Duration) int32 {
	partitions, jumps := int32(0), false
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		partitions++
		jumps = jumps || (len(p.Records) > 0 && ops.IsJump(p.Records[len(p.Records)-1]))
	})
	switch {
	case jumps || polled > slowPoll: // a large Fetch would reach far past the end of a short range
		s.partitionBytes = 0
	case scanned > polled:
		s.partitionBytes *= 2
	}
	s.partitionBytes = max(min(s.partitionBytes, fetchBytesMax()/max(partitions, 1)), partitionBytesMin)
	return s.partitionBytes
}
