package streams

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"strandline/broker/group"
	"strandline/broker/group/roster"
)

var recordTypes = roster.RecordTypes{
	Group:        group.StreamsGroupMetadataRecord,
	Member:       group.StreamsMemberMetadataRecord,
	Current:      group.StreamsCurrentAssignmentRecord,
	Target:       group.StreamsTargetAssignmentMetadataRecord,
	TargetMember: group.StreamsTargetAssignmentMemberRecord,
}

// topologyNotValidated is stored as the validated topology epoch while topics are missing or wrongly partitioned.
const topologyNotValidated = -1

// groupValue is the group's record: its epoch, and the topology epoch that was validated against the topics.
type groupValue struct {
	epoch     roster.Epoch
	validated int32
}

// memberValue is a member's metadata, as sent in its heartbeats.
type memberValue struct {
	instance, rack   *string
	client           group.Client
	rebalanceTimeout time.Duration
	topologyEpoch    int32
	process          string
	endpoint         *Endpoint
	tags             []KeyValue
}

// encodedValue is a roster record value that is already encoded in the Streams group schema.
type encodedValue []byte

// Encode implements roster.RecordValue.
func (v encodedValue) Encode() []byte { return v }

func versionPrefix() []byte { return kbin.AppendInt16(nil, roster.RecordValueVersion) }

// appendStructs appends an array of structs without tagged fields.
func appendStructs[T any](b []byte, list []T, fields func([]byte, T) []byte) []byte {
	b = kbin.AppendCompactArrayLen(b, len(list))
	for _, item := range list {
		b = roster.AppendTaggedFields(fields(b, item), nil)
	}
	return b
}

func readStructs[T any](r *roster.Reader, fields func(*roster.Reader) T) (list []T) {
	for n := r.Array(); n > 0 && r.Ok(); n-- {
		list = append(list, fields(r))
		r.Tags(nil)
	}
	return list
}

func readValues[T any](r *roster.Reader, value func() T) (list []T) {
	for n := r.Array(); n > 0 && r.Ok(); n-- {
		list = append(list, value())
	}
	return list
}

func appendPair(b []byte, p KeyValue) []byte {
	return roster.AppendString(roster.AppendString(b, p.Key), p.Value)
}

func readPair(r *roster.Reader) KeyValue { return KeyValue{r.CompactString(), r.CompactString()} }

// Encode implements roster.RecordValue.
func (v groupValue) Encode() []byte {
	b := kbin.AppendInt64(kbin.AppendInt32(versionPrefix(), v.epoch.Epoch), int64(v.epoch.Hash))
	return roster.AppendTaggedFields(b, kbin.AppendInt32(nil, v.validated))
}

func readGroup(r *roster.Reader) groupValue {
	v := groupValue{roster.Epoch{Epoch: r.Int32(), Hash: uint64(r.Int64())}, topologyNotValidated}
	r.Tags(func(t *roster.Reader) { v.validated = t.Int32() })
	return v
}

// Encode implements roster.RecordValue.
func (v memberValue) Encode() []byte {
	b := roster.AppendNullableString(roster.AppendNullableString(versionPrefix(), v.instance), v.rack)
	b = roster.AppendString(roster.AppendString(b, v.client.ID), v.client.Host)
	b = kbin.AppendInt32(kbin.AppendInt32(b, roster.ToMillis(v.rebalanceTimeout)), v.topologyEpoch)
	b = roster.AppendString(b, v.process)
	if v.endpoint == nil {
		b = kbin.AppendInt8(b, -1)
	} else {
		b = roster.AppendString(kbin.AppendInt8(b, 1), v.endpoint.Host)
		b = roster.AppendTaggedFields(kbin.AppendUint16(b, v.endpoint.Port), nil)
	}
	return roster.AppendTaggedFields(appendStructs(b, v.tags, appendPair), nil)
}

func readMember(r *roster.Reader) memberValue {
	v := memberValue{
		instance:         r.CompactNullableString(),
		rack:             r.CompactNullableString(),
		client:           group.Client{ID: r.CompactString(), Host: r.CompactString()},
		rebalanceTimeout: roster.FromMillis(r.Int32()),
		topologyEpoch:    r.Int32(),
		process:          r.CompactString(),
	}
	if r.Int8() >= 0 {
		v.endpoint = &Endpoint{r.CompactString(), r.Uint16()}
		r.Tags(nil)
	}
	v.tags = readStructs(r, readPair)
	r.Tags(nil)
	return v
}

// Encode returns the value of the topology's record.
func (t Topology) Encode() []byte {
	topic := func(b []byte, t InternalTopic) []byte {
		b = kbin.AppendInt16(kbin.AppendInt32(roster.AppendString(b, t.Name), t.Partitions), t.Replication)
		return appendStructs(b, t.Configs, appendPair)
	}
	copartition := func(b []byte, c Copartition) []byte {
		// the second list is for source topic patterns, and stays empty
		for _, indexes := range [][]int16{c.Sources, nil, c.Repartitions} {
			b = kbin.AppendCompactArrayLen(b, len(indexes))
			for _, i := range indexes {
				b = kbin.AppendInt16(b, i)
			}
		}
		return b
	}
	return roster.AppendTaggedFields(appendStructs(kbin.AppendInt32(versionPrefix(), t.Epoch), t.Subtopologies,
		func(b []byte, s Subtopology) []byte {
			b = roster.AppendStrings(roster.AppendStrings(roster.AppendString(b, s.ID), s.Sources), nil)
			b = roster.AppendStrings(appendStructs(b, s.Changelogs, topic), s.Sinks)
			return appendStructs(appendStructs(b, s.Repartitions, topic), s.Copartitions, copartition)
		}), nil)
}

func readTopology(r *roster.Reader) Topology {
	topic := func(r *roster.Reader) InternalTopic {
		return InternalTopic{r.CompactString(), r.Int32(), r.Int16(), readStructs(r, readPair)}
	}
	copartition := func(r *roster.Reader) Copartition {
		sources, _ := readValues(r, r.Int16), readValues(r, r.Int16)
		return Copartition{sources, readValues(r, r.Int16)}
	}
	t := Topology{r.Int32(), readStructs(r, func(r *roster.Reader) Subtopology {
		id := r.CompactString()
		sources := readValues(r, r.CompactString)
		_ = r.Names()
		return Subtopology{
			ID:           id,
			Sources:      sources,
			Changelogs:   readStructs(r, topic),
			Sinks:        readValues(r, r.CompactString),
			Repartitions: readStructs(r, topic),
			Copartitions: readStructs(r, copartition),
		}
	})}
	r.Tags(nil)
	return t
}

// appendTasks encodes a's active and standby tasks, followed by an empty list of warm-up tasks. If h is not nil, the
// active tasks' assignment epochs are taken from it.
func (s *subtopologyIDs) appendTasks(b []byte, a roster.Assignment, h roster.PartitionEpochs) []byte {
	for _, of := range []taskRole{active, standby} {
		topics := slices.DeleteFunc(a.Topics(), func(id taskTopicID) bool { return roleOf(id) != of })
		b = kbin.AppendCompactArrayLen(b, len(topics))
		for _, id := range topics {
			var epochs []byte
			if h != nil && of == active {
				epochs = kbin.AppendCompactArrayLen(nil, len(a[id]))
				for _, p := range a[id] {
					epochs = kbin.AppendInt32(epochs, h[id][p])
				}
			}
			b = roster.AppendTaggedFields(roster.AppendInt32s(roster.AppendString(b, s.subtopology(id)), a[id]), epochs)
		}
	}
	return kbin.AppendCompactArrayLen(b, 0)
}

// readTasks is the inverse of appendTasks. A task without an epoch gets 0.
func (s *subtopologyIDs) readTasks(r *roster.Reader) roster.PartitionEpochs {
	h := roster.PartitionEpochs{}
	for _, of := range []taskRole{active, standby, standby} {
		for range r.Array() {
			id, partitions := s.add(r.CompactString(), of), r.Int32s()
			epochs := make([]int32, len(partitions))
			r.Tags(func(t *roster.Reader) { copy(epochs, t.Int32s()) })
			for i, p := range partitions {
				h.Add(id, p, epochs[i])
			}
		}
	}
	return h
}

// withStreamsSchema returns v with the encoding of a Streams group.
func (s *subtopologyIDs) withStreamsSchema(v roster.RecordValue) roster.RecordValue {
	switch v := v.(type) {
	case roster.TargetMember:
		return encodedValue(roster.AppendTaggedFields(s.appendTasks(versionPrefix(), v.Partitions, nil), nil))
	case roster.CurrentAssignment:
		b := kbin.AppendInt32(kbin.AppendInt32(versionPrefix(), v.Epoch), v.Previous)
		b = kbin.AppendInt8(b, int8(min(v.State, roster.Unknown-1)+1)) // Streams member states start at 1, not 0
		b = s.appendTasks(s.appendTasks(b, v.Assigned.Assignment(), v.Assigned), v.Revoking.Assignment(), v.Revoking)
		return encodedValue(roster.AppendTaggedFields(b, nil))
	}
	return v
}

func (s *subtopologyIDs) decodeRecordValue(k group.RecordType, b []byte) (roster.RecordValue, error) {
	return roster.Decode(k, b, func(r *roster.Reader) roster.RecordValue {
		switch k {
		case recordTypes.Group:
			return readGroup(r)
		case recordTypes.Member:
			return readMember(r)
		case group.StreamsTopologyRecord:
			return readTopology(r)
		case recordTypes.Target:
			return r.Target()
		case recordTypes.TargetMember:
			return roster.TargetMember{Partitions: s.readTasks(r).Assignment()}
		case recordTypes.Current:
			v := roster.CurrentAssignment{
				Epoch:    r.Int32(),
				Previous: r.Int32(),
				State:    roster.MemberState(r.Int8() - 1),
				Assigned: s.readTasks(r),
				Revoking: s.readTasks(r),
			}
			if v.State < roster.Stable || v.State > roster.UnreleasedPartitions {
				v.State = roster.Unknown
			}
			return v
		}
		return nil
	})
}

// MemberEpoch reads a member's epoch out of its record of type
// group.StreamsCurrentAssignmentRecord. Errors: group.ErrMalformedRecord, group.ErrUnknownRecord.
func MemberEpoch(value []byte) (int32, error) {
	v, err := new(subtopologyIDs).decodeRecordValue(recordTypes.Current, value)
	current, _ := v.(roster.CurrentAssignment)
	return current.Epoch, err
}
