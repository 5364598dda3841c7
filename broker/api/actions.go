package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Action is an election type of ElectLeaders 2 that elects nothing. The request's OwnTag
// holds the path of an action that changes the cluster, and the response's its outcome.
const Action int8 = 0x41

func (h *Handler) act(ctx context.Context, c call, req *kmsg.ElectLeadersRequest) *kmsg.ElectLeadersResponse {
	resp := kmsg.NewPtrElectLeadersResponse()
	resp.UnknownTags.Set(OwnTag, h.cfg.Act(ctx, h.rights(c), string(OwnTagOf(&req.UnknownTags))))
	return resp
}

// CreateGroupsTopic creates the topic of consumer groups unless it exists, and waits a
// short time for it.
func (h *Handler) CreateGroupsTopic(ctx context.Context) {
	h.awaitInternalTopic(ctx, groupsTopic, groupsTopicFor)
}
