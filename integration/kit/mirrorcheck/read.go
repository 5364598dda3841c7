// Package mirrorcheck compares a mirror topic with its source, as clients see both: the raw
// batches for invariant mirror M1, and the records of a read_committed consumer.
// It shares no code with the broker.
package mirrorcheck

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Log is a snapshot of one partition.
type Log struct {
	Start  int64 // log start offset
	Stable int64 // last stable offset
	End    int64 // high watermark

	batches   map[int64]kmsg.RecordBatch // by last offset
	records   map[int64]*kgo.Record      // with markers and aborted records
	committed map[int64]*kgo.Record
}

// Below returns the part of the log below an offset.
func (l *Log) Below(offset int64) *Log {
	cut := *l
	cut.Stable, cut.End = min(l.Stable, offset), min(l.End, offset)
	return &cut
}

// Read reads a partition from its leader. It does not retry a failed fetch.
func Read(ctx context.Context, client *kgo.Client, topic string, partition int32) (*Log, error) {
	described, err := describe(ctx, client, topic)
	if err != nil {
		return nil, err
	}
	r := reader{topic: described, partition: partition}
	for _, p := range described.Partitions {
		if p.Partition == partition && p.Leader >= 0 {
			r.leader = client.Broker(int(p.Leader))
		}
	}
	if r.leader == nil {
		return nil, kerr.LeaderNotAvailable
	}
	log, admin := &Log{}, kadm.NewClient(client)
	lists := []func(context.Context, ...string) (kadm.ListedOffsets, error){
		admin.ListStartOffsets, admin.ListCommittedOffsets, admin.ListEndOffsets,
	}
	for i, offset := range []*int64{&log.Start, &log.Stable, &log.End} {
		listed, err := lists[i](ctx, topic)
		found, ok := listed.Lookup(topic, partition)
		if !ok || found.Err != nil {
			return nil, fmt.Errorf("listing offsets: %w", cmp.Or[error](found.Err, err, kerr.UnknownTopicOrPartition))
		}
		*offset = found.Offset
	}
	if log.batches, log.records, err = r.read(ctx, log.Start, log.End, false); err != nil {
		return nil, err
	}
	_, log.committed, err = r.read(ctx, log.Start, log.Stable, true)
	return log, err
}

func describe(ctx context.Context, client *kgo.Client, topic string) (kmsg.MetadataResponseTopic, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return kmsg.MetadataResponseTopic{}, err
	}
	return resp.Topics[0], kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

type reader struct {
	leader    *kgo.Broker
	topic     kmsg.MetadataResponseTopic
	partition int32
}

func (r reader) read(
	ctx context.Context, offset, end int64, committed bool,
) (map[int64]kmsg.RecordBatch, map[int64]*kgo.Record, error) {
	batches, records := map[int64]kmsg.RecordBatch{}, map[int64]*kgo.Record{}
	opts := kgo.ProcessFetchPartitionOpts{KeepControlRecords: !committed, Offset: offset}
	if committed {
		opts.IsolationLevel = kgo.ReadCommitted()
	}
	// A fetch from the object store returns nothing until its download ends.
	const maxEmptyFetches = 20
	for empty := 0; opts.Offset < end; {
		fetched, err := r.fetch(ctx, opts.Offset, committed)
		if err != nil {
			return nil, nil, fmt.Errorf("fetching offset %d: %w", opts.Offset, err)
		}
		maps.Copy(batches, wholeBatches(fetched.RecordBatches))
		decoded, next := kgo.ProcessFetchPartition(opts, fetched, kgo.DefaultDecompressor(), nil)
		if decoded.Err != nil {
			return nil, nil, fmt.Errorf("%w: decoding offset %d: %w", ErrDifferent, next, decoded.Err)
		}
		for _, record := range decoded.Records {
			records[record.Offset] = record
		}
		if next > opts.Offset {
			opts.Offset, empty = next, 0
		} else if empty++; empty == maxEmptyFetches {
			return nil, nil, fmt.Errorf("fetches of offset %d return nothing, but the end is %d", next, end)
		}
	}
	return batches, records, nil
}

func (r reader) fetch(ctx context.Context, offset int64, committed bool) (*kmsg.FetchResponseTopicPartition, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = r.partition, offset, 4<<20
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes, req.MaxWaitMillis = 1, 500
	req.Topics = []kmsg.FetchRequestTopic{{
		Topic:      *r.topic.Topic,
		TopicID:    r.topic.TopicID,
		Partitions: []kmsg.FetchRequestTopicPartition{p},
	}}
	if committed {
		req.IsolationLevel = 1
	}
	resp, err := req.RequestWith(ctx, r.leader)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}
	fetched := &resp.Topics[0].Partitions[0]
	return fetched, kerr.ErrorForCode(fetched.ErrorCode)
}

// wholeBatches leaves out the partial batch with which a response may end.
func wholeBatches(raw []byte) map[int64]kmsg.RecordBatch {
	const prefix = 12 // base offset and length
	batches := map[int64]kmsg.RecordBatch{}
	for len(raw) >= prefix {
		size := prefix + int(binary.BigEndian.Uint32(raw[8:]))
		var b kmsg.RecordBatch
		if size > len(raw) || b.ReadFrom(raw[:size]) != nil {
			break
		}
		batches[b.FirstOffset+int64(b.LastOffsetDelta)], raw = b, raw[size:]
	}
	return batches
}
