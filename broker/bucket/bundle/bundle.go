package bundle

import (
	"context"
	"encoding/binary"
	"hash/crc32"

	"strandline/internal/cluster"
	"strandline/internal/varint"
)

// ID identifies a bundle, an object in the store that holds produced batches. No ID is used twice (forward B3).
type ID struct {
	Minute      int64 // when the bundle was uploaded, in minutes since 1970
	Broker      cluster.BrokerID
	Incarnation uint64 // random for each run of the broker
	Number      uint64
}

// Span is the range of a bundle that one broker downloads. It covers all batches of the
// partitions that the broker hosts.
type Span struct {
	Bundle           ID
	Position, Length int
}

// Ref tells one broker where in a bundle object the batches of one append are. They lie within Span.
type Ref struct {
	Span             Span
	Position, Length int    // the byte range of the batches, from the start of the bundle
	CRC              uint32 // see Checksum
}

// Part is the input for a bundle: the batches of one append.
type Part struct {
	Records  []byte
	Replicas []cluster.BrokerID // the brokers that will download the records
}

// StoredBundle is a bundle that the store holds.
type StoredBundle struct {
	ID ID
	// Bytes is the whole object. It must not be changed.
	Bytes []byte
	// Positions has the position of each part in Bytes.
	Positions []int
	// Spans holds the byte range to download for each broker that is listed in any Part.Replicas.
	Spans map[cluster.BrokerID]Span
}

// Store writes and reads bundles. Its methods may be called from several goroutines.
type Store interface {
	// Writable reports whether uploads work. After a failed Put it is false until a health probe succeeds.
	Writable() bool
	// Put uploads the parts as one bundle, without retaining the caller's slices. It returns within
	// bucket.write.timeout.ms. This broker can then read its own Span without a download.
	Put(ctx context.Context, parts []Part) (*StoredBundle, error)
	// Readable reports whether downloads work. After a failed download it is false until a health probe succeeds.
	Readable() bool
	// Prefetch starts to download a span, unless it is in memory or on its way. It does not block.
	Prefetch(s Span)
	// Read verifies the CRC of the referenced bytes and appends them to dst. Reads of the same span share one download.
	// Read returns within bucket.write.timeout.ms, and fails at once if the span is not in memory while Readable is
	// false.
	Read(ctx context.Context, dst []byte, r Ref) ([]byte, error)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Checksum returns the CRC-32C of all bytes of the batches, including the leading header fields that Kafka's batch CRC
// omits.
func Checksum(records []byte) uint32 { return crc32.Checksum(records, castagnoli) }

// lengthMax bounds the positions and lengths that a reader accepts.
const lengthMax = 1 << 30

// AppendTo encodes the span for another broker.
func (s Span) AppendTo(b []byte) []byte {
	b = varint.Int(varint.Int(b, s.Bundle.Minute), int64(s.Bundle.Broker))
	b = varint.Uint(varint.Uint(b, s.Bundle.Incarnation), s.Bundle.Number)
	return varint.Uint(varint.Uint(b, uint64(s.Position)), uint64(s.Length))
}

// ReadSpan decodes what Span.AppendTo wrote.
func ReadSpan(in *varint.Reader) Span {
	id := ID{Minute: in.Int(), Broker: cluster.BrokerID(in.Int32()), Incarnation: in.Uint(), Number: in.Uint()}
	return Span{Bundle: id, Position: readLength(in), Length: readLength(in)}
}

// AppendTo encodes the reference for another broker.
func (r Ref) AppendTo(b []byte) []byte {
	b = varint.Uint(varint.Uint(r.Span.AppendTo(b), uint64(r.Position)), uint64(r.Length))
	return binary.BigEndian.AppendUint32(b, r.CRC)
}

// ReadRef decodes what Ref.AppendTo wrote.
func ReadRef(in *varint.Reader) Ref {
	r := Ref{Span: ReadSpan(in), Position: readLength(in), Length: readLength(in)}
	if crc := in.Bytes(4); len(crc) == 4 {
		r.CRC = binary.BigEndian.Uint32(crc)
	}
	if r.Position < r.Span.Position || r.Position+r.Length > r.Span.Position+r.Span.Length {
		in.Fail("a reference outside its span")
	}
	return r
}

func readLength(in *varint.Reader) int {
	n := in.Uint()
	if n > lengthMax {
		in.Fail("a range beyond any bundle")
		return 0
	}
	return int(n)
}
