package api

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/group"
	"strandline/metadata/access"
)

// describeGroups shows classic groups with their members.
//
// Versions: an unknown group is reported as Dead, and from v6 as an error. v3 adds the authorized operations.
func (h *Handler) describeGroups(
	ctx context.Context, c call, req *kmsg.DescribeGroupsRequest,
) *kmsg.DescribeGroupsResponse {
	resp := kmsg.NewPtrDescribeGroupsResponse()
	req.Groups = distinct(req.Groups)
	resp.Groups = make([]kmsg.DescribeGroupsResponseGroup, len(req.Groups))
	c.forEachGroupParallel(len(req.Groups), func(i int) {
		g, id := &resp.Groups[i], req.Groups[i]
		g.Default()
		g.Group = id
		if g.ErrorCode = h.authorize(c, access.Describe, access.Group, id); g.ErrorCode != codeNone {
			return
		}
		d, err := h.cfg.GroupAdmin.Describe(ctx, id)
		switch {
		case err == nil:
			describeGroup(g, d)
			if req.IncludeAuthorizedOperations {
				g.AuthorizedOperations = h.authorizedOperations(c, groupOperations, access.Group, id)
			}
		case errors.Is(err, group.ErrGroupIDNotFound):
			g.State = string(group.Dead)
			if req.Version >= 6 {
				g.ErrorCode, g.ErrorMessage = codeOf(err), new(fmt.Sprintf("Group %s not found.", id))
			} else if req.IncludeAuthorizedOperations {
				g.AuthorizedOperations = h.authorizedOperations(c, groupOperations, access.Group, id)
			}
		default:
			g.ErrorCode = h.groupErrorCode(req.Key(), id, err)
		}
	})
	return resp
}

func describeGroup(g *kmsg.DescribeGroupsResponseGroup, d group.Description) {
	g.State = string(d.State)
	g.ProtocolType = d.ProtocolType
	g.Protocol = d.Protocol
	for _, m := range d.Members {
		out := kmsg.NewDescribeGroupsResponseGroupMember()
		out.MemberID = m.MemberID
		out.InstanceID = stringOrNil(m.InstanceID)
		out.ClientID = m.Client.ID
		out.ClientHost = m.Client.Host
		out.ProtocolMetadata, out.MemberAssignment = m.Metadata, m.Assignment
		g.Members = append(g.Members, out)
	}
}
