package sweep

import (
	"time"

	"strandline/internal/cluster"
	"strandline/internal/due"
	"strandline/metadata/catalog"
)

// ownWaits holds when this leader first saw each dead segment whose stamp lay in the future, by the monotonic clock.
// A stamp errs on the late side while the nodes' clocks disagree. By that stamp alone, an object could stay for years.
type ownWaits map[cluster.TopicPartition]map[cluster.SegmentID]time.Time

// ownWaitEnd returns when this leader will have known of a segment's expiry or replacement for a whole grace period.
// It returns due.Never if the segment's stamp ends that period no later. Both times are by Config.Expiry.
func (s *Sweeper) ownWaitEnd(
	tp cluster.TopicPartition, seg catalog.Segment, now time.Time, grace time.Duration,
) time.Time {
	seen, known := s.ownWaits[tp][seg.ID]
	if !known {
		if seg.State == catalog.Started || seg.ChangedMs <= now.UnixMilli() {
			return due.Never
		}
		if s.ownWaits[tp] == nil {
			s.ownWaits[tp] = map[cluster.SegmentID]time.Time{}
		}
		seen = time.Now()
		s.ownWaits[tp][seg.ID] = seen
	}
	return now.Add(grace - time.Since(seen))
}

// forgetBacklog drops the state of a partition in which this broker has nothing more to delete.
func (s *Sweeper) forgetBacklog(tp cluster.TopicPartition) {
	delete(s.scans, tp)
	delete(s.ownWaits, tp)
}
