package timeline

import (
	"cmp"
	"slices"
	"time"

	"strandline/broker/storage/retention"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/tiering/segmentobject"
	"strandline/tiering/sweep"
)

// runObjects is the most objects in a run. A walk reads the entries of the few runs in which it needs a boundary, and a
// million objects take 6 MB.
const runObjects = 16

// disorderMs is how far the records of a batch may be out of order without making a date doubtful.
const disorderMs = 60_000

// run sums adjacent live objects. Times are in Unix ms, and 0 means none.
type run struct {
	base, end                 cluster.Offset
	objects                   int
	objectBytes, segmentBytes int64
	oldestMs, newestMs        int64
	boundMs                   int64     // if set, records may be older than oldestMs, but none is older than this
	unbounded                 bool      // records may be older than both
	age                       sweep.Age // of the youngest
	staleAtMs                 int64     // when a future timestamp is reached, which changes age
}

func runOf(s catalog.Segment, now time.Time) run {
	r := run{
		base:         s.Base,
		end:          s.End,
		objects:      1,
		objectBytes:  s.Object.ObjectBytes,
		segmentBytes: s.Object.SegmentBytes,
		age:          sweep.AgeOf(s, now),
	}
	if s.Object.MaxTimestamp > now.UnixMilli() {
		r.staleAtMs = s.Object.MaxTimestamp
	}
	if s.Object.RecordCount > 0 {
		r.newestMs = newestOf(s.Object.MaxTimestamp, s.UploadedMs)
		r.oldestMs, r.boundMs = oldestOf(s)
		r.unbounded = ageIn(segmentobject.TimestampBound(s.Object)) == 0
	}
	return r
}

// oldestOf dates an object's oldest record. Its MinTimestamp comes from the batch headers. Those may hide older
// records, and after a compaction they may have the times of removed ones.
func oldestOf(s catalog.Segment) (oldestMs, boundMs int64) {
	oldestMs = cmp.Or(ageIn(s.Object.MinTimestamp), ageIn(s.Object.MaxTimestamp), s.UploadedMs)
	if bound := ageIn(segmentobject.TimestampBound(s.Object)); bound < oldestMs-disorderMs {
		boundMs = bound
	}
	if s.Object.Rewritten || s.Object.Imported {
		return 0, cmp.Or(boundMs, oldestMs)
	}
	return oldestMs, boundMs
}

func (r *run) extend(next run) {
	r.end = next.end
	r.objects += next.objects
	r.objectBytes += next.objectBytes
	r.segmentBytes += next.segmentBytes
	r.oldestMs = earlier(r.oldestMs, next.oldestMs)
	r.boundMs = earlier(r.boundMs, next.boundMs)
	r.unbounded = r.unbounded || next.unbounded
	r.newestMs = max(r.newestMs, next.newestMs)
	r.age.RecordsMs = max(r.age.RecordsMs, next.age.RecordsMs)
	r.age.UploadedMs = max(r.age.UploadedMs, next.age.UploadedMs)
	r.staleAtMs = earlier(r.staleAtMs, next.staleAtMs)
}

// ageIn returns a timestamp, or 0 if it does not say how old its record is.
func ageIn(timestamp int64) int64 {
	if retention.TellsAge(timestamp) {
		return timestamp
	}
	return 0
}

// newestOf dates the newest record of a segment. None is newer than its arrival, whatever a producer's clock says.
func newestOf(maxTimestamp, arrivalMs int64) int64 { return earlier(ageIn(maxTimestamp), arrivalMs) }

// earlier is min for times of which 0 means none.
func earlier(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// outline holds the runs of a partition's first live objects, in order. The first run may begin below the log start.
type outline struct {
	generation int64
	runs       []run
}

func (o *outline) end() cluster.Offset {
	if len(o.runs) == 0 {
		return 0
	}
	return o.runs[len(o.runs)-1].end
}

// tierView is an outline beside one state of the catalog.
type tierView struct {
	*outline
	sum     catalog.Summary
	objects catalog.Reader
	now     time.Time
}

// update makes the outline cover the live objects, and no others.
func (v tierView) update(budget *Budget) error {
	v.dropOutdated()
	if v.end() >= v.sum.RemoteEnd {
		return nil
	}
	for s, err := range catalog.LiveAfter(v.sum, v.objects, v.end()) {
		if err != nil {
			return err
		}
		if budget.Entries <= 0 || budget.Late() {
			return ErrUnfinished
		}
		budget.Entries--
		if n := len(v.runs); n > 0 && v.runs[n-1].objects < runObjects {
			v.runs[n-1].extend(runOf(s, v.now))
		} else {
			v.runs = append(v.runs, runOf(s, v.now))
		}
	}
	return nil
}

func (v tierView) dropOutdated() {
	if v.generation != v.sum.Generation || v.sum.LiveCount == 0 || v.end() > v.sum.RemoteEnd {
		*v.outline = outline{generation: v.sum.Generation}
	}
	v.runs = slices.DeleteFunc(v.runs, func(r run) bool { return r.end <= v.sum.LogStart })
	isStale := func(r run) bool { return r.staleAtMs != 0 && r.staleAtMs <= v.now.UnixMilli() }
	if i := slices.IndexFunc(v.runs, isStale); i >= 0 {
		v.runs = v.runs[:i]
	}
}

// walk offers the live objects to take, in order and in runs. If take declines a run, walk offers its objects one by
// one. It ends when take declines a single object.
func (v tierView) walk(take func(run) bool) error {
	for _, r := range v.runs {
		if r.base >= v.sum.LogStart && take(r) {
			continue
		}
		for s, err := range catalog.LiveAfter(v.sum, v.objects, max(r.base, v.sum.LogStart)) {
			if err != nil {
				return err
			}
			if s.Base >= r.end {
				break
			}
			if !take(runOf(s, v.now)) {
				return nil
			}
		}
	}
	return nil
}
