package forward

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"strandline/broker/bucket/bundle"
	"strandline/internal/cluster"
	"strandline/internal/varint"
)

// The message types that brokers exchange to forward writes.
const (
	kindAppend   byte = iota + 1 // a forwarded produce; the reply has its results
	kindPrefetch                 // a span that the broker will soon read; no reply
	kindRecords                  // a leader asks for the records of a forwarded produce, by its number
)

// forwardedProduce is the part of a write that goes to one leader. Its batches are in at most one
// bundle. Bundled batches are sent without their records.
type forwardedProduce struct {
	number uint64 // identifies the request on the forwarding broker
	stream uint64
	Write
}

// appendTo appends the encoded request to b, and calls sized with each batch and its encoded size.
func (p *forwardedProduce) appendTo(b []byte, sized func(*Batch, int)) []byte {
	at := len(b)
	b = varint.Uint(varint.Uint(append(b, kindAppend), p.number), p.stream)
	b = varint.Int(varint.Int(varint.Int(b, int64(p.Version)), int64(p.Acks)), p.Timeout.Milliseconds())
	b = appendNullableString(b, p.TransactionalID)
	spans := map[cluster.BrokerID]bundle.Span{}
	for i := range p.Batches {
		maps.Copy(spans, p.Batches[i].Bundled.Spans)
	}
	b = varint.Uint(b, uint64(len(spans)))
	for _, id := range slices.Sorted(maps.Keys(spans)) {
		b = spans[id].AppendTo(varint.Int(b, int64(id)))
	}
	b = varint.Uint(b, uint64(len(p.Batches)))
	for i := range p.Batches {
		batch := &p.Batches[i]
		b = varint.Int(append(b, batch.TP.Topic[:]...), int64(batch.TP.Partition))
		b = varint.Int(varint.Int(b, int64(batch.Arrival.End)), int64(batch.Arrival.LastEpoch))
		if in := batch.Bundled; in.Spans == nil {
			b = appendBytes(varint.Bool(b, false), batch.Records)
		} else {
			b = varint.Uint(varint.Int(varint.Int(varint.Bool(b, true), int64(in.Position)), int64(in.Length)),
				uint64(in.CRC))
		}
		sized(batch, len(b)-at)
		at = len(b)
	}
	if p.TrustSequences { // a last field, which is absent if it is false
		b = varint.Bool(b, true)
	}
	return b
}

// The smallest encoded sizes of a span, a batch and a result.
const (
	spanBytesMin   = 7
	batchBytesMin  = 21
	resultBytesMin = 5
)

func readForwardedProduce(in *varint.Reader) *forwardedProduce {
	p := &forwardedProduce{
		number: in.Uint(),
		stream: in.Uint(),
		Write: Write{
			Version:         in.Int16(),
			Acks:            in.Int16(),
			Timeout:         time.Duration(in.Int32()) * time.Millisecond,
			TransactionalID: readNullableString(in),
		},
	}
	spans := map[cluster.BrokerID]bundle.Span{}
	for range in.Count(spanBytesMin) {
		id := cluster.BrokerID(in.Int32())
		spans[id] = bundle.ReadSpan(in)
	}
	p.Batches = make([]Batch, in.Count(batchBytesMin))
	for i := range p.Batches {
		b := &p.Batches[i]
		b.TP = cluster.TopicPartition{Topic: in.ID(), Partition: in.Int32()}
		b.Arrival.End, b.Arrival.LastEpoch = cluster.Offset(in.Int()), cluster.LeaderEpoch(in.Int32())
		if !in.Bool() {
			b.Records = readBytes(in)
			continue
		}
		if b.Bundled = (bundle.Location{
			Spans:    spans,
			Position: int(in.Int32()),
			Length:   int(in.Int32()),
			CRC:      in.Uint32(),
		}); b.Bundled.Length < 0 {
			in.Fail("a negative length")
		}
	}
	p.TrustSequences = in.Remaining() > 0 && in.Bool()
	return p
}

func appendResults(b []byte, results []Result) []byte {
	b = varint.Uint(b, uint64(len(results)))
	for _, r := range results {
		b = appendNullableString(varint.Int(b, int64(r.Code)), r.Message)
		b = varint.Int(varint.Int(varint.Int(b, r.BaseOffset), r.LogAppendTime), r.LogStartOffset)
	}
	return b
}

func readResults(in *varint.Reader) []Result {
	results := make([]Result, in.Count(resultBytesMin))
	for i := range results {
		results[i] = Result{
			Code:           in.Int16(),
			Message:        readNullableString(in),
			BaseOffset:     in.Int(),
			LogAppendTime:  in.Int(),
			LogStartOffset: in.Int(),
		}
	}
	if in.Failed() {
		return nil
	}
	return results
}

func appendNullableString(b []byte, s *string) []byte {
	b = varint.Bool(b, s != nil)
	if s != nil {
		b = varint.String(b, *s)
	}
	return b
}

func readNullableString(in *varint.Reader) *string {
	if !in.Bool() {
		return nil
	}
	return new(in.String())
}

func appendBytes(b, value []byte) []byte { return append(varint.Uint(b, uint64(len(value))), value...) }

// readBytes reads a length-prefixed byte string and returns a copy of it.
func readBytes(in *varint.Reader) []byte { return bytes.Clone(in.Bytes(in.Count(1))) }
