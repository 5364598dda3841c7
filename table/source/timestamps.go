package source

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
)

// decodeRecords is kgo.ProcessFetchPartition with exact timestamps. The library converts them to nanoseconds, which
// overflow after the year 2262. A producer that sends microseconds or nanoseconds would scatter its rows over
// centuries.
func decodeRecords(
	opts kgo.ProcessFetchPartitionOpts, u *kmsg.FetchResponseTopicPartition, unpacker *limitedDecompressor,
) (kgo.FetchPartition, int64) {
	read, next := kgo.ProcessFetchPartition(opts, u, unpacker, nil)
	records := read.Records
	for in := u.RecordBatches; len(records) > 0; {
		batch, rest, err := recordbatch.First(in)
		if err != nil {
			break
		}
		payload := batch.Payload()
		if len(payload) > 0 && batch.Compression() != recordbatch.None {
			payload = unpacker.outputs[&payload[0]]
		}
		records, in = restoreTimestamps(records, batch, payload), rest
	}
	// Only Kafka's old message format leaves records here. The library has multiplied by 10^6 = 2^6 * 15625, so the
	// inverse of 15625 modulo 2^64 restores 58 bits.
	for _, r := range records {
		const inverse = 0x790fb65668c26139
		r.Timestamp = time.UnixMilli(r.Timestamp.UnixNano() * inverse >> 6)
	}
	return read, next
}

// restoreTimestamps sets the timestamps of the leading records that are in batch, and returns the other records.
func restoreTimestamps(records []*kgo.Record, batch recordbatch.Batch, payload []byte) []*kgo.Record {
	for len(records) > 0 {
		length, n := binary.Varint(payload)
		if length < 1 || length > int64(len(payload)-n) {
			break
		}
		fields := payload[n+1:] // after the attributes
		payload = payload[n+int(length):]
		timeDelta, n := binary.Varint(fields)
		offsetDelta, _ := binary.Varint(fields[max(n, 0):])
		if r := records[0]; r.Offset == int64(batch.BaseOffset())+offsetDelta {
			r.Timestamp, records = time.UnixMilli(batch.FirstTimestamp()+timeDelta), records[1:]
			if batch.LogAppendTime() {
				r.Timestamp = time.UnixMilli(batch.MaxTimestamp())
			}
		}
	}
	return records
}
