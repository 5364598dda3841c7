package compaction

import (
	"math"
	"sort"
	"time"

	"strandline/broker/storage/keyindex"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/tiering/manifest"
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
	logEnd      cluster.Offset // of the leader's log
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
func (p *planner) objectIndexAt(o cluster.Offset) int {
	return sort.Search(len(p.objects), func(i int) bool { return p.objects[i].End > o })
}

// importMayReplaceObjects reports whether a future leader might need, and still be allowed, to replace the remote
// objects by an import, because its local log lacks tombstones below the given offset (X8).
func (p *planner) importMayReplaceObjects(tombstonesRemovedBelow cluster.Offset) bool {
	return p.summary.Floor <= p.summary.LogStart && p.summary.RemoteEnd < tombstonesRemovedBelow
}

// indexedObjects returns the objects that are completely in the key index.
func (p *planner) indexedObjects() []liveObject { return p.objects[:p.objectIndexAt(p.position)] }

// fullyCompactedOffset returns an object boundary such that all values superseded by records below it have been
// removed from the store. It is never below the clean point recorded in the catalog.
func (p *planner) fullyCompactedOffset() cluster.Offset {
	point := p.position
	for i := range p.objects {
		if from, ok := p.objects[i].minSupersedingOffset(); ok {
			point = min(point, from)
		}
	}
	if i := p.objectIndexAt(point); i < len(p.objects) {
		point = p.objects[i].Base
	}
	return max(point, p.summary.CleanPoint)
}

// tombstonePurgeOffset is the offset below which tombstones and markers may be removed.
func (p *planner) tombstonePurgeOffset() cluster.Offset {
	return p.summary.PurgePoint
}

// tombstonePurgeDelay returns how long after a clean point is recorded the tombstones below it may be removed.
func (p *planner) tombstonePurgeDelay() time.Duration {
	return p.settings.DeleteRetention + min(p.deleteDelay, config.Forever-p.settings.DeleteRetention)
}

// nextTombstonePurgeTime returns when the tombstones below the recorded clean point become removable, or false if they
// already are.
func (p *planner) nextTombstonePurgeTime() (time.Time, bool) {
	return time.UnixMilli(p.summary.CleanPointMs).Add(p.tombstonePurgeDelay()),
		p.summary.CleanPoint > p.summary.PurgePoint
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
func (p *planner) removableBytes(o *liveObject, purgeTombstones bool) int64 {
	c := o.counts
	dead, markers := float64(c.DeadBytes), int64(0)
	if purgeTombstones {
		dead, markers = dead+float64(c.Object.TombstoneBytes), removableMarkers(c)
	}
	first := c.Object.First
	if p.straddlesLogStart(o) {
		dead += (float64(c.RecordBytes) - dead) * float64(p.summary.LogStart-first) / float64(o.End-first)
	}
	data := max(o.bytes()-c.Markers*txnMarkerBatchBytes, 1)
	return min(o.bytes(), int64(math.Ceil(float64(data)*dead/float64(max(c.RecordBytes, 1))))+markers*txnMarkerBatchBytes)
}

// straddlesLogStart reports whether an object has records below the log start.
func (p *planner) straddlesLogStart(o *liveObject) bool {
	return o.counts.Records > 0 && o.counts.Object.First < p.summary.LogStart
}

// deadBytes estimates how many bytes a rewrite would remove from an object now.
func (p *planner) deadBytes(o *liveObject) int64 {
	return p.removableBytes(o, o.End <= p.tombstonePurgeOffset())
}

// minDeadRatio is the share of dead bytes at which a rewrite is worth its cost. At the
// default ratio it is a third: at most two bytes are uploaded for each one removed.
func (p *planner) minDeadRatio() float64 { return p.settings.MinCleanableDirtyRatio * 2 / 3 }

func (p *planner) worthRewriting(removedBytes, totalBytes int64) bool {
	return removedBytes > 0 && float64(removedBytes) >= p.minDeadRatio()*float64(totalBytes)
}

func (p *planner) hasMaxCompactionLag() bool { return p.settings.MaxCompactionLag < config.Forever }

// minCompactionLagEndsAt is when an object is past min.compaction.lag.ms. Without that setting
// it is the zero time, so that a controller's clock that runs ahead delays nothing.
func (p *planner) minCompactionLagEndsAt(o *liveObject) time.Time {
	if p.settings.MinCompactionLag <= 0 {
		return time.Time{}
	}
	return o.uploadedAt().Add(p.settings.MinCompactionLag)
}

// mayIndexOrRewrite reports whether an object may be indexed or rewritten now.
func (p *planner) mayIndexOrRewrite(o *liveObject) bool {
	return !p.minCompactionLagEndsAt(o).After(p.now) && !o.retryAt.After(p.now) && !p.awaitsBasis(o)
}

// awaitsBasis reports whether an object relies on records that the leader has yet to upload (X11).
func (p *planner) awaitsBasis(o *liveObject) bool {
	basis := manifest.BasisOf(o.ID)
	return p.summary.RemoteEnd < basis && basis <= p.logEnd
}

// supersededAt returns the upload time of the first record that supersedes a value in o.
func (p *planner) supersededAt(o *liveObject) (time.Time, bool) {
	from, ok := o.minSupersedingOffset()
	if !ok {
		return time.Time{}, false
	}
	return p.objects[min(p.objectIndexAt(from), len(p.objects)-1)].uploadedAt(), true
}

// forcedRewriteTime returns when an object must be rewritten to meet max.compaction.lag.ms, however few of its records
// are superseded. A quarter of the lag is allowed for sealing the segment, a quarter for this wait, and half for the
// rewrite.
func (p *planner) forcedRewriteTime(o *liveObject) (time.Time, bool) {
	if !p.hasMaxCompactionLag() {
		return time.Time{}, false
	}
	if o.counts.Tombstones > 0 && o.End <= p.tombstonePurgeOffset() {
		return time.Time{}, true
	}
	since, superseded := p.supersededAt(o)
	if !superseded {
		since = o.uploadedAt()
	}
	return since.Add(p.settings.MaxCompactionLag / 4), o.counts.DeadRecords > 0 || p.straddlesLogStart(o)
}

// erasureDeadline returns the time by which values superseded by a record must be removed to meet
// max.compaction.lag.ms. sealed is when that record's segment was sealed. A long min.compaction.lag.ms postpones the
// deadline.
func erasureDeadline(t config.Topic, sealed time.Time) time.Time {
	quarter := t.MaxCompactionLag / 4
	return sealed.Add(quarter).Add(max(2*quarter, t.MinCompactionLag))
}
