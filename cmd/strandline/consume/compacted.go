package consume

import (
	"context"
	"time"
)

// idleCheckDelay is how long the consumer waits without records before it checks whether compaction removed the
// remaining ones.
const idleCheckDelay = 500 * time.Millisecond

// exhaustedPartitions returns the partitions p that have no records between nextOffsets[p] and endOffsets[p]. That
// happens when compaction removes a partition's last records, whose offsets kgo then skips silently. It stops at the
// first partition that has a record or fails, because the caller must then keep reading anyway. It notes in c
// if the broker cannot read that partition.
func (f *consumeFlags) exhaustedPartitions(
	ctx context.Context, c *consumer, nextOffsets, endOffsets map[int32]int64,
) (partitions []int32) {
	if len(endOffsets) == 0 {
		return nil
	}
	ctx, conn, err := f.Connect(ctx) // the consumer's connection is busy with a waiting Fetch
	if err != nil {
		return nil
	}
	defer conn.Shutdown()
	topics, err := conn.Admin().ListTopicsWithInternal(ctx, c.topic)
	if err != nil {
		return nil
	}
	for p, end := range endOffsets {
		for at := nextOffsets[p]; at < end; {
			fetched, after := fetchOnce(ctx, conn, topics[c.topic], p, at, f.isolation)
			c.noteFailedRead(p, at, fetched.Err)
			if fetched.Err != nil || after == at || (len(fetched.Records) > 0 && fetched.Records[0].Offset < end) {
				return partitions
			}
			at = after
		}
		partitions = append(partitions, p)
	}
	return partitions
}
