package cleaner

import (
	"slices"
	"time"

	"strandline/internal/cluster"
)

// UploadWait is the state of R9 for one replica. The zero value means that retention waits for no upload.
type UploadWait struct {
	// Below is the end of the expired records, which must be uploaded now.
	Below cluster.Offset
	// The records below oldestBelow have waited since that time. The wait of the others is timed after theirs.
	oldestBelow cluster.Offset
	since       time.Time
}

// Active reports whether expired records were kept for their upload.
func (w UploadWait) Active() bool { return w.Below > 0 }

// Plan is PlanRetention with R9. It returns the state for the next pass, which applies once the plan's LogStart is
// durable. A patience of 0 begins no wait, and ends one that has begun.
func (w UploadWait) Plan(s RetentionState, limits RetentionLimits, patience time.Duration) (RetentionPlan, UploadWait) {
	plan := w.planExpiry(s, limits)
	deletable := max(s.LogStart, s.RemoteEnd)
	if s.Now.Sub(w.since) >= patience {
		deletable = max(deletable, w.oldestBelow)
	}
	if patience == 0 || plan.LogStart <= deletable {
		return plan, UploadWait{}
	}
	w.Below = plan.LogStart
	if w.oldestBelow <= deletable {
		w.oldestBelow = w.Below
		w.since = s.Now
	}
	plan.keepFrom(deletable)
	plan.Roll = s.Segments[len(s.Segments)-1].Base < w.Below
	plan.Next = s.Now
	return plan, w
}

// planExpiry plans as if the uploads of the wait had not happened. R4 would leave them to tiering/sweep, and a slow
// series of uploads could then keep the rest of the expired log for any time.
func (w UploadWait) planExpiry(s RetentionState, limits RetentionLimits) RetentionPlan {
	if !w.Active() || len(s.Segments) == 0 {
		return PlanRetention(s, limits)
	}
	local, localLimits := s, limits
	local.Tiered = false
	if s.Segments[0].Base > s.LogStart {
		// The evicted records may have later timestamps. But all that precedes a segment beyond the size limit is beyond it.
		localLimits.Age = -1
	}
	if plan := PlanRetention(local, localLimits); plan.LogStart > s.LogStart {
		return plan
	}
	return PlanRetention(s, limits)
}

// keepFrom takes the records from an offset on out of the plan.
func (p *RetentionPlan) keepFrom(offset cluster.Offset) {
	p.LogStart = offset
	p.Removals = slices.DeleteFunc(p.Removals, func(r Removal) bool { return r.Segment.Next > offset })
	p.TrimBelow = cluster.NoOffset
	if n := len(p.Removals); n > 0 {
		p.TrimBelow = p.Removals[n-1].Segment.Next
	}
}
