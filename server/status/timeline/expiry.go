package timeline

import (
	"slices"
	"time"

	"strandline/admin/report"
	"strandline/broker/replicas"
	"strandline/broker/storage/cleaner"
	"strandline/metadata/catalog"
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

// Spares reports whether the partition's oldest records are older than retention.ms, and stay only because they were
// written or uploaded within the last day.
func Spares(src Source, settings config.Topic) bool {
	age, err := src.ageOfOldest()
	expires := func(age sweep.Age) bool { return sweep.Expires(age, -1, settings, src.Now) } // -1: only the age counts
	return err == nil && age.RecordsMs != 0 && expires(sweep.Age{RecordsMs: age.RecordsMs}) && !expires(age)
}

// ageOfOldest returns the age of the object or segment that retention would delete first. Its RecordsMs is 0 if there
// is none.
func (src Source) ageOfOldest() (age sweep.Age, err error) {
	start := src.Status.LogStartOffset
	if start >= src.Status.RemoteEndOffset {
		if segments := src.segmentsFrom(start); len(segments) > 0 {
			age = sweep.Age{RecordsMs: ageIn(segments[0].MaxTimestamp), UploadedMs: segments[0].Modified.UnixMilli()}
		}
		return age, nil
	}
	err = src.Catalog.View(src.Status.Partition, func(sum catalog.Summary, objects catalog.Reader) error {
		for s, err := range catalog.LiveAfter(sum.Readable(), objects, start) {
			age = sweep.AgeOf(s, src.Now)
			return err
		}
		return nil
	})
	return age, err
}
