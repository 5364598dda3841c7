package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/group/consumer"
	"strandline/metadata/access"
)

// consumerGroupDescribe shows KIP-848 groups with their members.
//
// Versions: v1 adds each member's protocol (classic or consumer).
func (h *Handler) consumerGroupDescribe(
	ctx context.Context, c call, req *kmsg.ConsumerGroupDescribeRequest,
) *kmsg.ConsumerGroupDescribeResponse {
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	req.Groups = distinct(req.Groups)
	resp.Groups = make([]kmsg.ConsumerGroupDescribeResponseGroup, len(req.Groups))
	served := h.consumerProtocolEnabled()
	c.forEachGroupParallel(len(req.Groups), func(i int) {
		g, id := &resp.Groups[i], req.Groups[i]
		g.Default()
		g.Group = id
		if !served {
			g.ErrorCode = codeUnsupportedVersion
			return
		}
		if g.ErrorCode = h.authorize(c, access.Describe, access.Group, id); g.ErrorCode != codeNone {
			return
		}
		d, err := h.cfg.GroupAdmin.DescribeConsumer(ctx, id)
		if err != nil {
			if g.ErrorCode = h.groupErrorCode(req.Key(), id, err); g.ErrorCode == codeGroupIDNotFound {
				g.ErrorMessage = new(messageOf(err))
			}
		} else if !h.mayDescribeAssignedTopics(c, d) {
			g.ErrorCode, g.ErrorMessage = codeTopicAuthorizationFailed,
				new("The group reads a topic that the client may not describe.")
		} else {
			describeConsumers(g, d)
			if req.IncludeAuthorizedOperations {
				g.AuthorizedOperations = h.authorizedOperations(c, groupOperations, access.Group, id)
			}
		}
	})
	return resp
}

func (h *Handler) mayDescribeAssignedTopics(c call, d consumer.Description) bool {
	checked, all := map[string]bool{}, true
	for _, m := range d.Members {
		for _, t := range slices.Concat(m.Assigned, m.Target) {
			if !checked[t.Topic.Name] {
				checked[t.Topic.Name] = true
				all = h.rights(c).May(access.Describe, access.Topic, t.Topic.Name) && all
			}
		}
	}
	return all
}

// The values of MemberType in ConsumerGroupDescribe.
const (
	memberClassic  int8 = 0
	memberConsumer int8 = 1
)

func describeConsumers(g *kmsg.ConsumerGroupDescribeResponseGroup, d consumer.Description) {
	g.State = string(d.State)
	g.Epoch = d.Epoch
	g.AssignmentEpoch = d.AssignmentEpoch
	g.AssignorName = d.Assignor
	for _, m := range d.Members {
		out := kmsg.NewConsumerGroupDescribeResponseGroupMember()
		out.MemberID = m.MemberID
		out.InstanceID = stringOrNil(m.InstanceID)
		out.RackID = stringOrNil(m.RackID)
		out.MemberEpoch = m.Epoch
		out.ClientID, out.ClientHost = m.Client.ID, m.Client.Host
		out.SubscribedTopics, out.SubscribedTopicRegex = m.SubscribedTopics, new(m.SubscribedRegex)
		out.Assignment.TopicPartitions, out.TargetAssignment.TopicPartitions = namedPartitions(m.Assigned),
			namedPartitions(m.Target)
		out.MemberType = memberConsumer
		if m.Classic {
			out.MemberType = memberClassic
		}
		g.Members = append(g.Members, out)
	}
}

func namedPartitions(list []consumer.NamedPartitions) []kmsg.AssignmentTopicPartition {
	out := make([]kmsg.AssignmentTopicPartition, 0, len(list))
	for _, n := range list {
		out = append(out, kmsg.AssignmentTopicPartition{TopicID: n.Topic.ID, Topic: n.Topic.Name, Partitions: n.Partitions})
	}
	return out
}
