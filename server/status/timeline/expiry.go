package timeline

import (
	"slices"
	"time"

	"strandline/admin/report"
	"strandline/broker/replicas"
	"strandline/broker/storage/cleaner"
	"strandline/metadata/config"
	"strandline/tiering/sweep"
)

// Expiry returns what retention would delete under the settings. local is the state for src.Status.
//
// A long retention spares what has arrived within a day. Such records are counted too, or else a year that was loaded
// today would seem safe.
func (t *Timeline) Expiry(
	src Source, local cleaner.RetentionState, settings config.Topic, budget *Budget,
) (report.Deleted, error) {
	atOnce := dryRun{settings: settings, local: local}
	inAll := dryRun{settings: settings, local: withoutArrivals(local), ignoresUploads: true}
	if sum, _ := src.Catalog.Summary(src.Status.Partition); sum.Readable().LiveCount > 0 {
		err := t.readTier(src, budget, func(view tierView) error {
			size := sweep.SizeForRetention(view.sum, src.Status.Segments)
			if err := atOnce.expireObjects(view, size); err != nil {
				return err
			}
			return inAll.expireObjects(view, size)
		})
		if err != nil {
			return report.Deleted{}, err
		}
	}
	atOnce.expireSegments(local.Segments)
	inAll.expireSegments(local.Segments)
	deleted := inAll.deleted
	deleted.Offsets = int64(inAll.local.LogStart - local.LogStart)
	deleted.SparedBytes = deleted.Bytes - atOnce.deleted.Bytes
	return deleted, nil
}

// withoutArrivals forgets when the segments were written that age by their timestamps.
func withoutArrivals(local cleaner.RetentionState) cleaner.RetentionState {
	local.Segments = slices.Clone(local.Segments)
	for i, s := range local.Segments {
		if ageIn(s.MaxTimestamp) != 0 && s.MaxTimestamp <= local.Now.UnixMilli() {
			local.Segments[i].Written = time.Time{}
		}
	}
	return local
}

// dryRun applies retention to a copy of a partition's state. As on a broker, the objects expire first, and then the
// segments that are not uploaded.
type dryRun struct {
	settings       config.Topic
	local          cleaner.RetentionState
	ignoresUploads bool // a recent upload spares no object
	deleted        report.Deleted
}

// expireObjects takes the size of the whole log.
func (d *dryRun) expireObjects(view tierView, size int64) error {
	d.local.RemoteEnd = max(d.local.RemoteEnd, view.sum.RemoteEnd) // an upload may have ended since the status
	return view.walk(func(r run) bool {
		if d.ignoresUploads {
			r.age.UploadedMs = 0
		}
		if !sweep.Expires(r.age, size-r.segmentBytes, d.settings, view.now) {
			return false
		}
		size -= r.segmentBytes
		d.local.LogStart = max(d.local.LogStart, r.end)
		d.deleted.Add(report.Deleted{Bytes: r.objectBytes, RemoteBytes: r.objectBytes, UntilMs: r.newestMs})
		return true
	})
}

// expireSegments takes the local segments with the times of their writes.
func (d *dryRun) expireSegments(segments []cleaner.Segment) {
	from := d.local.LogStart
	to := cleaner.PlanRetention(d.local, replicas.RetentionLimits(d.settings)).LogStart
	for _, s := range segments {
		if s.Bytes > 0 && max(s.Base, from) < min(s.Next, to) {
			d.deleted.Add(report.Deleted{Bytes: s.Bytes, UntilMs: newestOf(s.MaxTimestamp, max(s.Written.UnixMilli(), 0))})
		}
	}
	d.local.LogStart = to
}
