package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/request"
)

// incrementalAlterConfigs changes config overrides of topics and brokers. Each resource is changed atomically and
// independently of the others.
func (h *Handler) incrementalAlterConfigs(
	ctx context.Context, c call, req *kmsg.IncrementalAlterConfigsRequest,
) *kmsg.IncrementalAlterConfigsResponse {
	resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
	asked := make([]configChange, len(req.Resources))
	for i := range req.Resources {
		r := &req.Resources[i]
		asked[i] = h.parseIncrementalConfigChange(r)
		out := kmsg.NewIncrementalAlterConfigsResponseResource()
		out.ResourceType, out.ResourceName = r.ResourceType, r.ResourceName
		resp.Resources = append(resp.Resources, out)
	}
	for i, o := range h.changeConfigs(ctx, c, asked, req.ValidateOnly) {
		resp.Resources[i].ErrorCode, resp.Resources[i].ErrorMessage = o.code, o.text
	}
	return resp
}

// parseIncrementalConfigChange converts a requested change and validates its form.
func (h *Handler) parseIncrementalConfigChange(r *kmsg.IncrementalAlterConfigsRequestResource) configChange {
	c := h.configResource(r.ResourceType, r.ResourceName)
	if r.ResourceType == kmsg.ConfigResourceTypeBrokerLogger {
		c.bad = outcome{} // only IncrementalAlterConfigs accepts broker loggers
	}
	seen := map[string]bool{}
	for i := range r.Configs {
		k := &r.Configs[i]
		op := request.ConfigOp{Key: k.Name, Op: request.ConfigOpKind(k.Op)}
		switch {
		case c.bad.code != codeNone:
			return c
		case seen[k.Name]:
			c.bad = errorOutcome(codeInvalidRequest, "Error due to duplicate config keys")
		case op.Op < request.ConfigSet || op.Op > request.ConfigSubtract:
			c.bad = errorOutcome(codeInvalidRequest, fmt.Sprintf("Unknown operation %d for key %s", k.Op, k.Name))
		case k.Value == nil && op.Op != request.ConfigDelete:
			c.bad = errorOutcome(codeInvalidRequest, "Null value not supported for : "+k.Name)
		}
		seen[k.Name] = true
		if k.Value != nil {
			op.Value = *k.Value
		}
		c.Ops = append(c.Ops, op)
	}
	return c
}
