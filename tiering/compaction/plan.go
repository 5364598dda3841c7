package compaction

import (
	"cmp"
	"math"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/config"
)

const (
	// One indexing step reads at most indexStepObjects objects or indexStepBytes of
	// batches, so that other work gets a worker too. Each step plans all objects again, so
	// a large partition may read 1/indexStepDivisor of its objects instead.
	indexStepObjects = 1024
	indexStepDivisor = 4
	indexStepBytes   = 4 << 30

	// maxObjectsPerRewrite bounds the objects of one rewrite.
	maxObjectsPerRewrite = 64
	// maxRewriteInputToSegmentRatio is how many times segment.bytes one rewrite downloads at most.
	maxRewriteInputToSegmentRatio = 8
	// An object counts as small if it is below both smallObjectBytes and a quarter of segment.bytes. Merging larger
	// objects would save few requests.
	smallObjectBytes = 8 << 20
	// When deciding whether to merge small objects, sizes are rounded up to at least tinyObjectBytes.
	tinyObjectBytes = 64 << 10
	// Small objects without dead records are merged only if there are minMergeObjects of
	// them and the output is minMergeGrowth times the largest. So a byte is copied only a
	// few times.
	minMergeObjects, minMergeGrowth = 4, 3
)

func (p *planner) objectsToIndex() []liveObject {
	rest := p.objects[p.objectIndexAt(p.position):]
	most := min(len(rest), max(indexStepObjects, len(p.objects)/indexStepDivisor+1))
	n, bytes := 0, int64(0)
	for ; p.indexRoom && n < most && bytes < indexStepBytes && p.mayIndexOrRewrite(&rest[n]); n++ {
		bytes += rest[n].bytes()
	}
	return rest[:n]
}

// fullyCompactedOffsetToRecord returns the offset up to which the partition is fully compacted (the clean point), if
// recording it in the catalog would advance the clean point or the offset below which tombstones may be
// removed. It skips a clean point that frees no tombstone or marker, since that would delay the next one.
func (p *planner) fullyCompactedOffsetToRecord() (cluster.Offset, bool) {
	at, waiting := p.nextTombstonePurgeTime()
	if (waiting && at.After(p.now)) || p.tombstonePurgeDelay() == config.Forever {
		return 0, false
	}
	recorded, point := p.summary.CleanPoint, p.fullyCompactedOffset()
	frees := func(o liveObject) bool {
		return o.End > recorded && o.End <= point && o.counts.Tombstones+o.counts.Markers > 0
	}
	if slices.ContainsFunc(p.objects, frees) {
		return point, true
	}
	return recorded, waiting
}

// rewriteReason says why objects are rewritten. A higher one is more urgent.
type rewriteReason int

const (
	noReason rewriteReason = iota
	toMerge
	toFreeTombstones
	toSaveSpace
	toErase
)

func (r rewriteReason) String() string {
	return [...]string{
		"", "the objects are small", "tombstones or markers wait for these objects", "enough is dead",
		"max.compaction.lag.ms requires it",
	}[r]
}

// rewriteReasons returns, for each indexed object, why it needs a rewrite (or noReason), without considering merges.
func (p *planner) rewriteReasons() []rewriteReason {
	objects := p.indexedObjects()
	reasons := make([]rewriteReason, len(objects))
	cleanTo := p.fullCompactionTargetOffset()
	for i := range objects {
		o := &objects[i]
		at, erase := p.forcedRewriteTime(o)
		from, superseded := o.minSupersedingOffset()
		switch {
		case !p.mayIndexOrRewrite(o):
		case erase && !at.After(p.now):
			reasons[i] = toErase
		case p.worthRewriting(p.deadBytes(o), o.bytes()):
			reasons[i] = toSaveSpace
		case superseded && from < cleanTo:
			reasons[i] = toFreeTombstones
		}
	}
	return reasons
}

// fullCompactionTargetOffset returns the highest offset up to which full compaction is worth its cost, or 0. The cost
// is rewriting the objects that still hold superseded values, and later those that consist mostly of tombstones and
// markers.
func (p *planner) fullCompactionTargetOffset() (to cluster.Offset) {
	if p.tombstonePurgeDelay() == config.Forever {
		return 0
	}
	type blocker struct {
		from        cluster.Offset
		dead, bytes int64
	}
	objects := p.indexedObjects()
	var blockers []blocker
	for i := range objects {
		if from, ok := objects[i].minSupersedingOffset(); ok {
			blockers = append(blockers, blocker{from, p.deadBytes(&objects[i]), objects[i].bytes()})
		}
	}
	slices.SortFunc(blockers, func(a, b blocker) int { return cmp.Compare(a.from, b.from) })
	var removed, rewritten int64
	for i := p.objectIndexAt(p.fullyCompactedOffset()); i < len(objects); i++ {
		o := &objects[i]
		dead := p.removableBytes(o, false)
		waiting := p.removableBytes(o, true) - dead
		if !p.worthRewriting(waiting, o.bytes()-dead) {
			continue
		}
		removed, rewritten = removed+waiting, rewritten+o.bytes()-dead
		for ; len(blockers) > 0 && blockers[0].from < o.End; blockers = blockers[1:] {
			removed, rewritten = removed+blockers[0].dead, rewritten+blockers[0].bytes
		}
		if p.worthRewriting(removed, rewritten) {
			to = o.End
		}
	}
	return to
}

// rewriteJob is a rewrite of objects[first:next].
type rewriteJob struct {
	first, next int
	reason      rewriteReason
}

// smallestRewriteOutputBytes returns the least disk space that lets one of the due rewrites run.
func (p *planner) smallestRewriteOutputBytes() int64 {
	least := int64(math.MaxInt64)
	for i, r := range p.rewriteReasons() {
		o := &p.objects[i]
		if r != noReason {
			least = min(least, o.bytes()-p.deadBytes(o))
		}
	}
	return least
}

// pendingRewriteJobs returns the rewrites to run now, most urgent first. No two jobs share an object. noRoom is true if
// some objects need a rewrite but none of their outputs would fit on the disk.
func (p *planner) pendingRewriteJobs() (jobs []rewriteJob, noRoom bool) {
	type seed struct {
		at   int
		rank float64
	}
	reasons := p.rewriteReasons()
	var inOrder []seed
	for i, r := range reasons {
		o := &p.objects[i]
		switch {
		case r == noReason:
		case o.bytes()-p.deadBytes(o) > p.outputRoom:
			noRoom = true
		case r == toErase:
			at, _ := p.forcedRewriteTime(o)
			inOrder = append(inOrder, seed{i, -float64(at.UnixMilli())})
		default:
			inOrder = append(inOrder, seed{i, float64(p.deadBytes(o)) / float64(o.bytes())})
		}
	}
	m := merger{planner: p, clean: p.fullyCompactedOffset(), taken: make([]bool, len(p.objects))}
	if len(inOrder) == 0 {
		return m.smallObjectMerges(), noRoom
	}
	plan := func(i int) {
		if !m.taken[i] {
			jobs = append(jobs, m.rewriteJobWithNeighbours(i, reasons))
		}
	}
	byUrgency := slices.SortedStableFunc(slices.Values(inOrder), func(a, b seed) int {
		return cmp.Or(cmp.Compare(reasons[b.at], reasons[a.at]), cmp.Compare(b.rank, a.rank))
	})
	for _, urgent := range byUrgency {
		// earlier objects above the floor go first (X7)
		for ; len(inOrder) > 0 && inOrder[0].at < urgent.at; inOrder = inOrder[1:] {
			if i := inOrder[0].at; p.objects[i].End > p.summary.Floor {
				plan(i)
			}
		}
		plan(urgent.at)
	}
	return jobs, false
}
