package chaos

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit/history"
)

// Positions in a record batch.
const (
	lengthEnd = 12
	crcStart  = 17
	crcEnd    = 21
)

// batch is an encoded batch and the records in it.
type batch struct {
	bytes   []byte
	records []history.Record
}

// newBatch encodes records. The id travels in a header, since a tombstone has no value.
func newBatch(producerID int64, first history.ID, records []kmsg.Record) batch {
	now := time.Now().UnixMilli()
	head := kmsg.RecordBatch{
		Magic: 2, PartitionLeaderEpoch: -1, FirstTimestamp: now, MaxTimestamp: now,
		NumRecords: int32(len(records)), LastOffsetDelta: int32(len(records) - 1),
		ProducerID: producerID, FirstSequence: first.Number,
	}
	if producerID < 0 {
		head.ProducerEpoch, head.FirstSequence = -1, -1
	}
	var b batch
	for i, r := range records {
		id := binary.BigEndian.AppendUint32([]byte{byte(first.Producer)}, uint32(first.Number)+uint32(i))
		r.OffsetDelta, r.Headers = int32(i), []kmsg.Header{{Key: "id", Value: id}}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		head.Records = r.AppendTo(head.Records)
		b.records = append(b.records, history.Record{Content: contentOf(id, r.Key, r.Value)})
	}
	head.Length = int32(len(head.AppendTo(nil)) - lengthEnd)
	b.bytes = head.AppendTo(nil)
	binary.BigEndian.PutUint32(b.bytes[crcStart:], crc32.Checksum(b.bytes[crcEnd:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

// at returns the records as they lie from an offset on.
func (b batch) at(offset int64) (records []history.Record) {
	for i, r := range b.records {
		r.Offset = offset + int64(i)
		records = append(records, r)
	}
	return records
}

func contentOf(id, key, value []byte) history.Content {
	c := history.Content{Key: string(key), Tombstone: value == nil, Sum: crc32.ChecksumIEEE(value)}
	if len(id) == 5 {
		c.ID = history.ID{Producer: int32(id[0]), Number: int32(binary.BigEndian.Uint32(id[1:]))}
	}
	return c
}

// decode returns the records of batches from an offset on, and the offset to read
// next. It uses a client library, so it shares no mistake with the broker.
func decode(batches []byte, from int64) (records []history.Record, next int64, err error) {
	p, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: from},
		&kmsg.FetchResponseTopicPartition{RecordBatches: batches}, kgo.DefaultDecompressor(), nil)
	for _, r := range p.Records {
		var id []byte
		if len(r.Headers) > 0 {
			id = r.Headers[0].Value
		}
		records = append(records, history.Record{Offset: r.Offset, Epoch: r.LeaderEpoch, Content: contentOf(id, r.Key, r.Value)})
	}
	return records, next, p.Err
}
