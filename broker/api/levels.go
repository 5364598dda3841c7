package api

import (
	"context"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// formatLevelUpgradeTimeout limits the wait for the controller to raise the data format version. After a timeout the
// client retries.
const formatLevelUpgradeTimeout = 5 * time.Second

// raiseFormatLevel asks the controller to raise the cluster's data format version. It returns nil once this broker's
// metadata shows it.
func (h *Handler) raiseFormatLevel(level cluster.FeatureLevel) error {
	ctx, cancel := context.WithTimeout(h.ctx, formatLevelUpgradeTimeout)
	defer cancel()
	raise := request.FeatureUpdate{Name: image.VersionFeature, Level: level, Type: request.FeatureUpgrade}
	_, err := h.cfg.Cluster.Submit(ctx, request.UpdateFeatures{Updates: []request.FeatureUpdate{raise}})
	return err
}

// groupKindEnabled reports whether feature (image.ShareFeature or image.StreamsFeature) is enabled. The APIs of a
// disabled group type return UNSUPPORTED_VERSION.
func (h *Handler) groupKindEnabled(feature string) bool {
	return h.cfg.Cluster.Image().FeatureLevel(feature) > 0
}

// ensureShareAndStreamsFormatLevel raises the cluster's data format version to the one that share and Streams groups
// need, if it is lower. Handlers call it after authorization and before a request that may create such a group. It
// returns codeNone, or an error code and message.
func (h *Handler) ensureShareAndStreamsFormatLevel() (int16, *string) {
	img := h.cfg.Cluster.Image()
	if img.Level() >= image.ShareAndStreamsGroupsLevel {
		return codeNone, nil
	}
	if why := img.ShareAndStreamsGroupsUnsupportedReason(); why != "" {
		if h.create.refused.Allow(image.ShareFeature, autoCreateFailureLogInterval) {
			h.cfg.Logger.Warn("a share or Streams group was refused; this is said once a minute", "reason", why)
		}
		return codeUnsupportedVersion, &why
	}
	if err := h.raiseFormatLevel(image.ShareAndStreamsGroupsLevel); err != nil {
		return codeCoordinatorNotAvailable, new("The format level could not be raised: " + err.Error())
	}
	return codeNone, nil
}
