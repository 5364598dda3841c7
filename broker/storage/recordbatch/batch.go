package recordbatch

import (
	"encoding/binary"
	"hash/crc32"

	"strandline/internal/cluster"
)

// Sizes and positions of the fixed part of a batch.
const (
	// HeaderBytes is the size of everything before the records.
	HeaderBytes = 61
	// PrefixBytes is the size of a batch's base offset and length fields. A batch's total size is PrefixBytes plus its
	// length field.
	PrefixBytes = 12

	magicV2 = 2

	posLength          = 8
	posLeaderEpoch     = 12
	posMagic           = 16
	posCRC             = 17
	posAttributes      = 21
	posLastOffsetDelta = 23
	posFirstTimestamp  = 27
	posMaxTimestamp    = 35
	posProducerID      = 43
	posProducerEpoch   = 51
	posBaseSequence    = 53
	posRecordCount     = 57
)

// Bits of the attributes.
const (
	attrCodecMask     = 0x07
	attrLogAppendTime = 0x08
	attrTransactional = 0x10
	attrControl       = 0x20
	attrDeleteHorizon = 0x40
)

// NoTimestamp is the timestamp of a record that has none.
const NoTimestamp int64 = -1

// NoSequence is the base sequence of a batch of a producer that is not
// idempotent.
const NoSequence int32 = -1

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Batch holds the bytes of exactly one v2 record batch, without copying them. Obtain it from First or Build; its
// methods may panic on other bytes. Concurrent reads are safe, but the Set methods need exclusive access.
type Batch []byte

func (b Batch) int16At(pos int) int16 { return int16(binary.BigEndian.Uint16(b[pos:])) }
func (b Batch) int32At(pos int) int32 { return int32(binary.BigEndian.Uint32(b[pos:])) }
func (b Batch) int64At(pos int) int64 { return int64(binary.BigEndian.Uint64(b[pos:])) }

// BaseOffset is the offset of the first record that was written into the
// batch, whether or not compaction has removed it since.
func (b Batch) BaseOffset() cluster.Offset { return cluster.Offset(b.int64At(0)) }

// LastOffset is the offset of the last record that was written into the batch.
func (b Batch) LastOffset() cluster.Offset {
	return b.BaseOffset() + cluster.Offset(b.LastOffsetDelta())
}

// NextOffset is one past LastOffset.
func (b Batch) NextOffset() cluster.Offset { return b.LastOffset() + 1 }

// Bytes is the size of the whole batch.
func (b Batch) Bytes() int { return PrefixBytes + int(b.int32At(posLength)) }

// PartitionLeaderEpoch is the epoch of the leader that appended the batch.
func (b Batch) PartitionLeaderEpoch() cluster.LeaderEpoch {
	return cluster.LeaderEpoch(b.int32At(posLeaderEpoch))
}

// Magic is the format version.
func (b Batch) Magic() int8 { return int8(b[posMagic]) }

// CRC is the stored CRC-32C, which covers everything after it.
func (b Batch) CRC() uint32 { return binary.BigEndian.Uint32(b[posCRC:]) }

// ComputeCRC computes the batch's CRC-32C, which equals CRC if the batch is intact.
func (b Batch) ComputeCRC() uint32 { return crc32.Checksum(b[posAttributes:], castagnoli) }

// Attributes are the flag bits, undecoded.
func (b Batch) Attributes() int16 { return b.int16At(posAttributes) }

// LastOffsetDelta is LastOffset minus BaseOffset.
func (b Batch) LastOffsetDelta() int32 { return b.int32At(posLastOffsetDelta) }

// FirstTimestamp is the base of the records' timestamp deltas, in ms; with
// HasDeleteHorizon it is that horizon.
func (b Batch) FirstTimestamp() int64 { return b.int64At(posFirstTimestamp) }

// MaxTimestamp is the highest timestamp of the records in ms; with
// LogAppendTime it is the timestamp of all of them.
func (b Batch) MaxTimestamp() int64 { return b.int64At(posMaxTimestamp) }

// ProducerID returns the producer id, or NoProducerID if the producer is not idempotent.
func (b Batch) ProducerID() cluster.ProducerID { return cluster.ProducerID(b.int64At(posProducerID)) }

// HasProducerID reports whether the producer is idempotent.
func (b Batch) HasProducerID() bool { return b.ProducerID() > cluster.NoProducerID }

// ProducerEpoch fences earlier instances of the producer.
func (b Batch) ProducerEpoch() cluster.ProducerEpoch {
	return cluster.ProducerEpoch(b.int16At(posProducerEpoch))
}

// BaseSequence is the sequence number of the first record, or NoSequence.
func (b Batch) BaseSequence() int32 { return b.int32At(posBaseSequence) }

// LastSequence is the sequence number of the last record, which wraps from the
// highest int32 to 0; NoSequence where the batch has none.
func (b Batch) LastSequence() int32 {
	if b.BaseSequence() == NoSequence {
		return NoSequence
	}
	return IncrementSequence(b.BaseSequence(), b.LastOffsetDelta())
}

// RecordCount is the number of records that the batch still has.
func (b Batch) RecordCount() int32 { return b.int32At(posRecordCount) }

// Compression is the codec of the records.
func (b Batch) Compression() Codec { return Codec(b.Attributes() & attrCodecMask) }

// IsTransactional reports whether the batch belongs to a transaction.
func (b Batch) IsTransactional() bool { return b.Attributes()&attrTransactional != 0 }

// IsControl reports whether the records are markers that clients do not see.
func (b Batch) IsControl() bool { return b.Attributes()&attrControl != 0 }

// LogAppendTime reports whether MaxTimestamp, set by a broker, is the
// timestamp of every record.
func (b Batch) LogAppendTime() bool { return b.Attributes()&attrLogAppendTime != 0 }

// HasDeleteHorizon reports whether FirstTimestamp is the time after which compaction may remove the batch's tombstones
// or markers.
func (b Batch) HasDeleteHorizon() bool { return b.Attributes()&attrDeleteHorizon != 0 }

// Payload returns the bytes after the header: the records, compressed or not.
func (b Batch) Payload() []byte { return b[HeaderBytes:] }

// SetBaseOffset sets the base offset. The checksum does not cover this field and stays valid (B3).
func (b Batch) SetBaseOffset(o cluster.Offset) {
	binary.BigEndian.PutUint64(b, uint64(o))
}

// SetPartitionLeaderEpoch sets the leader epoch. The checksum does not cover this field and stays valid (B3).
func (b Batch) SetPartitionLeaderEpoch(e cluster.LeaderEpoch) {
	binary.BigEndian.PutUint32(b[posLeaderEpoch:], uint32(e))
}

// SetLogAppendTime makes ms the timestamp of every record and computes the
// checksum again.
func (b Batch) SetLogAppendTime(ms int64) {
	b.setTimestamp(b.Attributes()|attrLogAppendTime, ms)
}

// SetCreateTime sets the timestamp type to CreateTime and the maximum timestamp to
// max. It recomputes the checksum if either changed.
func (b Batch) SetCreateTime(max int64) {
	b.setTimestamp(b.Attributes()&^attrLogAppendTime, max)
}

func (b Batch) setTimestamp(attributes int16, max int64) {
	if b.Attributes() == attributes && b.MaxTimestamp() == max {
		return
	}
	binary.BigEndian.PutUint16(b[posAttributes:], uint16(attributes))
	binary.BigEndian.PutUint64(b[posMaxTimestamp:], uint64(max))
	b.setCRC()
}

func (b Batch) setCRC() {
	binary.BigEndian.PutUint32(b[posCRC:], b.ComputeCRC())
}

// IncrementSequence adds to a sequence number, which wraps from the highest
// int32 to 0.
func IncrementSequence(sequence, by int32) int32 {
	return int32((int64(sequence) + int64(by)) & 0x7fffffff)
}

// DecrementSequence undoes IncrementSequence.
func DecrementSequence(sequence, by int32) int32 {
	return int32((int64(sequence) - int64(by)) & 0x7fffffff)
}
