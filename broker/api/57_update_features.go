package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
	"strandline/metadata/image"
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
	ctx, cancel := h.withTimeout(ctx, req.TimeoutMillis)
	defer cancel()
	update, err := featureUpdatesForController(req)
	if err == nil {
		_, err = h.cfg.Cluster.Submit(ctx, update)
	}
	if err != nil {
		o := outcomeOf(err)
		resp.ErrorCode, resp.ErrorMessage = o.code, o.text
		return resp
	}
	if req.Version >= 2 {
		return resp
	}
	for i := range req.FeatureUpdates {
		r := kmsg.NewUpdateFeaturesResponseResult()
		r.Feature, r.ErrorMessage = req.FeatureUpdates[i].Feature, new("NONE")
		resp.Results = append(resp.Results, r)
	}
	return resp
}

// featureUpdatesForController leaves out kafkaMetadataFeature, which no controller knows. It refuses a change of that
// feature's level.
func featureUpdatesForController(req *kmsg.UpdateFeaturesRequest) (request.UpdateFeatures, error) {
	update := request.UpdateFeatures{ValidateOnly: req.ValidateOnly}
	for i := range req.FeatureUpdates {
		u := &req.FeatureUpdates[i]
		kind := request.FeatureUpgrade
		if req.Version >= 1 {
			kind = request.FeatureUpdateType(u.UpgradeType)
		}
		// The controller refuses an unknown type before it looks at the feature.
		knownType := kind >= request.FeatureUpgrade && kind <= request.FeatureUnsafeDowngrade
		if u.Feature == kafkaMetadataFeature && knownType {
			if u.MaxVersionLevel == kafkaMetadataLevel {
				continue
			}
			return request.UpdateFeatures{}, request.Refuse(request.ErrInvalidFeatureUpdate,
				"Invalid update version %d for feature %s. Its level is always %d; the format level is %s.",
				u.MaxVersionLevel, u.Feature, kafkaMetadataLevel, image.VersionFeature)
		}
		update.Updates = append(update.Updates, request.FeatureUpdate{
			Name:  u.Feature,
			Level: cluster.FeatureLevel(u.MaxVersionLevel),
			Type:  kind,
		})
	}
	return update, nil
}
