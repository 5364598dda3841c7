package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/group/share"
	"strandline/metadata/access"
)

// shareGroupDescribe shows share groups with their members.
func (h *Handler) shareGroupDescribe(
	ctx context.Context, c call, req *kmsg.ShareGroupDescribeRequest,
) *kmsg.ShareGroupDescribeResponse {
	resp := kmsg.NewPtrShareGroupDescribeResponse()
	req.GroupIDs = distinct(req.GroupIDs)
	resp.Groups = make([]kmsg.ShareGroupDescribeResponseGroup, len(req.GroupIDs))
	c.forEachGroupParallel(len(req.GroupIDs), func(i int) {
		g, id := &resp.Groups[i], req.GroupIDs[i]
		g.Default()
		g.GroupID = id
		if g.ErrorCode = h.authorizeShareGroupDescribe(c, id); g.ErrorCode != codeNone {
			return
		}
		switch d, err := h.cfg.ShareGroups.DescribeShare(ctx, id); {
		case err != nil:
			if g.ErrorCode = h.groupErrorCode(req.Key(), id, err); g.ErrorCode == codeGroupIDNotFound {
				g.ErrorMessage = new(messageOf(err))
			}
		case !h.mayDescribeShareTopics(c, d):
			g.ErrorCode, g.ErrorMessage = codeTopicAuthorizationFailed,
				new("The group reads a topic that the client may not describe.")
		default:
			describeShareMembers(g, d)
			if req.IncludeAuthorizedOperations {
				g.AuthorizedOperations = h.authorizedOperations(c, groupOperations, access.Group, id)
			}
		}
	})
	return resp
}

func (h *Handler) authorizeShareGroupDescribe(c call, id string) int16 {
	if !h.shareGroupsEnabled() {
		return codeUnsupportedVersion
	}
	return h.authorize(c, access.Describe, access.Group, id)
}

func (h *Handler) mayDescribeShareTopics(c call, d share.Description) bool {
	checked, all := map[string]bool{}, true
	for _, m := range d.Members {
		for _, t := range m.Assigned {
			if !checked[t.Topic.Name] {
				checked[t.Topic.Name] = true
				all = h.rights(c).May(access.Describe, access.Topic, t.Topic.Name) && all
			}
		}
	}
	return all
}

func describeShareMembers(g *kmsg.ShareGroupDescribeResponseGroup, d share.Description) {
	g.GroupState = string(d.State)
	g.GroupEpoch = d.Epoch
	g.AssignmentEpoch = d.AssignmentEpoch
	g.Assignor = share.Assignor
	for _, m := range d.Members {
		out := kmsg.ShareGroupDescribeResponseGroupMember{
			MemberID:             m.MemberID,
			RackID:               stringOrNil(m.RackID),
			MemberEpoch:          m.Epoch,
			ClientID:             m.Client.ID,
			ClientHost:           m.Client.Host,
			SubscribedTopicNames: m.SubscribedTopics,
		}
		for _, t := range m.Assigned {
			out.Assignment.TopicPartitions = append(out.Assignment.TopicPartitions,
				kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{
					TopicID:    t.Topic.ID,
					Topic:      t.Topic.Name,
					Partitions: t.Partitions,
				})
		}
		g.Members = append(g.Members, out)
	}
}
