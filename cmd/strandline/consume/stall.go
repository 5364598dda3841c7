package consume

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
)

// failedRead is a broker's answer that it cannot read an offset. The client library retries such reads, and does not
// report their offsets.
type failedRead struct {
	partition int32
	offset    int64
	code      *kerr.Error
}

// noteFailedRead keeps the error of a Fetch if it is about the stored records.
func (c *consumer) noteFailedRead(partition int32, offset int64, err error) {
	for _, code := range []*kerr.Error{kerr.CorruptMessage, kerr.KafkaStorageError} {
		if errors.Is(err, code) {
			c.failedRead = &failedRead{partition, offset, code}
		}
	}
}

// isDamage reports whether a broker has refused a damaged batch. That ends no read at once, because the broker may heal
// the batch, and the other partitions can go on.
func isDamage(e kgo.FetchError) bool { return errors.Is(e.Err, kerr.CorruptMessage) }

// isIdle reports whether a poll has brought neither records nor an error that its caller must handle.
func isIdle(fetches kgo.Fetches) bool {
	return fetches.NumRecords() == 0 && !slices.ContainsFunc(fetches.Errors(), func(e kgo.FetchError) bool {
		return !isDamage(e) && !errors.Is(e.Err, context.DeadlineExceeded)
	})
}

// warnOfDamagedPartitions says once for each partition why a read that has no end does not go on there.
func (f *consumeFlags) warnOfDamagedPartitions(c *consumer, fetches kgo.Fetches) {
	for _, e := range fetches.Errors() {
		if isDamage(e) && !slices.Contains(c.warnedOfDamage, e.Partition) {
			c.warnedOfDamage = append(c.warnedOfDamage, e.Partition)
			f.Notef("warning: partition %d waits at a damaged batch; "+
				"`strandline cluster status` names the damaged offsets and the remedy", e.Partition)
		}
	}
}

func damageError(partition int32, offset int64) error {
	return client.KafkaErrorf(kerr.CorruptMessage,
		"partition %d is damaged at offset %d; `strandline cluster status` names the damaged offsets and the remedy",
		partition, offset)
}

// stalledReadError is the error for records that exist but do not arrive. failed may be nil.
func (f *consumeFlags) stalledReadError(endOffsets map[int32]int64, failed *failedRead) error {
	if failed != nil && errors.Is(failed.code, kerr.CorruptMessage) {
		return damageError(failed.partition, failed.offset)
	}
	answer := ""
	if failed != nil {
		answer = fmt.Sprintf("; offset %d of partition %d gave %s", failed.offset, failed.partition, failed.code.Message)
	}
	first := slices.Min(slices.Collect(maps.Keys(endOffsets)))
	return client.KafkaErrorf(
		kerr.RequestTimedOut,
		"partition %d has records below offset %d, but none came within %s%s; check `strandline cluster status` for damaged offsets, `strandline tier status` and the broker's log, or raise --timeout",
		first,
		endOffsets[first],
		f.Timeout,
		answer,
	)
}
