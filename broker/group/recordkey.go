package group

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// RecordType is the type of a __consumer_offsets record: the first number in its
// key.
type RecordType int16

// The record types that are understood here. Others are kept as they are. The
// numbers are Apache Kafka's, except that of QueueRecord.
const (
	// LegacyOffsetCommitRecord has the same key as OffsetCommitRecord, under the
	// number that was used before Kafka 0.9.
	LegacyOffsetCommitRecord RecordType = 0
	OffsetCommitRecord       RecordType = 1
	GroupMetadataRecord      RecordType = 2

	ConsumerGroupMetadataRecord            RecordType = 3
	ConsumerPartitionMetadataRecord        RecordType = 4
	ConsumerMemberMetadataRecord           RecordType = 5
	ConsumerTargetAssignmentMetadataRecord RecordType = 6
	ConsumerTargetAssignmentMemberRecord   RecordType = 7
	ConsumerCurrentAssignmentRecord        RecordType = 8
	ConsumerRegularExpressionRecord        RecordType = 16

	ShareMemberMetadataRecord           RecordType = 10
	ShareGroupMetadataRecord            RecordType = 11
	ShareTargetAssignmentMetadataRecord RecordType = 12
	ShareTargetAssignmentMemberRecord   RecordType = 13
	ShareCurrentAssignmentRecord        RecordType = 14

	StreamsGroupMetadataRecord            RecordType = 17
	StreamsMemberMetadataRecord           RecordType = 19
	StreamsTargetAssignmentMetadataRecord RecordType = 20
	StreamsTargetAssignmentMemberRecord   RecordType = 21
	StreamsCurrentAssignmentRecord        RecordType = 22
	StreamsTopologyRecord                 RecordType = 23

	// QueueRecord holds a share partition's delivery state. Apache Kafka keeps that state in a separate topic.
	QueueRecord RecordType = 1000
)

// RecordKey is the key of a record.
type RecordKey struct {
	Type  RecordType
	Group string
	// Topic and Partition are those of a committed offset. In a QueueRecord, Topic
	// has the 16 bytes of the topic's id: see QueueKey.
	Topic     string
	Partition int32
	// Member is the member id in a per-member record, the regex in a ConsumerRegularExpressionRecord, and otherwise "".
	Member string
}

// ErrUnknownRecord means that a record's key type or value version is not supported.
var ErrUnknownRecord = errors.New("not a record that is understood here")

// ErrMalformedRecord: the bytes do not match their type and version.
var ErrMalformedRecord = errors.New("malformed group record")

// keyLayout describes the key fields that follow the group id.
type keyLayout uint8

const (
	keyLayoutGroupOnly keyLayout = iota
	keyLayoutTopicPartition
	member
)

func (t RecordType) keyLayout() (keyLayout, bool) {
	switch t {
	case LegacyOffsetCommitRecord, OffsetCommitRecord, QueueRecord:
		return keyLayoutTopicPartition, true
	case GroupMetadataRecord, ConsumerGroupMetadataRecord, ConsumerPartitionMetadataRecord,
		ConsumerTargetAssignmentMetadataRecord,
		ShareGroupMetadataRecord, ShareTargetAssignmentMetadataRecord,
		StreamsGroupMetadataRecord, StreamsTargetAssignmentMetadataRecord, StreamsTopologyRecord:
		return keyLayoutGroupOnly, true
	case ConsumerMemberMetadataRecord, ConsumerTargetAssignmentMemberRecord, ConsumerCurrentAssignmentRecord,
		ConsumerRegularExpressionRecord,
		ShareMemberMetadataRecord, ShareTargetAssignmentMemberRecord, ShareCurrentAssignmentRecord,
		StreamsMemberMetadataRecord, StreamsTargetAssignmentMemberRecord, StreamsCurrentAssignmentRecord:
		return member, true
	}
	return keyLayoutGroupOnly, false
}

// Append adds the bytes of the key to dst. No string may be longer than 32767 bytes, and
// the type has to be a known RecordType.
func (k RecordKey) Append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint16(dst, uint16(k.Type))
	dst = appendString(dst, k.Group)
	switch f, _ := k.Type.keyLayout(); f {
	case keyLayoutTopicPartition:
		dst = binary.BigEndian.AppendUint32(appendString(dst, k.Topic), uint32(k.Partition))
	case member:
		dst = appendString(dst, k.Member)
	}
	return dst
}

// ParseRecordKey reads a key. Errors: ErrUnknownRecord, ErrMalformedRecord.
func ParseRecordKey(key []byte) (RecordKey, error) {
	k, ok := splitKey(key)
	if ok {
		return RecordKey{
			Type:      k.typ,
			Group:     string(k.group),
			Topic:     string(k.topic),
			Partition: k.partition,
			Member:    string(k.member),
		}, nil
	}
	if len(key) < 2 {
		return RecordKey{}, fmt.Errorf("record key of %d bytes: %w", len(key), ErrMalformedRecord)
	}
	why := ErrMalformedRecord
	if _, known := k.typ.keyLayout(); !known {
		why = ErrUnknownRecord
	}
	return RecordKey{}, fmt.Errorf("record key of type %d: %w", k.typ, why)
}

// IsOffsetKey reports whether a record key belongs to a committed offset.
func IsOffsetKey(key []byte) bool {
	if len(key) < 2 {
		return false
	}
	t := RecordType(binary.BigEndian.Uint16(key))
	return t == OffsetCommitRecord || t == LegacyOffsetCommitRecord
}

// recordKeyParts is a RecordKey whose strings point into the encoded key.
type recordKeyParts struct {
	typ                  RecordType
	group, topic, member []byte
	partition            int32
}

// splitKey parses a record key. For an unknown or malformed key it returns false, with at
// most the type set.
func splitKey(key []byte) (recordKeyParts, bool) {
	r := keyReader{rest: key}
	k := recordKeyParts{typ: RecordType(r.int16())}
	f, known := k.typ.keyLayout()
	if r.bad || !known {
		return k, false
	}
	k.group = r.bytes()
	switch f {
	case keyLayoutTopicPartition:
		k.topic, k.partition = r.bytes(), r.int32()
	case member:
		k.member = r.bytes()
	}
	return k, !r.bad && len(r.rest) == 0
}

func appendString(dst []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint16(dst, uint16(len(s))), s...)
}

// keyReader decodes a record key. It sets bad if the key is too short.
type keyReader struct {
	rest []byte
	bad  bool
}

var zeroBytes [4]byte

// next consumes n bytes. If too few are left, it returns up to 4 zero bytes.
func (r *keyReader) next(n int) []byte {
	if r.bad || n < 0 || n > len(r.rest) {
		r.bad = true
		return zeroBytes[:max(0, min(n, len(zeroBytes)))]
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *keyReader) int16() int16  { return int16(binary.BigEndian.Uint16(r.next(2))) }
func (r *keyReader) int32() int32  { return int32(binary.BigEndian.Uint32(r.next(4))) }
func (r *keyReader) bytes() []byte { return r.next(int(r.int16())) }

func (r *keyReader) string() string { return string(r.bytes()) }
