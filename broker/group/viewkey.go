package group

import (
	"bytes"
	"encoding/binary"
	"errors"
)

// ViewKind is the first byte of a key in the coordinator's view. It tells the kind of record.
type ViewKind byte

// The kinds of view keys.
//
//	'o' group topic partition     a committed offset
//	'g' group                     a classic group
//	'c' group type [member]       a record of a KIP-848 group
//	's' group type [member]       a record of a share group
//	'q' group topic partition     a queue of a share group; the topic is its id
//	't' group type [member]       a record of a Streams group
//	'x' record key                anything else, as it is
//
// In strings, a zero byte is escaped as 00 ff and the terminator is 00 01. Keys therefore sort field by field, and no
// group's key is a prefix of another group's. The partition is 4 big-endian bytes, and the type is one byte.
const (
	OffsetKind   ViewKind = 'o'
	ClassicKind  ViewKind = 'g'
	ConsumerKind ViewKind = 'c'
	ShareKind    ViewKind = 's'
	QueueKind    ViewKind = 'q'
	StreamsKind  ViewKind = 't'
	OtherKind    ViewKind = 'x'
)

// ErrNoKey: a record without a key cannot be in a compacted topic.
var ErrNoKey = errors.New("a group record without a key")

// AppendViewKey appends the view key for a record key to dst. Two record keys share a view key only if they are
// equivalent, and view keys sort by their fields. Unknown keys are copied unchanged. The only error is ErrNoKey, which
// leaves dst unchanged.
func AppendViewKey(dst, recordKey []byte) ([]byte, error) {
	if len(recordKey) == 0 {
		return dst, ErrNoKey
	}
	k, ok := splitKey(recordKey)
	if !ok {
		return append(append(dst, byte(OtherKind)), recordKey...), nil
	}
	return appendViewKey(dst, k.typ, k.group, k.topic, k.partition, k.member), nil
}

// ViewKey returns the key under which the coordinator's view stores the record.
func (k RecordKey) ViewKey() []byte {
	room := len(k.Group) + len(k.Topic) + len(k.Member) + 16
	return appendViewKey(make([]byte, 0, room), k.Type, k.Group, k.Topic, k.Partition, k.Member)
}

// ViewKeyGroup returns a view key's group and the length of its ViewPrefix. For a
// key without a group it returns "" and the key's length.
func ViewKeyGroup(viewKey []byte) (id string, prefixBytes int) {
	prefixBytes = ViewPrefixBytes(viewKey)
	if prefixBytes < 3 || ViewKind(viewKey[0]) == OtherKind ||
		!bytes.Equal(viewKey[prefixBytes-2:prefixBytes], []byte{0, 1}) {
		return "", prefixBytes
	}
	name := viewKey[1 : prefixBytes-2]
	if bytes.IndexByte(name, 0) < 0 {
		return string(name), prefixBytes
	}
	return string(bytes.ReplaceAll(name, []byte{0, 0xff}, []byte{0})), prefixBytes
}

// ViewPrefixBytes returns the length of a view key's group prefix, as ViewKeyGroup does.
func ViewPrefixBytes(viewKey []byte) int {
	if len(viewKey) == 0 || ViewKind(viewKey[0]) == OtherKind {
		return len(viewKey)
	}
	for at := 1; ; at += 2 {
		end := bytes.IndexByte(viewKey[at:], 0)
		if at += end; end < 0 || at+1 >= len(viewKey) {
			return len(viewKey)
		}
		if viewKey[at+1] == 1 {
			return at + 2
		}
	}
}

type stringOrBytes interface{ string | []byte }

func appendViewKey[T stringOrBytes](dst []byte, typ RecordType, group, topic T, partition int32, memberID T) []byte {
	switch f, _ := typ.keyLayout(); {
	case f == keyLayoutTopicPartition:
		dst = appendEscaped(appendPrefix(dst, typ.viewKind(), group), topic)
		return binary.BigEndian.AppendUint32(dst, uint32(partition))
	case typ == GroupMetadataRecord:
		return appendPrefix(dst, typ.viewKind(), group)
	case f == member:
		return appendEscaped(append(appendPrefix(dst, typ.viewKind(), group), byte(typ)), memberID)
	default:
		return append(appendPrefix(dst, typ.viewKind(), group), byte(typ))
	}
}

// viewKind returns the ViewKind under which records of a known type are stored.
func (t RecordType) viewKind() ViewKind {
	switch {
	case t <= OffsetCommitRecord:
		return OffsetKind
	case t == GroupMetadataRecord:
		return ClassicKind
	case t == QueueRecord:
		return QueueKind
	case t >= ShareMemberMetadataRecord && t <= ShareCurrentAssignmentRecord:
		return ShareKind
	case t >= StreamsGroupMetadataRecord:
		return StreamsKind
	}
	return ConsumerKind
}

// ViewPrefix is the view key prefix of one kind of record in a group.
func ViewPrefix(kind ViewKind, group string) []byte {
	return appendPrefix(make([]byte, 0, len(group)+3), kind, group)
}

// ViewTopicPrefix is the view key prefix of a group's offsets or queues in one topic.
func ViewTopicPrefix(kind ViewKind, group, topic string) []byte {
	return appendEscaped(ViewPrefix(kind, group), topic)
}

func appendPrefix[T stringOrBytes](dst []byte, kind ViewKind, group T) []byte {
	return appendEscaped(append(dst, byte(kind)), group)
}

func appendEscaped[T stringOrBytes](dst []byte, s T) []byte {
	for i := range len(s) {
		dst = append(dst, s[i])
		if s[i] == 0 {
			dst = append(dst, 0xff)
		}
	}
	return append(dst, 0, 1)
}
