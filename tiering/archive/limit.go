package archive

import (
	"context"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
)

// awaitRateLimit waits until Config.Limit allows a segment's upload. It must come before the
// intent, so that no deadline runs meanwhile. A wait can take hours. If the upload is no
// longer due after it, it returns false and charges nothing, and the caller decides again.
func (a *Archiver) awaitRateLimit(ctx context.Context, tp cluster.TopicPartition, segment locallog.SegmentInfo, epoch cluster.LeaderEpoch) bool {
	turn := a.cfg.Limit.Take(segment.Bytes)
	if turn.HasBegun() {
		return true
	}
	if turn.Wait(ctx) == nil && a.uploadStillDue(tp, segment, epoch) {
		return true
	}
	turn.ChargeActual(0)
	return false
}

func (a *Archiver) uploadStillDue(tp cluster.TopicPartition, segment locallog.SegmentInfo, epoch cluster.LeaderEpoch) bool {
	r, hosted := a.replica(tp)
	if !hosted {
		return false
	}
	s := a.uploadStateOf(r)
	return nextAction(s) == actionUpload && s.epoch == epoch && s.summary.RemoteEnd < segment.Next && a.health.Err() == nil && a.cfg.Permit() == nil
}
