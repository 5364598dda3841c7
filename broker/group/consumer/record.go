package consumer

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"strandline/broker/group"
	"strandline/broker/group/roster"
)

// recordType is the type of a record.
type recordType = group.RecordType

// The record types of a consumer group. Only Apache Kafka 4.0 wrote recordPartitionMetadata; this
// package just deletes it (KIP-1101).
const (
	recordGroupMetadata            = group.ConsumerGroupMetadataRecord
	recordPartitionMetadata        = group.ConsumerPartitionMetadataRecord
	recordMemberMetadata           = group.ConsumerMemberMetadataRecord
	recordTargetAssignmentMetadata = group.ConsumerTargetAssignmentMetadataRecord
	recordMemberTargetAssignment   = group.ConsumerTargetAssignmentMemberRecord
	recordCurrentAssignment        = group.ConsumerCurrentAssignmentRecord
	recordResolvedRegex            = group.ConsumerRegularExpressionRecord
)

var recordTypes = roster.RecordTypes{
	Group:        recordGroupMetadata,
	Member:       recordMemberMetadata,
	Target:       recordTargetAssignmentMetadata,
	TargetMember: recordMemberTargetAssignment,
	Current:      recordCurrentAssignment,
}

// Short names of the roster's types.
type (
	recordValue                   = roster.RecordValue
	groupValue                    = roster.Epoch
	targetAssignmentMetadataValue = roster.Target
	targetMemberValue             = roster.TargetMember
	currentAssignmentValue        = roster.CurrentAssignment
	assignment                    = roster.Assignment
	partitionEpochs               = roster.PartitionEpochs
)

// memberValue is a member's metadata and subscription.
type memberValue struct {
	instance, rack       *string
	clientID, clientHost string
	// topics are sorted, without duplicates.
	topics           []string
	regex            *string
	rebalanceTimeout time.Duration
	assignor         *string
	classic          *classicMember
}

// classicMember is the extra state of a member that uses the classic protocol.
type classicMember struct {
	sessionTimeout time.Duration
	protocols      []group.Protocol
}

// resolvedRegexValue holds the topics that a regular expression matched.
type resolvedRegexValue struct {
	// topics are sorted, without duplicates.
	topics []string
	// version is Topics.Version at the time of the match.
	version int64
	at      time.Time
}

// legacyPartitionMetadataValue stands for Kafka 4.0's obsolete partition metadata record, whose content is ignored.
type legacyPartitionMetadataValue struct{}

func (v memberValue) Encode() []byte {
	b := kbin.AppendInt16(nil, roster.RecordValueVersion)
	b = roster.AppendNullableString(b, v.instance)
	b = roster.AppendNullableString(b, v.rack)
	b = roster.AppendString(b, v.clientID)
	b = roster.AppendString(b, v.clientHost)
	b = roster.AppendStrings(b, v.topics)
	b = roster.AppendNullableString(b, v.regex)
	b = kbin.AppendInt32(b, roster.ToMillis(v.rebalanceTimeout))
	b = roster.AppendNullableString(b, v.assignor)
	// Apache Kafka reads an absent field as an empty struct, so null must be written explicitly.
	if v.classic == nil {
		return roster.AppendTaggedFields(b, []byte{0})
	}
	c := []byte{1}
	c = kbin.AppendInt32(c, roster.ToMillis(v.classic.sessionTimeout))
	c = kbin.AppendCompactArrayLen(c, len(v.classic.protocols))
	for _, p := range v.classic.protocols {
		c = roster.AppendString(c, p.Name)
		c = kbin.AppendCompactBytes(c, p.Metadata)
		c = roster.AppendTaggedFields(c, nil)
	}
	return roster.AppendTaggedFields(b, roster.AppendTaggedFields(c, nil))
}

func (v resolvedRegexValue) Encode() []byte {
	b := kbin.AppendInt16(nil, roster.RecordValueVersion)
	b = roster.AppendStrings(b, v.topics)
	b = kbin.AppendInt64(b, v.version)
	b = kbin.AppendInt64(b, v.at.UnixMilli())
	return roster.AppendTaggedFields(b, nil)
}

func (legacyPartitionMetadataValue) Encode() []byte {
	return roster.AppendTaggedFields(kbin.AppendCompactArrayLen(kbin.AppendInt16(nil, roster.RecordValueVersion), 0), nil)
}

// decodeValue decodes the value of a record of kind k.
func decodeValue(k recordType, b []byte) (recordValue, error) {
	return roster.Decode(k, b, func(r *roster.Reader) recordValue {
		switch k {
		case recordGroupMetadata:
			return r.Epoch()
		case recordPartitionMetadata:
			return legacyPartitionMetadataValue{}
		case recordMemberMetadata:
			return readMember(r)
		case recordTargetAssignmentMetadata:
			return r.Target()
		case recordMemberTargetAssignment:
			return r.TargetMember()
		case recordCurrentAssignment:
			return r.CurrentAssignment()
		case recordResolvedRegex:
			return readRegex(r)
		}
		return nil
	})
}

func readMember(r *roster.Reader) recordValue {
	v := memberValue{
		instance: r.CompactNullableString(), rack: r.CompactNullableString(),
		clientID: r.CompactString(), clientHost: r.CompactString(),
		topics: r.Names(), regex: r.CompactNullableString(),
		rebalanceTimeout: roster.FromMillis(r.Int32()), assignor: r.CompactNullableString(),
	}
	r.Tags(func(t *roster.Reader) {
		if t.Uvarint() == 0 {
			return
		}
		v.classic = &classicMember{sessionTimeout: roster.FromMillis(t.Int32())}
		for range t.Array() {
			p := group.Protocol{Name: t.CompactString(), Metadata: slices.Clone(t.CompactBytes())}
			t.Tags(nil)
			v.classic.protocols = append(v.classic.protocols, p)
		}
		t.Tags(nil)
	})
	return v
}

func readRegex(r *roster.Reader) recordValue {
	v := resolvedRegexValue{topics: r.Names(), version: r.Int64(), at: time.UnixMilli(r.Int64())}
	r.Tags(nil)
	return v
}
