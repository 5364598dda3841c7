package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/extension"
)

func (h *Handler) runAdminAction(
	ctx context.Context, c call, req *kmsg.ElectLeadersRequest,
) *kmsg.ElectLeadersResponse {
	resp := kmsg.NewPtrElectLeadersResponse()
	path, body := string(extension.TagOf(&req.UnknownTags)), extension.ActionBodyOf(&req.UnknownTags)
	resp.UnknownTags.Set(extension.Tag, h.cfg.RunAction(ctx, h.rights(c), path, body))
	return resp
}

// CreateGroupsTopic creates __consumer_offsets if it does not exist, and waits briefly for the creation to finish.
func (h *Handler) CreateGroupsTopic(ctx context.Context) {
	h.awaitInternalTopic(ctx, groupsTopic, offsetsTopicSpec)
}
