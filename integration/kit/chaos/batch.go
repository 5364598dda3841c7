package chaos

import (
	"encoding/binary"
	"fmt"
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

// transactionalFlag is a bit of a batch's attributes.
const transactionalFlag = 0x10

// origin says which producer and transaction a batch belongs to.
type origin struct {
	id       int64 // Kafka's producer id, or -1
	epoch    int16
	sequence int32
	txn      int32 // or 0
}

// batch is an encoded batch and the records in it.
type batch struct {
	bytes   []byte
	records []history.Record
}

// newBatch encodes records. The id travels in a header, since a tombstone has no value.
func newBatch(from origin, first history.ID, records []kmsg.Record) batch {
	now := time.Now().UnixMilli()
	head := kmsg.RecordBatch{
		Magic:                2,
		PartitionLeaderEpoch: -1,
		FirstTimestamp:       now,
		MaxTimestamp:         now,
		NumRecords:           int32(len(records)),
		LastOffsetDelta:      int32(len(records) - 1),
		ProducerID:           from.id,
		ProducerEpoch:        from.epoch,
		FirstSequence:        from.sequence,
	}
	if from.txn != 0 {
		head.Attributes = transactionalFlag
	}
	if from.id < 0 {
		head.ProducerEpoch, head.FirstSequence = -1, -1
	}
	var b batch
	for i, r := range records {
		id := binary.BigEndian.AppendUint32([]byte{byte(first.Producer)}, uint32(first.Number)+uint32(i))
		id = binary.BigEndian.AppendUint32(id, uint32(from.txn))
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
	if len(id) == 9 {
		c.Txn = int32(binary.BigEndian.Uint32(id[5:]))
		c.ID = history.ID{Producer: int32(id[0]), Number: int32(binary.BigEndian.Uint32(id[1:]))}
	}
	return c
}

// decode returns the records of a fetch from an offset on, and the offset to read next.
// Markers count as records unless the level is readCommitted. It uses a client
// library, so it shares no mistake with the broker.
func decode(
	level isolation, fetched *kmsg.FetchResponseTopicPartition, from int64,
) (records []history.Record, next int64, err error) {
	opts := kgo.ProcessFetchPartitionOpts{Offset: from, KeepControlRecords: true}
	if level == readCommitted {
		opts.IsolationLevel, opts.KeepControlRecords = kgo.ReadCommitted(), false
	}
	p, next := kgo.ProcessFetchPartition(opts, fetched, kgo.DefaultDecompressor(), nil)
	for _, r := range p.Records {
		records = append(records, history.Record{
			Offset:     r.Offset,
			Epoch:      r.LeaderEpoch,
			ProducerID: r.ProducerID,
			Content:    fetchedContent(r),
		})
	}
	return records, next, p.Err
}

// addChecksums notes a checksum of all bytes of each whole batch, by its base offset.
func addChecksums(sums map[int64]uint32, batches []byte) {
	for len(batches) >= lengthEnd {
		size := lengthEnd + int(binary.BigEndian.Uint32(batches[lengthEnd-4:]))
		if size > len(batches) {
			return
		}
		sums[int64(binary.BigEndian.Uint64(batches))], batches = crc32.ChecksumIEEE(batches[:size]), batches[size:]
	}
}

// Decode returns the records and markers of stored batches, from an offset on.
func Decode(batches []byte, from int64) ([]history.Record, error) {
	records, _, err := decode(readUncommitted, &kmsg.FetchResponseTopicPartition{RecordBatches: batches}, from)
	return records, err
}

func fetchedContent(r *kgo.Record) history.Content {
	if len(r.Headers) > 1 { // the key is left out, since it would mark the topic as compacted
		c := contentOf(nil, nil, r.Value)
		c.DeadLetter = deadLetterIn(r.Headers)
		return c
	}
	if len(r.Headers) > 0 {
		return contentOf(r.Headers[0].Value, r.Key, r.Value)
	}
	c := contentOf(nil, r.Key, r.Value)
	var marker kmsg.ControlRecordKey
	var offset kmsg.OffsetCommitValue
	switch {
	case r.Attrs.IsControl() && marker.ReadFrom(r.Key) == nil:
		c.Key, c.Marker = "", fmt.Sprintf("%v of producer %d/%d", marker.Type, r.ProducerID, r.ProducerEpoch)
	case r.Attrs.IsTransactional() && offset.ReadFrom(r.Value) == nil:
		c.Txn = int32(offset.Offset)
	}
	return c
}
