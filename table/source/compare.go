package source

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/table/rules"
)

// Checksum is a checksum of a record's timestamp, key and value. It is never 0. Tables store it, so it
// must not change.
func Checksum(r *kgo.Record) uint32 {
	millis := time.Unix(0, r.Timestamp.UnixMilli()*1e6).UnixMilli() // stored checksums include this overflow
	return max(1, crc32.Update(crc32.Update(uint32(millis), crc32.IEEETable, r.Key), crc32.IEEETable, r.Value))
}

// checksumAt returns the checksum of the record at offset, even if it is a control or aborted record. It returns 0 if
// the response has no record there.
func checksumAt(u *kmsg.FetchResponseTopicPartition, offset int64) uint32 {
	read, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset, KeepControlRecords: true}, u,
		new(limitedDecompressor), nil)
	if len(read.Records) == 0 || read.Records[0].Offset != offset {
		return 0
	}
	return Checksum(read.Records[0])
}

// batchAt fetches the one batch that holds or follows an offset. It returns nil outside the log.
func (r *Reader) batchAt(
	ctx context.Context, partition int32, offset int64,
) (*kmsg.FetchResponseTopicPartition, error) {
	ctx, cancel := r.topic.withTimeout(ctx)
	defer cancel()
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition = partition
	p.FetchOffset = offset
	p.PartitionMaxBytes = 1
	p.CurrentLeaderEpoch = r.metadata.epochs[partition]
	req := r.newFetchRequest([]kmsg.FetchRequestTopicPartition{p})
	// Wait long, since the batch may be in tiered storage, unless a partition is already failing: an outage must not
	// delay the other partitions repeatedly.
	req.MaxWaitMillis = 20
	if r.PartitionError() == nil {
		req.MaxWaitMillis = int32(min(r.topic.Conn.Flags.Timeout/2, 5*time.Second).Milliseconds())
	}
	resp, err := req.RequestWith(ctx, r.topic.Conn.Broker(int(r.metadata.leaders[partition])))
	if err != nil {
		return nil, err
	}
	return batchIn(resp, offset)
}

// batchIn returns the result of batchAt. If the tier is slow, a leader omits the partition or leaves it empty.
func batchIn(resp *kmsg.FetchResponse, offset int64) (*kmsg.FetchResponseTopicPartition, error) {
	u := &kmsg.FetchResponseTopicPartition{ErrorCode: resp.ErrorCode}
	if len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1 {
		u = &resp.Topics[0].Partitions[0]
	}
	switch err := kerr.ErrorForCode(u.ErrorCode); {
	case errors.Is(err, kerr.OffsetOutOfRange):
		return nil, nil
	case err == nil && len(u.RecordBatches) == 0:
		return nil, fmt.Errorf(
			"the leader does not send offset %d, which the writer compares with the table; `strandline tier status` shows whether it can read the tier",
			offset,
		)
	default:
		return u, err
	}
}

// recordSum is the checksum of the record at an offset. The zero value stands for no record.
type recordSum struct {
	offset int64
	sum    uint32
}

// checksumInLog returns the checksum of the log's record at an offset. It is 0 if retention or compaction has removed
// that record.
func (r *Reader) checksumInLog(ctx context.Context, partition int32, offset int64) (uint32, error) {
	u, err := r.batchAt(ctx, partition, offset)
	if err != nil || u == nil {
		return 0, err
	}
	return checksumAt(u, offset), nil
}

// compareLastRecord reports whether the log still has the last record that was read. It returns rules.Gaps if the log
// has another one in its place.
func (r *Reader) compareLastRecord(ctx context.Context, partition int32) (proven bool, _ error) {
	offset, stored := r.position.Offsets[partition], r.position.Sums[partition]
	sum, err := r.checksumInLog(ctx, partition, offset-1)
	switch last := r.parts[partition].lastRecord; {
	case err != nil:
		return false, err
	case stored == 0 && sum == 0 && last.sum != 0: // the position was reached through a compacted range
		sum, err = r.checksumInLog(ctx, partition, last.offset)
		return sum == last.sum, err
	case stored == 0: // earlier releases stored no checksums
		r.position.Sums[partition] = sum
		return false, nil
	case sum != 0 && sum != stored:
		return false, rules.Gaps{{Cause: rules.Truncated, Partition: partition, Offset: offset, Resume: offset - 1}}
	}
	return sum == stored, nil
}

// FirstRecord returns the first committed record of a partition in [from, to), or nil.
func (r *Reader) FirstRecord(ctx context.Context, partition int32, from, to int64) (_ *kgo.Record, err error) {
	if r.metadata, err = r.topic.fetchMetadata(ctx); err != nil || int(partition) >= len(r.metadata.leaders) {
		return nil, err
	}
	for from < to {
		u, err := r.batchAt(ctx, partition, from)
		if err != nil || u == nil {
			return nil, err
		}
		read, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{
			Offset:         from,
			Partition:      partition,
			IsolationLevel: kgo.ReadCommitted(),
		}, u, new(limitedDecompressor), nil)
		if read.Err != nil {
			return nil, read.Err
		}
		if len(read.Records) > 0 && read.Records[0].Offset < to {
			return read.Records[0], nil
		}
		from = max(next, from+1)
	}
	return nil, nil
}

// FirstNewerRecord returns a committed record before a position that is newer than all that the table has read there,
// or nil. Such a record was written after a cut (see rules.Newest).
func (t Topic) FirstNewerRecord(ctx context.Context, p rules.Position, partition int32) (*kgo.Record, error) {
	newest, known := p.Newest[partition]
	if !known || newest.Ms == math.MaxInt64 {
		return nil, nil
	}
	l, err := t.fetchMetadata(ctx)
	if err != nil || int(partition) >= len(l.leaders) {
		return nil, err
	}
	offsets, err := t.offsets(ctx, l, newest.Ms+1, partition)
	if err != nil || offsets[partition] < 0 {
		return nil, err
	}
	// The broker's answer is only a hint: it may be a marker's offset, or one that the table has never read.
	reader := t.NewReader(p)
	defer reader.Close()
	record, err := reader.FirstRecord(ctx, partition, max(offsets[partition], newest.From), p.Offsets[partition])
	if record == nil || record.Timestamp.UnixMilli() <= newest.Ms {
		return nil, err
	}
	return record, nil
}
