package share

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"

	"strandline/broker/group"
	"strandline/broker/group/roster"
)

var recordTypes = roster.RecordTypes{
	Group:        group.ShareGroupMetadataRecord,
	Member:       group.ShareMemberMetadataRecord,
	Current:      group.ShareCurrentAssignmentRecord,
	Target:       group.ShareTargetAssignmentMetadataRecord,
	TargetMember: group.ShareTargetAssignmentMemberRecord,
}

// memberValue is a member's metadata and subscription.
type memberValue struct {
	rack   string // "": none
	client group.Client
	// topics are sorted, without duplicates.
	topics []string
}

// clone returns a deep copy that shares no memory with the request's buffer.
func (v memberValue) clone() memberValue {
	own := memberValue{
		rack:   strings.Clone(v.rack),
		client: group.Client{ID: strings.Clone(v.client.ID), Host: strings.Clone(v.client.Host)},
	}
	for _, topic := range v.topics {
		own.topics = append(own.topics, strings.Clone(topic))
	}
	return own
}

func (v memberValue) Encode() []byte {
	var rack *string
	if v.rack != "" {
		rack = &v.rack
	}
	b := roster.AppendNullableString(kbin.AppendInt16(nil, roster.RecordValueVersion), rack)
	b = roster.AppendString(roster.AppendString(b, v.client.ID), v.client.Host)
	return roster.AppendTaggedFields(roster.AppendStrings(b, v.topics), nil)
}

// Record values of package roster that share groups encode with their own schema.
type (
	epochValue             roster.Epoch
	currentAssignmentValue roster.CurrentAssignment
)

// withShareSchema returns v with the encoding of a share group.
func withShareSchema(v roster.RecordValue) roster.RecordValue {
	switch v := v.(type) {
	case roster.Epoch:
		return epochValue(v)
	case roster.CurrentAssignment:
		return currentAssignmentValue(v)
	}
	return v
}

func (v epochValue) Encode() []byte {
	b := kbin.AppendInt32(kbin.AppendInt16(nil, roster.RecordValueVersion), v.Epoch)
	return roster.AppendTaggedFields(kbin.AppendInt64(b, int64(v.Hash)), nil)
}

func (v currentAssignmentValue) Encode() []byte {
	b := kbin.AppendInt32(kbin.AppendInt16(nil, roster.RecordValueVersion), v.Epoch)
	b = kbin.AppendInt8(kbin.AppendInt32(b, v.Previous), int8(v.State))
	// The remaining fields are encoded like a target assignment without its version.
	return append(b, roster.TargetMember{Partitions: v.Assigned.Assignment()}.Encode()[2:]...)
}

func decodeValue(k group.RecordType, b []byte) (roster.RecordValue, error) {
	return roster.Decode(k, b, func(r *roster.Reader) roster.RecordValue {
		switch k {
		case recordTypes.Target:
			return r.Target()
		case recordTypes.TargetMember:
			return r.TargetMember()
		case recordTypes.Group:
			defer r.Tags(nil)
			return roster.Epoch{Epoch: r.Int32(), Hash: uint64(r.Int64())}
		case recordTypes.Current:
			defer r.Tags(nil)
			v := roster.CurrentAssignment{Epoch: r.Int32(), Previous: r.Int32()}
			r.Int8() // skip the reconciliation state: a share member is always stable
			v.Assigned = r.PartitionEpochs(v.Epoch)
			return v
		case recordTypes.Member:
			defer r.Tags(nil)
			var v memberValue
			if rack := r.CompactNullableString(); rack != nil {
				v.rack = *rack
			}
			v.client, v.topics = group.Client{ID: r.CompactString(), Host: r.CompactString()}, r.Names()
			return v
		}
		return nil
	})
}
