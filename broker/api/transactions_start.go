package api

import (
	"strandline/metadata/image"
)

// ensureTransactionsFormatLevel raises the cluster's data format version to the one that transactions need, if it is
// lower. It returns codeNone once the local image has that version, or else an error code and message for
// FindCoordinator.
func (h *Handler) ensureTransactionsFormatLevel(findCoordinatorVersion int16) (int16, string) {
	img := h.cfg.Cluster.Image()
	if _, started := img.TransactionVersion(); started {
		return codeNone, ""
	}
	if why := img.TransactionsUnsupportedReason(); why != "" {
		if h.create.refused.Allow(image.TransactionFeature, autoCreateFailureLogInterval) {
			h.cfg.Logger.Warn("a transactional id was refused; this is said once a minute", "reason", why)
		}
		if findCoordinatorVersion <= 2 {
			// Return an authorization error: librdkafka, which sends these versions, would retry any other.
			return codeClusterAuthorizationFailed, why
		}
		return codeUnsupportedVersion, why
	}
	if err := h.raiseFormatLevel(image.TransactionsLevel); err != nil {
		return codeCoordinatorNotAvailable, "Transactions could not be started: " + err.Error()
	}
	return codeNone, ""
}
