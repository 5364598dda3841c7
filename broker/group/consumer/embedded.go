package consumer

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/group"
	"strandline/internal/errkind"
)

// consumerProtocolVersionMax is the newest version of ConsumerProtocol.
const consumerProtocolVersionMax = 3

// classicSubscription is the subscription in a classic consumer's metadata.
type classicSubscription struct {
	version int16
	topics  []string
	rack    *string
	// owned lists the member's owned partitions in existing topics. It is never nil.
	owned []group.TopicPartitions
}

// readClassicSubscription reads the metadata of a consumer. Errors: ErrInconsistentProtocol.
func readClassicSubscription(topics Topics, protocols []group.Protocol) (classicSubscription, error) {
	var m kmsg.ConsumerMemberMetadata
	if len(protocols) == 0 {
		return classicSubscription{}, errkind.Errorf(group.ErrInconsistentProtocol, "the member names no protocol")
	}
	if err := m.ReadFrom(protocols[0].Metadata); err != nil || m.Version < 0 {
		return classicSubscription{}, errkind.Errorf(group.ErrInconsistentProtocol,
			"malformed subscription of version %d", m.Version)
	}
	s := classicSubscription{
		version: min(m.Version, consumerProtocolVersionMax),
		topics:  sortedUniqueNames(m.Topics),
		owned:   []group.TopicPartitions{},
	}
	if group.EmptyIfNil(m.Rack) != "" {
		s.rack = m.Rack
	}
	for _, o := range m.OwnedPartitions {
		if t, ok := topics.Topic(o.Topic); ok {
			s.owned = append(s.owned, group.TopicPartitions{Topic: t.ID, Partitions: o.Partitions})
		}
	}
	return s, nil
}

// readClassicAssignment decodes a classic member's assignment, keeping only existing
// topics. An error prevents the upgrade.
func readClassicAssignment(topics Topics, b []byte) (assignment, error) {
	a := assignment{}
	if len(b) == 0 {
		return a, nil
	}
	var m kmsg.ConsumerMemberAssignment
	if err := m.ReadFrom(b); err != nil || m.Version < 0 {
		return nil, fmt.Errorf("malformed assignment of version %d", m.Version)
	}
	if len(m.UserData) > 0 {
		return nil, errors.New(
			"its custom assignor keeps user data, which would be lost; switch to a built-in assignor first",
		)
	}
	for _, t := range m.Topics {
		if known, ok := topics.Topic(t.Topic); ok && len(t.Partitions) > 0 {
			a[known.ID] = append(a[known.ID], t.Partitions...)
		}
	}
	a.Normalize()
	return a, nil
}

// encodeClassicAssignment encodes an assignment in the given ConsumerProtocol version, omitting deleted topics.
func encodeClassicAssignment(topics Topics, version int16, a assignment) []byte {
	m := kmsg.ConsumerMemberAssignment{Version: version}
	for _, id := range a.Topics() {
		if t, ok := topics.TopicByID(id); ok {
			m.Topics = append(m.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: t.Name, Partitions: a[id]})
		}
	}
	return m.AppendTo(nil)
}

// assignedAtEpoch returns the assignment's partitions, each marked as assigned at epoch.
func assignedAtEpoch(a assignment, epoch int32) partitionEpochs {
	h := make(partitionEpochs, len(a))
	for topic, partitions := range a {
		for _, p := range partitions {
			h.Add(topic, p, epoch)
		}
	}
	return h
}

// findOverlap returns a partition of the assignment that is already in seen. It adds the others to seen.
func findOverlap(seen map[topicPartition]bool, a assignment) (topicPartition, bool) {
	for _, topic := range a.Topics() {
		for _, p := range a[topic] {
			at := topicPartition{topic: topic, partition: p}
			if seen[at] {
				return at, true
			}
			seen[at] = true
		}
	}
	return topicPartition{}, false
}
