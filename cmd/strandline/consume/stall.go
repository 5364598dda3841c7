package consume

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
)

// failedRead is a broker's answer that it cannot read an offset. The client library retries such reads without
// reporting them.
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
