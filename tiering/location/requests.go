package location

import (
	"context"
	"slices"
	"strings"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// LimitTier marks a request that could tier a topic while the tier is off.
func (g *Gate) LimitTier(ctx context.Context, req request.Request) request.Request {
	if !g.cfg.Metadata().Image().Clustered() {
		return req
	}
	switch req := req.(type) {
	case request.CreateTopics:
		why := g.whyNoTier(ctx, slices.ContainsFunc(req.Topics, g.wantsTier))
		req.Topics = slices.Clone(req.Topics)
		for i := range req.Topics {
			req.Topics[i].NoTier = why
		}
		return req
	case request.AlterConfigs:
		why := g.whyNoTier(ctx, slices.ContainsFunc(req.Resources, func(a request.AlterConfig) bool {
			return slices.ContainsFunc(a.Ops, func(op request.ConfigOp) bool { return op.Key == image.TierKey })
		}))
		req.Resources = slices.Clone(req.Resources)
		for i := range req.Resources {
			req.Resources[i].NoTier = why
		}
		return req
	}
	return req
}

func (g *Gate) wantsTier(t request.NewTopic) bool {
	if value, set := t.Configs[image.TierKey]; set {
		return strings.EqualFold(strings.TrimSpace(value), "true")
	}
	return (g.cfg.Broker.TierByDefault || g.cfg.Broker.TierCompactedByDefault) && !cluster.InternalTopic(t.Name)
}

// whyNoTier returns "" if topics may become tiered. Only a request that wants the
// tier waits for a comparison.
func (g *Gate) whyNoTier(ctx context.Context, wanted bool) string {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if !wanted {
		cancel()
	}
	err := g.MayTier(ctx)
	if err == nil {
		return ""
	}
	if wanted {
		g.cfg.Logger.Warn("a topic cannot be tiered", "cause", err)
	}
	return err.Error()
}
