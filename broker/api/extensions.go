package api

import (
	"context"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// The strandline commands use two extensions of Kafka's protocol, so they need only a
// client listener. Other brokers ignore the tag and refuse the election type.
const (
	// OwnTag is the tagged field of Strandline's protocol extensions. In DescribeCluster, the
	// request's tag holds a status path, and the response's tag the status response.
	OwnTag uint32 = 0x534c
	// NamedElection is an ElectLeaders v2 election type in which the caller picks the leaders.
	// Each topic's ExtensionTag holds one LeaderCandidate per partition.
	NamedElection int8 = 0x53
)

// Nominee is the leader that a NamedElection asks for, with the epochs at which the logs
// were compared. It is sent in big-endian binary form.
type Nominee struct {
	Leader      cluster.BrokerID
	BrokerEpoch cluster.BrokerEpoch
	LeaderEpoch cluster.LeaderEpoch
}

// OwnTagOf returns the value of ExtensionTag, or nil.
func OwnTagOf(tags *kmsg.Tags) (value []byte) {
	tags.Each(func(tag uint32, v []byte) {
		if tag == OwnTag {
			value = v
		}
	})
	return value
}

// addPage adds the status response that a request asks for.
func (h *Handler) addPage(ctx context.Context, c call, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	if path := OwnTagOf(&req.UnknownTags); path != nil && h.cfg.Page != nil {
		if page := h.cfg.Page(ctx, h.rights(c), string(path)); page != nil {
			resp.UnknownTags.Set(OwnTag, page)
		}
	}
}

// nominate copies the leader candidates from the topics' tags into elections, which lists
// the same partitions. It returns false if a partition has none.
func nominate(elections []request.Election, topics []kmsg.ElectLeadersRequestTopic) bool {
	for _, t := range topics {
		nominees := make([]Nominee, len(t.Partitions))
		if _, err := binary.Decode(OwnTagOf(&t.UnknownTags), binary.BigEndian, nominees); err != nil {
			return false
		}
		for i, n := range nominees {
			elections[i].Leader, elections[i].BrokerEpoch, elections[i].LeaderEpoch = n.Leader, n.BrokerEpoch, n.LeaderEpoch
		}
		elections = elections[len(nominees):]
	}
	return true
}
