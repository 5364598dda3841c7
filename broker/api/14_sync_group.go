package api

import (
	"bytes"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/group"
)

// syncGroup returns a classic group member's assignment, waiting until the group leader has sent the assignments.
//
// Versions: v3 adds static members. From v5 the request must include the protocol type and name.
func (h *Handler) syncGroup(ctx context.Context, _ call, req *kmsg.SyncGroupRequest) *kmsg.SyncGroupResponse {
	resp := kmsg.NewPtrSyncGroupResponse()
	resp.MemberAssignment = []byte{}
	if req.Version >= 5 && (stringOrEmpty(req.ProtocolType) == "" || stringOrEmpty(req.Protocol) == "") {
		resp.ErrorCode = codeInconsistentGroupProtocol
		return resp
	}
	sync := group.SyncRequest{
		MemberID:     req.MemberID,
		InstanceID:   stringOrEmpty(req.InstanceID),
		Generation:   req.Generation,
		ProtocolType: stringOrEmpty(req.ProtocolType),
		Protocol:     stringOrEmpty(req.Protocol),
	}
	for i := range req.GroupAssignment {
		a := &req.GroupAssignment[i]
		sync.Assignments = append(sync.Assignments, group.Assignment{
			MemberID:   a.MemberID,
			Assignment: bytes.Clone(a.MemberAssignment),
		})
	}
	res, err := h.cfg.Groups.Sync(ctx, req.Group, sync)
	if err != nil {
		resp.ErrorCode = h.groupErrorCode(req.Key(), req.Group, err)
		return resp
	}
	resp.ProtocolType, resp.Protocol = stringOrNil(res.ProtocolType), stringOrNil(res.Protocol)
	if res.Assignment != nil {
		resp.MemberAssignment = res.Assignment
	}
	return resp
}
