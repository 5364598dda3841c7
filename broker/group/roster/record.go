package roster

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"strandline/broker/group"
	"strandline/internal/cluster"
)

// RecordValue is a decoded record value. nil is a tombstone.
type RecordValue interface{ Encode() []byte }

// Epoch is the record value that holds the group epoch and the hash of the subscribed topics' metadata at its start.
type Epoch struct {
	Epoch int32
	Hash  uint64
}

// Target is the record value that holds the target assignment's epoch and the time it was computed, or zero if it never
// was.
type Target struct {
	Epoch int32
	At    time.Time
}

// TargetMember is the record value with one member's target assignment.
type TargetMember struct{ Partitions Assignment }

// CurrentAssignment is a member's epoch, reconciliation state, and assigned and revoking partitions.
type CurrentAssignment struct {
	Epoch, Previous    int32
	State              MemberState
	Assigned, Revoking PartitionEpochs
}

// RecordValueVersion is the schema version written at the start of every record value.
const RecordValueVersion = 0

// Encode implements RecordValue, using the record schema of consumer groups.
func (e Epoch) Encode() []byte {
	b := kbin.AppendInt16(nil, RecordValueVersion)
	b = kbin.AppendInt32(b, e.Epoch)
	if e.Hash == 0 {
		return AppendTaggedFields(b, nil)
	}
	return AppendTaggedFields(b, kbin.AppendInt64(nil, int64(e.Hash)))
}

// Encode implements RecordValue, using the record schema of consumer groups.
func (t Target) Encode() []byte {
	b := kbin.AppendInt16(nil, RecordValueVersion)
	b = kbin.AppendInt32(b, t.Epoch)
	if t.At.IsZero() {
		return AppendTaggedFields(b, nil)
	}
	return AppendTaggedFields(b, kbin.AppendInt64(nil, t.At.UnixMilli()))
}

// Encode implements RecordValue, using the record schema of consumer groups.
func (t TargetMember) Encode() []byte {
	b := kbin.AppendInt16(nil, RecordValueVersion)
	b = kbin.AppendCompactArrayLen(b, len(t.Partitions))
	for _, topic := range t.Partitions.Topics() {
		b = kbin.AppendUuid(b, topic)
		b = AppendInt32s(b, t.Partitions[topic])
		b = AppendTaggedFields(b, nil)
	}
	return AppendTaggedFields(b, nil)
}

// Encode implements RecordValue, using the record schema of consumer groups.
func (c CurrentAssignment) Encode() []byte {
	b := kbin.AppendInt16(nil, RecordValueVersion)
	b = kbin.AppendInt32(b, c.Epoch)
	b = kbin.AppendInt32(b, c.Previous)
	b = kbin.AppendInt8(b, int8(c.State))
	b = AppendPartitionEpochs(b, c.Assigned)
	b = AppendPartitionEpochs(b, c.Revoking)
	return AppendTaggedFields(b, nil)
}

// Reader is a kbin.Reader that also rejects null in non-nullable fields.
type Reader struct {
	kbin.Reader
	bad bool
}

// Epoch decodes the output of Epoch.Encode, after its version prefix.
func (r *Reader) Epoch() Epoch {
	v := Epoch{Epoch: r.Int32()}
	r.Tags(func(t *Reader) { v.Hash = uint64(t.Int64()) })
	return v
}

// Target decodes the output of Target.Encode, after its version prefix.
func (r *Reader) Target() Target {
	v := Target{Epoch: r.Int32()}
	r.Tags(func(t *Reader) {
		if at := t.Int64(); at != 0 {
			v.At = time.UnixMilli(at)
		}
	})
	return v
}

// TargetMember decodes the output of TargetMember.Encode, after its version prefix.
func (r *Reader) TargetMember() TargetMember {
	v := TargetMember{Partitions: Assignment{}}
	for range r.Array() {
		topic := cluster.TopicID(r.Uuid())
		v.Partitions[topic] = append(v.Partitions[topic], r.Int32s()...)
		r.Tags(nil)
	}
	r.Tags(nil)
	v.Partitions.Normalize()
	return v
}

// CurrentAssignment decodes the output of CurrentAssignment.Encode, after its version prefix.
func (r *Reader) CurrentAssignment() CurrentAssignment {
	v := CurrentAssignment{Epoch: r.Int32(), Previous: r.Int32(), State: MemberState(r.Int8())}
	if v.State < Stable || v.State > UnreleasedPartitions {
		v.State = Unknown
	}
	v.Assigned, v.Revoking = r.PartitionEpochs(v.Epoch), r.PartitionEpochs(v.Epoch)
	r.Tags(nil)
	return v
}

// PartitionEpochs decodes partitions and the epochs at which they were assigned. Records from Apache Kafka before 4.3
// have no such epochs, so their partitions get memberEpoch.
func (r *Reader) PartitionEpochs(memberEpoch int32) PartitionEpochs {
	h := PartitionEpochs{}
	for range r.Array() {
		topic := cluster.TopicID(r.Uuid())
		partitions := r.Int32s()
		var epochs []int32
		r.Tags(func(t *Reader) {
			if n := t.nullableArrayLen(); n >= 0 {
				epochs = t.readInt32s(n)
			}
		})
		for i, p := range partitions {
			epoch := max(memberEpoch, 0)
			if len(epochs) == len(partitions) {
				epoch = epochs[i]
			}
			h.Add(topic, p, epoch)
		}
	}
	return h
}

// Names reads an array of strings and returns them sorted, without duplicates.
func (r *Reader) Names() []string {
	var names []string
	for range r.Array() {
		names = append(names, r.CompactString())
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Int32s reads an array of numbers.
func (r *Reader) Int32s() []int32 { return r.readInt32s(r.Array()) }

func (r *Reader) readInt32s(n int) []int32 {
	if n > len(r.Src)/4 {
		r.bad = true
		return nil
	}
	list := make([]int32, n)
	for i := range list {
		list[i] = r.Int32()
	}
	return list
}

// Array reads an array's length, which may not exceed the number of remaining bytes.
func (r *Reader) Array() int {
	n := r.nullableArrayLen()
	if n < 0 {
		r.bad = true
		return 0
	}
	return n
}

func (r *Reader) nullableArrayLen() int {
	n := int64(r.Uvarint()) - 1
	if n > int64(len(r.Src)) {
		r.bad = true
		return 0
	}
	return int(n)
}

// Tags reads tagged fields. It passes tag 0 to the callback and skips the others.
func (r *Reader) Tags(readTag0 func(*Reader)) {
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		tag := r.Uvarint()
		t := Reader{Reader: kbin.Reader{Src: r.Span(int(r.Uvarint()))}}
		if tag != 0 || readTag0 == nil || !r.Ok() {
			continue
		}
		readTag0(&t)
		r.bad = r.bad || t.bad || !t.Ok()
	}
}

// AppendTaggedFields appends a tagged-field section whose tag 0 holds the given bytes. If they are nil, the section is
// empty.
func AppendTaggedFields(b, tag0Value []byte) []byte {
	if tag0Value == nil {
		return append(b, 0)
	}
	b = append(b, 1, 0)
	b = kbin.AppendUvarint(b, uint32(len(tag0Value)))
	return append(b, tag0Value...)
}

// AppendString appends a compact string of any length. kbin would append nothing for one above 32,767 bytes. No request
// has such a string, but a stored topology may, and its record must stay whole when it is written again.
func AppendString(b []byte, s string) []byte {
	return append(kbin.AppendUvarint(b, uint32(len(s))+1), s...)
}

// AppendNullableString is AppendString for a string that may be null.
func AppendNullableString(b []byte, s *string) []byte {
	if s == nil {
		return append(b, 0)
	}
	return AppendString(b, *s)
}

// AppendStrings appends an array of strings.
func AppendStrings(b []byte, list []string) []byte {
	b = kbin.AppendCompactArrayLen(b, len(list))
	for _, s := range list {
		b = AppendString(b, s)
	}
	return b
}

// AppendInt32s appends an array of numbers.
func AppendInt32s(b []byte, list []int32) []byte {
	b = kbin.AppendCompactArrayLen(b, len(list))
	for _, n := range list {
		b = kbin.AppendInt32(b, n)
	}
	return b
}

// AppendPartitionEpochs appends partitions with their epochs.
func AppendPartitionEpochs(b []byte, h PartitionEpochs) []byte {
	b = kbin.AppendCompactArrayLen(b, len(h))
	for _, topic := range h.Topics() {
		partitions := h.Partitions(topic)
		epochs := make([]int32, len(partitions))
		for i, p := range partitions {
			epochs[i] = h[topic][p]
		}
		b = kbin.AppendUuid(b, topic)
		b = AppendInt32s(b, partitions)
		b = AppendTaggedFields(b, AppendInt32s(nil, epochs))
	}
	return b
}

// NoTimeout is the rebalance timeout of a member that has sent none.
const NoTimeout = -time.Millisecond

// ToMillis converts a duration to the milliseconds that records store.
func ToMillis(d time.Duration) int32 {
	if d < 0 {
		return -1
	}
	return int32(min(d.Milliseconds(), 1<<31-1))
}

// TruncateToMillis truncates a time to the precision that records store.
func TruncateToMillis(t time.Time) time.Time { return time.UnixMilli(t.UnixMilli()) }

// FromMillis is the inverse of ToMillis.
func FromMillis(ms int32) time.Duration { return time.Duration(ms) * time.Millisecond }

// Decode decodes the value of a record of type k; nil is a tombstone. read gets the
// bytes after the version, and returns nil for a type that it does not know. Errors:
// group.ErrUnknownRecord, group.ErrMalformedRecord.
func Decode(k group.RecordType, b []byte, read func(*Reader) RecordValue) (RecordValue, error) {
	if b == nil {
		return nil, nil
	}
	r := Reader{Reader: kbin.Reader{Src: b}}
	if v := r.Int16(); v != RecordValueVersion && r.Ok() {
		return nil, fmt.Errorf("%w: value of type %d and version %d", group.ErrUnknownRecord, k, v)
	}
	v := read(&r)
	switch {
	case v == nil:
		return nil, fmt.Errorf("%w: value of type %d", group.ErrUnknownRecord, k)
	case r.bad || !r.Ok():
		return nil, fmt.Errorf("%w: value of type %d", group.ErrMalformedRecord, k)
	}
	return v, nil
}
