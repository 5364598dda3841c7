package status

import (
	"context"
	"time"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/tiering/archive"
	"strandline/tiering/location"
)

// attachPlan reports what `tier attach` would serve. It needs the same rights as the plan of a recovery.
func (r *Reporter) attachPlan(ctx context.Context, q Query) (any, error) {
	return planFromStore(ctx, q, r.Parts.PlanAttachment)
}

// describeAttachment describes a partition of an attached topic, and returns nil for any other. Only the leader of a
// followed partition knows its lag.
func (r *Reporter) describeAttachment(t *image.Topic, tp cluster.TopicPartition, now time.Time) *report.Attachment {
	if !t.IsAttached() {
		return nil
	}
	sum, _ := r.Meta.Catalog().Summary(tp)
	a := &report.Attachment{Mode: t.AttachMode(), AsOfMs: t.AttachedAsOfMs(), NewestMs: -1}
	if sum.LiveCount > 0 {
		a.NewestMs = sum.MaxTimestamp
	}
	if t.Hold == cluster.HoldOffline {
		a.Waiting = "its attachment has not finished; run the same `strandline tier attach --execute` again"
	}
	if r.Parts == nil || r.Parts.Follower == nil {
		return a
	}
	if state, stepped := r.Parts.Follower.State(tp); stepped {
		a.LagSeconds = new(max(0, now.Sub(state.CurrentAt).Seconds()))
		if state.Waiting != nil {
			why := location.Describe(state.Waiting)
			a.Waiting, a.WaitingCause = why.Text, why.Cause
		}
	}
	return a
}

// growthWarnings names the followed topics that lack partitions of their source.
func (r *Reporter) growthWarnings() (warnings []string) {
	if r.Parts.Follower == nil {
		return nil
	}
	for t := range r.Meta.Image().Topics() {
		if err := r.Parts.Follower.GrowthError(t.ID); err != nil {
			warnings = append(warnings, t.Name+": "+err.Error())
		}
	}
	return warnings
}

// ownStoreStatus returns this broker's last experience with its store. An attached broker has no uploads to tell from.
func (r *Reporter) ownStoreStatus() archive.StoreStatus {
	if r.Parts.Follower == nil {
		return r.Parts.Archiver.Store()
	}
	probed, err := r.Parts.Follower.StoreError()
	if err != nil {
		return archive.StoreStatus{LastError: location.DescribeOutage(err)}
	}
	return archive.StoreStatus{OK: probed}
}
