package api

import (
	"context"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// raiseWait bounds the wait for the controller. The client then asks again.
const raiseWait = 5 * time.Second

// raiseLevel finalises a format level. It returns nil once the local image shows it.
func (h *Handler) raiseLevel(level cluster.FeatureLevel) error {
	ctx, cancel := context.WithTimeout(h.ctx, raiseWait)
	defer cancel()
	raise := request.FeatureUpdate{Name: image.VersionFeature, Level: level, Type: request.FeatureUpgrade}
	_, err := h.cfg.Cluster.Submit(ctx, request.UpdateFeatures{Updates: []request.FeatureUpdate{raise}})
	return err
}

// groupKindOn reports whether image.ShareFeature or image.StreamsFeature is on. The
// APIs of a kind that is off answer UNSUPPORTED_VERSION.
func (h *Handler) groupKindOn(feature string) bool {
	return h.cfg.Cluster.Image().FeatureLevel(feature) > 0
}

// allowGroupKinds raises the cluster to the level of share and Streams groups, unless it
// is there already. A handler calls it after its checks of rights, and before a request
// that may create such a group. It returns codeNone, or the code and message of a refusal.
func (h *Handler) allowGroupKinds() (int16, *string) {
	img := h.cfg.Cluster.Image()
	if img.Level() >= image.GroupKindsLevel {
		return codeNone, nil
	}
	if why := img.GroupKindsObstacle(); why != "" {
		if h.create.refused.Allow(image.ShareFeature, refusalEvery) {
			h.cfg.Logger.Warn("a share or Streams group was refused; this is said once a minute", "reason", why)
		}
		return codeUnsupportedVersion, &why
	}
	if err := h.raiseLevel(image.GroupKindsLevel); err != nil {
		return codeCoordinatorNotAvailable, new("The format level could not be raised: " + err.Error())
	}
	return codeNone, nil
}
