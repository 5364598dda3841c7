package status

import (
	"time"

	"strandline/admin/report"
	"strandline/broker/partition"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	tiercompaction "strandline/tiering/compaction"
	"strandline/tiering/location"
)

// tierCompaction describes the compaction of a partition's remote segments, or returns nil
// if there is nothing to report. A follower has no figures.
func (r *Reporter) tierCompaction(replica *partition.Status, settings config.Topic) *report.TierCompaction {
	tp := replica.Partition
	sum, _ := r.Meta.Catalog().Summary(tp)
	if s, ok := r.Parts.Compactor.Status(tp); ok {
		return describeCompaction(s, sum, r.Now())
	}
	s := tiercompaction.Status{UnindexedBytes: sum.LiveSegmentBytes}
	switch {
	case settings.TierCompacted && replica.Leading:
		s.Activity, s.Detail = tiercompaction.Starting, "the partition waits for its first turn on this leader"
	case !settings.Tiered || settings.TierCompacted:
		return nil
	case sum.Importing():
		s.Activity, s.Detail = tiercompaction.Importing,
			"the log was compacted before, so local segments stay until all of it is uploaded"
	case settings.CleanupPolicy.Compact():
		s.Activity = report.CompactionNotRequested
		s.Detail = "off: a broker default does not compact a tiered topic; set cleanup.policy on the topic itself"
	default:
		return nil
	}
	return describeCompaction(s, sum, r.Now())
}

func describeCompaction(s tiercompaction.Status, sum catalog.Summary, now time.Time) *report.TierCompaction {
	c := &report.TierCompaction{
		LiveBytes:         s.LiveBytes,
		DeadBytes:         s.DeadBytes,
		UnindexedBytes:    s.UnindexedBytes,
		Tombstones:        s.Tombstones,
		IndexedOffset:     s.Indexed,
		Activity:          string(s.Activity),
		Detail:            s.Detail,
		OverdueSeconds:    s.Overdue.Seconds(),
		UnreadableBatches: s.UnreadableBatches,
		Generation:        sum.Generation,
		Floor:             sum.Floor,
		CleanPoint:        sum.CleanPoint,
		PurgePoint:        sum.PurgePoint,
	}
	if !s.Until.IsZero() {
		c.WaitSeconds = new(max(0, s.Until.Sub(now).Seconds()))
	}
	if f := s.Failure; f != nil {
		why := location.Describe(f.Err)
		c.Failure = &report.CompactionFailure{
			During:     string(f.During),
			Object:     f.Object,
			Error:      why.Text,
			Cause:      why.Cause,
			AgeSeconds: max(0, now.Sub(f.At).Seconds()),
			Count:      f.Count,
		}
	}
	return c
}
