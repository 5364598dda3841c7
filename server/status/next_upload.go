package status

import (
	"time"

	"strandline/admin/report"
	"strandline/admin/units"
	"strandline/broker/replicas"
	"strandline/metadata/config"
)

// predictUpload describes when a partition's next segment will be uploaded to the object store.
func predictUpload(
	replica replicas.ReplicaReport, uploadsFailing, uploadsRateLimited bool, now time.Time,
) report.Upload {
	next := report.Upload{NextUpload: describeNextSegmentRoll(replica, now), SealsInBytes: replica.SealBytes}
	if !replica.SealsBy.IsZero() {
		next.SealsInSeconds = new(max(0, replica.SealsBy.Sub(now).Seconds()))
	}
	lags := replica.Settings.DelaysUploads()
	switch pending := replica.Status.PendingSegments > 0; {
	case replica.Settings.TierCopyDisabled:
		next.NextUpload = "never (remote.log.copy.disable)"
	case pending && replica.Status.HeldSegments == replica.Status.PendingSegments:
		next.NextUpload = "when the open transaction ends"
	case pending && uploadsFailing:
		next.NextUpload = "overdue"
	case pending && uploadsRateLimited:
		next.NextUpload = "when remote.log.manager.copy.max.bytes.per.second allows"
	case pending && lags:
		next.NextUpload = "when remote.copy.lag.ms or .bytes is reached"
	case pending:
		next.NextUpload = "now"
	case lags:
		next.NextUpload += ", plus remote.copy.lag.ms or .bytes"
	}
	return next
}

// sealDeadline returns when segment.ms or remote.copy.max.lag.ms seals a replica's active segment, or zero if neither
// does.
func (r *Reporter) sealDeadline(replica *replicas.ReplicaReport) time.Time {
	if !replica.Settings.Tiered {
		return replica.SealsBy
	}
	byLag := r.Parts.Flusher.SealDeadline(&replica.Status, replica.Settings)
	if byLag.IsZero() || (!replica.SealsBy.IsZero() && replica.SealsBy.Before(byLag)) {
		return replica.SealsBy
	}
	return byLag
}

// describeNextSegmentRoll says when the active segment is sealed.
func describeNextSegmentRoll(replica replicas.ReplicaReport, now time.Time) string {
	if n := len(replica.Status.Segments); n == 0 || replica.Status.Segments[n-1].Bytes == 0 {
		return "after new records arrive"
	}
	bySize := "after " + units.Bytes(replica.SealBytes) + " more"
	byAge := ""
	left := config.Forever
	if !replica.SealsBy.IsZero() {
		left = max(replica.SealsBy.Sub(now).Round(time.Second), time.Second)
		byAge = " or in " + units.Millis(left.Milliseconds())
	}
	// Local retention gives no deadline, because it counts from the newest record.
	limits := replicas.RetentionLimits(replica.Settings)
	if limits.LocalSeals && (limits.LocalAge < left || limits.LocalBytes == 0) {
		return bySize + byAge + ", or sooner by local retention"
	}
	return bySize + byAge
}
