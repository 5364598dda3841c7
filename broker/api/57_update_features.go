package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// updateFeatures sets the finalised feature levels. Either all updates are applied or none is.
//
// Versions: v0 only raises levels, v1 adds the upgrade type and validate-only mode, and v2 drops the per-feature
// results.
func (h *Handler) updateFeatures(
	ctx context.Context, _ call, req *kmsg.UpdateFeaturesRequest,
) *kmsg.UpdateFeaturesResponse {
	resp := kmsg.NewPtrUpdateFeaturesResponse()
	update := request.UpdateFeatures{ValidateOnly: req.ValidateOnly}
	for i := range req.FeatureUpdates {
		u := &req.FeatureUpdates[i]
		kind := request.FeatureUpgrade
		if req.Version >= 1 {
			kind = request.FeatureUpdateType(u.UpgradeType)
		}
		update.Updates = append(update.Updates, request.FeatureUpdate{
			Name:  u.Feature,
			Level: cluster.FeatureLevel(u.MaxVersionLevel),
			Type:  kind,
		})
	}
	ctx, cancel := h.withTimeout(ctx, req.TimeoutMillis)
	defer cancel()
	if _, err := h.cfg.Cluster.Submit(ctx, update); err != nil {
		o := outcomeOf(err)
		resp.ErrorCode, resp.ErrorMessage = o.code, o.text
		return resp
	}
	if req.Version >= 2 {
		return resp
	}
	for i := range req.FeatureUpdates {
		r := kmsg.NewUpdateFeaturesResponseResult()
		r.Feature, r.ErrorMessage = req.FeatureUpdates[i].Feature, kmsg.StringPtr("NONE")
		resp.Results = append(resp.Results, r)
	}
	return resp
}
