package sweep

import (
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/tiering/manifest"
)

// manifestHistory lists a partition's stored manifests, and decides which must be kept so that the partition can be
// restored to any time within remote.recovery.window.ms (W10). It does no I/O.
//
// The manifest that was the latest when that window began is kept, as are all later manifests and every object that
// they list.
type manifestHistory struct {
	manifests []datedManifest // oldest version first
	runs      []droppedRun
}

type datedManifest struct {
	key              string
	version          manifest.Version
	since            time.Time // a time by which the manifest was durable
	manifestCoverage           // zero while the manifest is unread
	unread           bool
}

// manifestCoverage holds a manifest's start offset and compaction generation, which together tell which
// expired or replaced segments it no longer lists. The zero value omits no segment.
type manifestCoverage struct {
	start      cluster.Offset // every segment in the manifest ends above this offset
	generation int64
}

func coverageOf(m *manifest.Manifest) manifestCoverage {
	return manifestCoverage{max(m.LiveStart, m.LogStart), m.Generation}
}

// omits reports whether an expired or replaced segment is absent from this manifest, and therefore from all later
// manifests.
func (m manifestCoverage) omits(seg catalog.Segment) bool {
	if seg.State == catalog.Replaced {
		return seg.Generation <= m.generation
	}
	return seg.End <= m.start
}

// droppedRun is a run object (a stored list of segments) that no manifest with a version >= from refers to.
type droppedRun struct {
	key  string
	from manifest.Version
}

// modTimePrecision is the coarsest unit of a store's modification times.
const modTimePrecision = time.Second

// manifestHistoryFromListing builds a manifestHistory from a listing, and computes each manifest's age. storeNow is a
// lower bound of the store's current time. If it is zero, all manifests count as new.
func manifestHistoryFromListing(list []manifest.ListedManifest, storeNow, now time.Time) *manifestHistory {
	h := &manifestHistory{}
	for _, m := range list {
		since := now
		if latest := m.Modified.Add(modTimePrecision); !m.Modified.IsZero() && latest.Before(storeNow) {
			since = now.Add(latest.Sub(storeNow))
		}
		h.manifests = append(h.manifests, datedManifest{key: m.Key, version: m.Version, since: since, unread: true})
	}
	return h
}

// add appends a manifest that has just become durable. previous may be nil.
func (h *manifestHistory) add(key string, m, previous *manifest.Manifest, now time.Time) {
	h.manifests = append(h.manifests, datedManifest{
		key:              key,
		version:          m.Version,
		since:            now,
		manifestCoverage: coverageOf(m),
	})
	if previous == nil {
		return
	}
	listed := m.RunKeys()
	for _, run := range previous.Runs {
		if !listed[run.Key] {
			h.runs = append(h.runs, droppedRun{run.Key, m.Version})
		}
	}
}

// setContent updates the history after manifest m has been read from the store. Later manifests create no run object
// with a key below newRunKeyMin, so a run below that key that m does not list is unused from m onwards.
func (h *manifestHistory) setContent(m *manifest.Manifest, newRunKeyMin string) {
	if i := slices.IndexFunc(h.manifests, func(d datedManifest) bool { return d.version == m.Version }); i >= 0 {
		h.manifests[i].manifestCoverage, h.manifests[i].unread = coverageOf(m), false
	}
	listed := m.RunKeys()
	for i, run := range h.runs {
		if m.Less(run.from) && run.key < newRunKeyMin && !listed[run.key] {
			h.runs[i].from = m.Version
		}
	}
}

// oldestProtected returns the manifest that was the latest at start, when the recovery
// window began. It returns the zero value if every manifest is newer.
func (h *manifestHistory) oldestProtected(start time.Time) (oldest datedManifest) {
	for _, m := range h.manifests {
		if m.since.After(start) {
			break
		}
		oldest = m
	}
	return oldest
}

// obsoleteKeys returns the keys of the manifests and runs that precede the oldest protected manifest.
func (h *manifestHistory) obsoleteKeys(oldest datedManifest) (keys []string) {
	for _, m := range h.manifests {
		if !m.version.Less(oldest.version) {
			break
		}
		keys = append(keys, m.key)
	}
	for _, run := range h.runs {
		if !oldest.version.Less(run.from) {
			keys = append(keys, run.key)
		}
	}
	return keys
}

// remove forgets deleted manifests and runs.
func (h *manifestHistory) remove(keys []string) {
	gone := make(map[string]bool, len(keys))
	for _, key := range keys {
		gone[key] = true
	}
	h.manifests = slices.DeleteFunc(h.manifests, func(m datedManifest) bool { return gone[m.key] })
	h.runs = slices.DeleteFunc(h.runs, func(r droppedRun) bool { return gone[r.key] })
}
