package archive

import (
	"time"

	"strandline/metadata/config"
)

const (
	// LagCheckInterval is how often a leader looks for records that are about to exceed remote.copy.max.lag.ms.
	LagCheckInterval = time.Second
	// LagReserveDivisor makes leaders seal segments 1/60 of remote.copy.max.lag.ms early. A new leader cannot know
	// the age of the previous leader's records, so it seals them within this safety margin.
	LagReserveDivisor = 60
)

// UnboundedUploadLagReason returns why remote.copy.max.lag.ms does not apply to a topic, or "".
func UnboundedUploadLagReason(s config.Topic) string {
	switch {
	case UploadsDisabledReason(s) != "":
		return UploadsDisabledReason(s)
	case s.DelaysUploads():
		return "remote.copy.lag.ms and .bytes delay its uploads"
	case s.TierCopyMaxLag == config.Forever:
		return "remote.copy.max.lag.ms is -1"
	}
	return ""
}

// UploadsDisabledReason returns why a topic uploads nothing, or "".
func UploadsDisabledReason(s config.Topic) string {
	switch {
	case !s.Tiered:
		return "it is not tiered (remote.storage.enable)"
	case s.TierCopyDisabled:
		return "remote.log.copy.disable is set"
	}
	return ""
}

// UploadDueAt returns when the upload of a segment that this leader began at a time is hurried (flush F1). It
// returns false if remote.copy.max.lag.ms does not apply.
func UploadDueAt(s config.Topic, begun time.Time) (time.Time, bool) {
	if UnboundedUploadLagReason(s) != "" {
		return time.Time{}, false
	}
	return LagDueAt(begun, s.TierCopyMaxLag), true
}

// LagDueAt returns the end of a lag, less the reserve.
func LagDueAt(since time.Time, lag time.Duration) time.Time {
	return since.Add(lag - lag/LagReserveDivisor - LagCheckInterval)
}
