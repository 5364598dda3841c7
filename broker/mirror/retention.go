package mirror

import (
	"time"

	"strandline/internal/cluster"
)

// RetentionRaises holds, for each compacted topic, a higher delete.retention.ms of the source that is not copied yet.
//
// A raise does not bring back the tombstones that the source has already removed. So the old value must decide about
// missed tombstones until everything from before the raise is copied and compared. Forgetting an entry only delays
// that.
type RetentionRaises map[cluster.TopicID]retentionRaise

type retentionRaise struct {
	to   time.Duration
	seen time.Time
}

// MayCopy reports whether t may take the source's delete.retention.ms, which was read before now.
func (r RetentionRaises) MayCopy(t Topic, theirs time.Duration, states func() States, now time.Time) bool {
	if !t.Compacted || theirs <= t.DeleteRetention {
		delete(r, t.ID)
		return true
	}
	if r[t.ID].to != theirs {
		r[t.ID] = retentionRaise{theirs, now}
	}
	for i := range t.Leaders {
		if s := states()[Partition{t.Name, int32(i)}]; !s.Compared || !s.SyncedAt.After(r[t.ID].seen) {
			return false
		}
	}
	return true
}
