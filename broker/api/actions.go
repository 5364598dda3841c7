package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AdminActionElectionType makes an ElectLeaders v2 request run an admin action instead of an election.
// ExtensionTag holds the action's path in the request, and its outcome in the response.
const AdminActionElectionType int8 = 0x41

// ActionBodyTag holds the body of an admin action. Unlike the path, the body is never logged, so it may hold
// credentials.
const ActionBodyTag = ExtensionTag + 1

func (h *Handler) runAdminAction(
	ctx context.Context, c call, req *kmsg.ElectLeadersRequest,
) *kmsg.ElectLeadersResponse {
	resp := kmsg.NewPtrElectLeadersResponse()
	path, body := string(ExtensionTagOf(&req.UnknownTags)), tagValue(&req.UnknownTags, ActionBodyTag)
	resp.UnknownTags.Set(ExtensionTag, h.cfg.RunAction(ctx, h.rights(c), path, body))
	return resp
}

// CreateGroupsTopic creates __consumer_offsets if it does not exist, and waits briefly for the creation to finish.
func (h *Handler) CreateGroupsTopic(ctx context.Context) {
	h.awaitInternalTopic(ctx, groupsTopic, offsetsTopicSpec)
}
