package consume

import (
	"context"
	"time"
)

// idleCheckDelay is how long a bounded read waits before it asks whether any records are left.
const idleCheckDelay = 500 * time.Millisecond

// exhaustedPartitions returns partitions that have no record from next[p] to open[p]. Compaction
// can remove a partition's last records, also during a read, and the client library
// passes their offsets silently. The search ends at the first partition that has a
// record or gives no answer, since the read must go on then.
func (f *consumeFlags) exhaustedPartitions(ctx context.Context, topic string, next, open map[int32]int64) (partitions []int32) {
	if len(open) == 0 {
		return nil
	}
	ctx, conn, err := f.Connect(ctx) // the consumer's connection is busy with a waiting Fetch
	if err != nil {
		return nil
	}
	defer conn.Shutdown()
	topics, err := conn.Admin().ListTopicsWithInternal(ctx, topic)
	if err != nil {
		return nil
	}
	for p, end := range open {
		for at := next[p]; at < end; {
			fetched, after := fetchOnce(ctx, conn, topics[topic], p, at, f.isolation)
			if fetched.Err != nil || after == at || len(fetched.Records) > 0 && fetched.Records[0].Offset < end {
				return partitions
			}
			at = after
		}
		partitions = append(partitions, p)
	}
	return partitions
}
