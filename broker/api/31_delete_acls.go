package api

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/request"
)

// deleteACLs deletes the ACLs that match any filter. An ACL that matches several filters
// is listed under each.
//
// Versions: v3 adds the resource type User.
func (h *Handler) deleteACLs(ctx context.Context, _ call, req *kmsg.DeleteACLsRequest) *kmsg.DeleteACLsResponse {
	var change request.ChangeAccess
	checked := make([]outcome, len(req.Filters))
	for i, f := range req.Filters {
		filter, o := h.aclFilter(f)
		checked[i] = o
		if o.code == codeNone {
			change.DeleteACLs = append(change.DeleteACLs, filter)
		}
	}
	done, stored := h.submitAccessChange(ctx, change)
	resp := kmsg.NewPtrDeleteACLsResponse()
	for _, o := range checked {
		o = cmp.Or(o, stored)
		r := kmsg.DeleteACLsResponseResult{ErrorCode: o.code, ErrorMessage: o.text}
		if o.code == codeNone {
			for _, a := range done.Deleted[0] {
				r.MatchingACLs = append(r.MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
					ResourceType:        kmsg.ACLResourceType(a.Resource),
					ResourceName:        a.Name,
					ResourcePatternType: kmsg.ACLResourcePatternType(a.Pattern),
					Principal:           a.Principal,
					Host:                a.Host,
					Operation:           kmsg.ACLOperation(a.Operation),
					PermissionType:      kmsg.ACLPermissionType(a.Permission),
				})
			}
			done.Deleted = done.Deleted[1:]
		}
		resp.Results = append(resp.Results, r)
	}
	return resp
}
