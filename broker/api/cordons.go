package api

import (
	"context"
	"slices"

	"strandline/metadata/config"
	"strandline/metadata/request"
)

// validateCordonedLogDirs validates the paths in a change of cordoned.log.dirs. The controller cannot, because it does
// not know a broker's directory paths.
func (h *Handler) validateCordonedLogDirs(c request.AlterConfig) outcome {
	for _, op := range c.Ops {
		adds := op.Op == request.ConfigSet || op.Op == request.ConfigAppend
		if c.Kind == request.BrokerResource && c.Name != "" && op.Key == config.CordonKey && adds {
			if err := h.cfg.Broker.CheckCordons(op.Value); err != nil {
				return errorOutcome(codeInvalidRequest, err.Error())
			}
		}
	}
	return outcome{}
}

// reportCordonedLogDirs waits until the controller knows this broker's cordoned log directories, if c may have changed
// them.
func (h *Handler) reportCordonedLogDirs(ctx context.Context, c request.AlterConfig) {
	named := slices.ContainsFunc(c.Ops, func(op request.ConfigOp) bool { return op.Key == config.CordonKey })
	if h.cfg.ReportCordons != nil && c.Kind == request.BrokerResource && (named || c.Replace) {
		h.cfg.ReportCordons(ctx)
	}
}
