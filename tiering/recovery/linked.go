package recovery

import (
	"maps"
	"slices"

	"strandline/broker/locallog"
	"strandline/metadata/cluster"
	"strandline/tiering/manifest"
)

// linked is the chain of a partition that has no local log to compare with.
type linked struct {
	chain
	// end is the remote end offset after the recovery.
	end cluster.Offset
}

// missing returns the keys of the candidates that the store lacks, or has with another size.
func (s *stored) missing() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.found)), func(key string) bool { return s.sizes[key] == s.found[key].Object.ObjectBytes })
}

// named returns the offset up to which the manifest promises records.
func (s *stored) named() cluster.Offset {
	if m := s.manifest; m != nil && (s.whole || m.Generation >= s.summary.Generation) {
		return m.RemoteEnd
	}
	return 0
}

// link decides which objects become live, and which offsets are lost. It does no I/O.
//
// Every gap is a loss, and the objects after it stay. Past the manifest's end, a gap may be
// an unfinished upload, a deletion or a missing object. The store does not say which, and
// in the last two cases the later objects were published.
func (p *surveyed) link() linked {
	start, promised := p.summary.LogStart, p.named()
	if p.manifest != nil {
		start = max(start, p.manifest.LogStart)
	} else if first, ok := p.firstBase(); ok && p.summary.LiveCount == 0 {
		start = max(start, first)
	}
	var usable []candidate
	for key, c := range p.found {
		// A cluster that has lost the location may still have finished an upload.
		superseded := c.rank != namedRank && p.manifest != nil && c.LeaderEpoch+leaderEpochGap/2 < p.manifest.LeaderEpoch
		if p.sizes[key] == c.Object.ObjectBytes && !superseded {
			usable = append(usable, c)
		}
	}
	l := linked{chain: link(p.summary, start, nil, usable)}
	if p.manifestDamaged || p.manifest == nil && p.summary.LiveCount == 0 && p.unusable > 0 {
		promised = max(promised, p.unusable)
	}
	l.end = max(start, p.summary.RemoteEnd)
	if n := len(l.segments); n > 0 {
		l.end = l.segments[n-1].End
	}
	if l.end < promised {
		l.lost = append(l.lost, locallog.Missing{From: l.end, To: promised})
	}
	return l
}

// firstBase returns the lowest base offset of the listed segment objects.
func (s *stored) firstBase() (first cluster.Offset, found bool) {
	for key := range s.sizes {
		if base, ok := manifest.SegmentBase(key); ok && (!found || base < first) {
			first, found = base, true
		}
	}
	return first, found
}
