package compaction

import (
	"fmt"
	"time"

	"strandline/internal/due"
)

// planSummary is a partition's compaction status and next deadlines, as the planner last computed them.
type planSummary struct {
	status Status
	// wake is the next time at which work may become due without any other change, or zero if there is none.
	wake time.Time
	// eraseBy is the earliest time by which a superseded record must be erased, or zero.
	eraseBy time.Time
}

// summarize counts the partition's bytes, and says which rewrite is due or why none
// is.
func (p *planner) summarize() planSummary {
	out := planSummary{status: Status{Indexed: p.position}}
	st := &out.status
	var eraseAt time.Time
	for i := range p.objects {
		o := &p.objects[i]
		if at, ok := p.supersededAt(o); ok && p.hasMaxCompactionLag() {
			out.eraseBy = due.Earliest(out.eraseBy, erasureDeadline(p.settings, at))
		}
		for _, at := range []time.Time{p.minCompactionLagEndsAt(o), o.retryAt} {
			if at.After(p.now) {
				out.wake = due.Earliest(out.wake, at)
			}
		}
		if o.End > p.position {
			st.UnindexedBytes += o.bytes()
			continue
		}
		dead := p.deadBytes(o)
		st.DeadBytes, st.LiveBytes = st.DeadBytes+dead, st.LiveBytes+o.bytes()-dead
		st.Tombstones += o.counts.Tombstones
		st.UnreadableBatches += o.counts.Object.Unreadable
		if at, ok := p.forcedRewriteTime(o); ok && at.After(p.now) {
			eraseAt = due.Earliest(eraseAt, at)
		}
	}
	out.wake = due.Earliest(out.wake, eraseAt)
	if at, waiting := p.nextTombstonePurgeTime(); waiting {
		out.wake = due.Earliest(out.wake, at)
	}
	st.Activity, st.Until, st.Detail = p.waitReason(st, eraseAt)
	if st.UnreadableBatches > 0 {
		st.Detail += fmt.Sprintf("; %d batches with malformed records are kept whole", st.UnreadableBatches)
	}
	return out
}

// waitReason returns the main reason why compaction of the partition waits, and until when.
func (p *planner) waitReason(st *Status, eraseAt time.Time) (_ Activity, until time.Time, detail string) {
	next := p.objectIndexAt(p.position)
	purgeAt, purging := p.nextTombstonePurgeTime()
	switch due, _ := p.pendingRewriteJobs(); {
	case len(due) > 0:
		return Rewriting, until, "a rewrite is next, because " + due[0].reason.String()
	case len(p.objects) == 0:
		return NoObjects, until, "no segment is in the store yet; the active segment is never compacted"
	case next < len(p.objects) && !p.indexRoom:
		return WaitingForRoom, until, "metadata.log.dir has no room for the key index to grow"
	case !eraseAt.IsZero():
		return WaitingForMaxLag, eraseAt, "dead records are removed in time for max.compaction.lag.ms"
	case next < len(p.objects) && p.minCompactionLagEndsAt(&p.objects[next]).After(p.now):
		return WaitingForMinLag, p.minCompactionLagEndsAt(&p.objects[next]), fmt.Sprintf(
			"the records from offset %d on are younger than min.compaction.lag.ms", p.position)
	case next < len(p.objects) && p.awaitsBasis(&p.objects[next]):
		return WaitingForUpload, until, fmt.Sprintf(
			"the records from offset %d on wait until the uploads have caught up", p.position)
	case purging:
		return WaitingForPurge, purgeAt, fmt.Sprintf("tombstones and markers below offset %d stay for delete.retention.ms",
			p.summary.CleanPoint)
	case st.DeadBytes > 0:
		return TooLittleIsDead, until, fmt.Sprintf(
			"no object is %.0f%% dead, which is two thirds of min.cleanable.dirty.ratio", 100*p.minDeadRatio())
	}
	return Clean, until, "no record in the store is dead"
}
