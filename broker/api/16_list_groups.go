package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/extension"
	"strandline/broker/group"
	"strandline/metadata/access"
)

// listGroups lists the groups that this broker coordinates. A topic in extension.Tag narrows the list. That tells no
// more than OffsetFetch would: a group that the caller may not describe is listed whatever it reads, and a topic that it
// may not describe has no readers.
//
// Versions: 4 filters by state (KIP-518), 5 by type (KIP-848).
func (h *Handler) listGroups(ctx context.Context, c call, req *kmsg.ListGroupsRequest) *kmsg.ListGroupsResponse {
	var filter group.ListFilter
	for _, s := range req.StatesFilter {
		filter.States = append(filter.States, group.ParseState(s))
	}
	for _, t := range req.TypesFilter {
		filter.Types = append(filter.Types, group.ParseType(t))
	}
	filter.States, filter.Types = distinct(filter.States), distinct(filter.Types)
	rights := h.rights(c)
	topic := string(extension.TagOf(&req.UnknownTags))
	if topic != "" && rights.MayList(access.Describe, access.Topic, topic) {
		filter.Topic = topic
	}
	resp := kmsg.NewPtrListGroupsResponse()
	list, err := h.cfg.GroupAdmin.List(ctx, filter)
	if err != nil {
		resp.ErrorCode = h.groupErrorCode(req.Key(), "", err)
		return resp
	}
	resp.Groups = make([]kmsg.ListGroupsResponseGroup, 0, len(list))
	all := rights.MayList(access.Describe, access.Cluster, access.ClusterName)
	for _, l := range list {
		listed := kmsg.ListGroupsResponseGroup{
			Group:        l.GroupID,
			ProtocolType: l.ProtocolType,
			GroupState:   string(l.State),
			GroupType:    string(l.Type),
		}
		mayDescribe := rights.MayList(access.Describe, access.Group, l.GroupID)
		switch {
		case !mayDescribe && !all:
			continue
		case !mayDescribe || topic == "":
		case l.Use == group.NoUse:
			continue
		case l.Use == group.HasOffsets:
			listed.UnknownTags.Set(extension.Tag, []byte{1})
		}
		resp.Groups = append(resp.Groups, listed)
	}
	return resp
}
