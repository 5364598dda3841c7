package compaction

import (
	"math"
	"sort"
	"time"

	"strandline/broker/storage/keyindex"
	"strandline/internal/cluster"
	"strandline/internal/planted"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
)

// planner decides a partition's next compaction steps from a snapshot of its state. Its methods are pure.
type planner struct {
	now      time.Time
	settings config.Topic
	// deleteDelay is how long a reader may still be served from a replaced object.
	deleteDelay time.Duration
	summary     catalog.Summary
	objects     []liveObject   // the live objects, in offset order
	position    cluster.Offset // end of the records in the key index; it may lie inside an object
	indexRoom   bool           // the key index may grow
	outputRoom  int64          // the largest output that fits on the disk
}

// liveObject is a live object with the counts of its indexed records.
type liveObject struct {
	catalog.Segment
	counts keyindex.Segment
	// retryAt is when the object is read again after a failed read.
	retryAt time.Time
}

func (o *liveObject) uploadedAt() time.Time { return time.UnixMilli(o.UploadedMs) }

// bytes is the size of the stored batches.
func (o *liveObject) bytes() int64 { return o.Object.SegmentBytes }

// minSupersedingOffset returns a lower bound of the offsets of the records that supersede a value in this object.
func (o *liveObject) minSupersedingOffset() (cluster.Offset, bool) {
	from := o.counts.Object.SupersededFrom
	return max(from, o.FilteredAt), from != 0
}

// objectIndexAt returns the index of the first object that ends above an offset.
func (s *planner) objectIndexAt(o cluster.Offset) int {
	return sort.Search(len(s.objects), func(i int) bool { return s.objects[i].End > o })
}

// importMayReplaceObjects reports whether a future leader might need, and still be allowed, to replace the remote
// objects by an import, because its local log lacks tombstones below the given offset (X8).
func (s *planner) importMayReplaceObjects(tombstonesRemovedBelow cluster.Offset) bool {
	return s.summary.Floor <= s.summary.LogStart && s.summary.RemoteEnd < tombstonesRemovedBelow
}

// indexedObjects returns the objects that are completely in the key index.
func (s *planner) indexedObjects() []liveObject { return s.objects[:s.objectIndexAt(s.position)] }

// fullyCompactedOffset returns an object boundary such that all values superseded by records below it have been
// removed from the store. It is never below the clean point recorded in the catalog.
func (s *planner) fullyCompactedOffset() cluster.Offset {
	point := s.position
	for i := range s.objects {
		if from, ok := s.objects[i].minSupersedingOffset(); ok {
			point = min(point, from)
		}
	}
	if i := s.objectIndexAt(point); i < len(s.objects) {
		point = s.objects[i].Base
	}
	return max(point, s.summary.CleanPoint)
}

// tombstonePurgeOffset is the offset below which tombstones and markers may be removed.
func (s *planner) tombstonePurgeOffset() cluster.Offset {
	if planted.On(planted.PurgeTombstoneEarly) {
		return s.position
	}
	return s.summary.PurgePoint
}

// tombstonePurgeDelay returns how long after a clean point is recorded the tombstones below it may be removed.
func (s *planner) tombstonePurgeDelay() time.Duration {
	return s.settings.DeleteRetention + min(s.deleteDelay, config.Forever-s.settings.DeleteRetention)
}

// nextTombstonePurgeTime returns when the tombstones below the recorded clean point become removable, or false if they already are.
func (s *planner) nextTombstonePurgeTime() (time.Time, bool) {
	return time.UnixMilli(s.summary.CleanPointMs).Add(s.tombstonePurgeDelay()), s.summary.CleanPoint > s.summary.PurgePoint
}

// txnMarkerBatchBytes is the size of a transaction marker's batch.
const txnMarkerBatchBytes = 78

// removableMarkers returns a lower bound on the number of an object's transaction markers whose transactions have no
// records left. It assumes that each live value keeps one marker, and that the last batch is a marker.
func removableMarkers(c keyindex.Segment) int64 {
	return max(0, c.Markers-(c.LiveRecords()-c.Tombstones)-1-c.Object.NeededMarkers)
}

// removableBytes estimates how many bytes a rewrite would remove from an object. If purgeTombstones is set, the
// estimate includes tombstones and transaction markers.
func (s *planner) removableBytes(o *liveObject, purgeTombstones bool) int64 {
	c := o.counts
	dead, markers := float64(c.DeadBytes), int64(0)
	if purgeTombstones {
		dead, markers = dead+float64(c.Object.TombstoneBytes), removableMarkers(c)
	}
	first := c.Object.First
	if s.straddlesLogStart(o) {
		dead += (float64(c.RecordBytes) - dead) * float64(s.summary.LogStart-first) / float64(o.End-first)
	}
	data := max(o.bytes()-c.Markers*txnMarkerBatchBytes, 1)
	return min(o.bytes(), int64(math.Ceil(float64(data)*dead/float64(max(c.RecordBytes, 1))))+markers*txnMarkerBatchBytes)
}

// straddlesLogStart reports whether an object has records below the log start.
func (s *planner) straddlesLogStart(o *liveObject) bool {
	return o.counts.Records > 0 && o.counts.Object.First < s.summary.LogStart
}

// deadBytes estimates how many bytes a rewrite would remove from an object now.
func (s *planner) deadBytes(o *liveObject) int64 {
	return s.removableBytes(o, o.End <= s.tombstonePurgeOffset())
}

// minDeadRatio is the share of dead bytes at which a rewrite is worth its cost. At the
// default ratio it is a third: at most two bytes are uploaded for each one removed.
func (s *planner) minDeadRatio() float64 { return s.settings.MinCleanableDirtyRatio * 2 / 3 }

func (s *planner) worthRewriting(removedBytes, totalBytes int64) bool {
	return removedBytes > 0 && float64(removedBytes) >= s.minDeadRatio()*float64(totalBytes)
}

func (s *planner) hasMaxCompactionLag() bool { return s.settings.MaxCompactionLag < config.Forever }

// minCompactionLagEndsAt is when an object is past min.compaction.lag.ms. Without that setting
// it is the zero time, so that a controller's clock that runs ahead delays nothing.
func (s *planner) minCompactionLagEndsAt(o *liveObject) time.Time {
	if s.settings.MinCompactionLag <= 0 {
		return time.Time{}
	}
	return o.uploadedAt().Add(s.settings.MinCompactionLag)
}

// mayIndexOrRewrite reports whether an object may be indexed or rewritten now.
func (s *planner) mayIndexOrRewrite(o *liveObject) bool {
	return !s.minCompactionLagEndsAt(o).After(s.now) && !o.retryAt.After(s.now)
}

// supersededAt returns the upload time of the first record that supersedes a value in o.
func (s *planner) supersededAt(o *liveObject) (time.Time, bool) {
	from, ok := o.minSupersedingOffset()
	if !ok {
		return time.Time{}, false
	}
	return s.objects[min(s.objectIndexAt(from), len(s.objects)-1)].uploadedAt(), true
}

// forcedRewriteTime returns when an object must be rewritten to meet max.compaction.lag.ms, however few of its records are superseded. A
// quarter of the lag is allowed for sealing the segment, a quarter for this wait, and half for the rewrite.
func (s *planner) forcedRewriteTime(o *liveObject) (time.Time, bool) {
	if !s.hasMaxCompactionLag() {
		return time.Time{}, false
	}
	if o.counts.Tombstones > 0 && o.End <= s.tombstonePurgeOffset() {
		return time.Time{}, true
	}
	since, superseded := s.supersededAt(o)
	if !superseded {
		since = o.uploadedAt()
	}
	return since.Add(s.settings.MaxCompactionLag / 4), o.counts.DeadRecords > 0 || s.straddlesLogStart(o)
}

// erasureDeadline returns the time by which values superseded by a record must be removed to meet max.compaction.lag.ms. sealed
// is when that record's segment was sealed. A long min.compaction.lag.ms postpones the deadline.
func erasureDeadline(t config.Topic, sealed time.Time) time.Time {
	quarter := t.MaxCompactionLag / 4
	return sealed.Add(quarter).Add(max(2*quarter, t.MinCompactionLag))
}
