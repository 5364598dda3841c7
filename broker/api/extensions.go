package api

import (
	"bytes"
	"context"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/extension"
	"strandline/broker/wire"
	"strandline/metadata/request"
)

// mayCarrySchemaRequest needs no decoding, so it is safe before the request's shape has been checked.
//
// Such a request may change schemas, so it does not count for OnlyReads. /topics/prepare-trim does count, although it
// seals and uploads segments, because it is safe to cancel.
func mayCarrySchemaRequest(q *wire.Request) bool {
	return q.Key == kmsg.DescribeCluster.Int16() && bytes.Contains(q.Body, []byte(extension.SchemasPath))
}

// addStatusResponse serves the status path in the request's extension.Tag, if any, and puts the result in the response's
// tag.
func (h *Handler) addStatusResponse(
	ctx context.Context, c call, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse,
) {
	if path := extension.TagOf(&req.UnknownTags); path != nil && h.cfg.Status != nil {
		if page := h.cfg.Status(ctx, h.rights(c), string(path)); page != nil {
			resp.UnknownTags.Set(extension.Tag, page)
		}
	}
}

// setLeaderCandidates copies the leader candidates from the topics' tags into elections, which lists
// the same partitions. It returns false if a partition has none.
func setLeaderCandidates(elections []request.Election, topics []kmsg.ElectLeadersRequestTopic) bool {
	for _, t := range topics {
		nominees := make([]extension.LeaderCandidate, len(t.Partitions))
		if _, err := binary.Decode(extension.TagOf(&t.UnknownTags), binary.BigEndian, nominees); err != nil {
			return false
		}
		for i, n := range nominees {
			elections[i].Leader = n.Leader
			elections[i].BrokerEpoch = n.BrokerEpoch
			elections[i].LeaderEpoch = n.LeaderEpoch
		}
		elections = elections[len(nominees):]
	}
	return true
}
