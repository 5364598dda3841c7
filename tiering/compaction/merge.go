package compaction

import (
	"math"

	"strandline/internal/cluster"
)

// merger decides which adjacent objects are rewritten into one.
type merger struct {
	*situation
	clean cluster.Offset
	taken []bool // for each object, whether a job already includes it
}

// objectGroup is the adjacent objects[first:next], which may be merged into one object.
type group struct {
	first, next    int
	bytes, dead    int64
	oldest, newest int64 // record timestamps in ms
}

func (g group) kept() int64 { return g.bytes - g.dead }

func (m merger) single(i int) group {
	o := &m.objects[i]
	g := group{first: i, next: i + 1, bytes: o.bytes(), dead: m.dead(o), oldest: math.MaxInt64, newest: o.Object.MaxTimestamp}
	if o.counts.Records > 0 {
		g.oldest = o.Object.MinTimestamp
	}
	return g
}

// extendGroup adds the object before or after a group, and reports whether one rewrite
// may take them all.
func (m merger) with(g group, i int) (group, bool) {
	if i < 0 || i >= len(m.objects) || m.taken[i] || m.objects[i].End > m.position || !m.usable(&m.objects[i]) {
		return g, false
	}
	n := m.single(i)
	seam := m.objects[max(g.first, i)].Base
	g = group{
		first: min(g.first, i), next: max(g.next, i+1), bytes: g.bytes + n.bytes, dead: g.dead + n.dead,
		oldest: min(g.oldest, n.oldest), newest: max(g.newest, n.newest),
	}
	_, waiting := m.purgeAt()
	switch limit := m.settings.SegmentBytes; {
	case g.next-g.first > maxInputs, g.kept() > min(limit, m.outputRoom), g.bytes > rawFactor*limit:
		return g, false
	case waiting && seam == m.summary.CleanPoint:
		return g, false // the counts cannot show the tombstones in a part of an object
	case m.hasMaxLag() && seam > m.clean:
		return g, false // the output has the last upload time, which would delay erasure
	case m.settings.CleanupPolicy.Delete() && g.oldest != math.MaxInt64:
		// Retention goes by an object's newest record.
		return g, g.oldest >= 0 && g.newest-g.oldest <= m.settings.SegmentAge.Milliseconds()
	}
	return g, true
}

func (m merger) small(bytes int64) bool {
	return bytes < min(smallBytes, m.settings.SegmentBytes/4)
}

// jobAround returns a job for objects[seed]. It adds neighbours that need a rewrite
// too, and small neighbours while the job stays worth its cost.
func (m merger) around(seed int, reasons []reason) job {
	g := m.single(seed)
	take := func(i int) bool {
		wider, ok := m.with(g, i)
		if ok = ok && (reasons[i] != noReason || m.small(wider.kept()-g.kept()) && m.pays(wider.dead, wider.bytes)); ok {
			g = wider
		}
		return ok
	}
	for grown := true; grown; {
		grown = take(g.first-1) || take(g.next)
	}
	for i := g.first; i < g.next; i++ {
		m.taken[i] = true
	}
	return job{g.first, g.next, reasons[seed]}
}

// smallObjectMerges returns the runs of small objects that are worth merging by themselves.
func (m merger) smallRuns() (jobs []job) {
	for i, indexed := 0, len(m.indexed()); i < indexed; i++ {
		var best job
		g, ok := m.single(i), m.usable(&m.objects[i])
		var total, largest int64
		for ; ok && m.small(m.objects[g.next-1].bytes()); g, ok = m.with(g, g.next) {
			weight := max(m.objects[g.next-1].bytes(), tinyBytes)
			total, largest = total+weight, max(largest, weight)
			if g.next-g.first >= mergeCount && total >= mergeGrowth*largest {
				best = job{g.first, g.next, toMerge}
			}
		}
		if best.reason != noReason {
			jobs, i = append(jobs, best), best.next-1
		}
	}
	return jobs
}
