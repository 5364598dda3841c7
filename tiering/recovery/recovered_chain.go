package recovery

import (
	"slices"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
	"strandline/tiering/manifest"
)

// recoveredChain holds the segments to restore for a partition that has no local log to compare with.
type recoveredChain struct {
	segmentChain
	// end is the remote end offset after the recovery.
	end cluster.Offset
	// skippedObjects counts the objects that are left out because they follow an unfinished upload.
	skippedObjects int
}

// missingKeys returns the keys of the candidates that the store lacks, or has with another size.
func (s *storedPartition) missingKeys() (keys []string) {
	for seg := range s.found.list().unpacked {
		if s.sizes.Of(seg.Key) != seg.Object.ObjectBytes {
			keys = append(keys, seg.Key)
		}
	}
	slices.Sort(keys)
	return keys
}

// manifestEnd returns the end offset of the records that should exist according to the manifest.
func (s *storedPartition) manifestEnd() cluster.Offset {
	if m := s.manifest; m != nil && (s.replacesCatalog || m.Generation >= s.summary.Generation) {
		return m.RemoteEnd
	}
	return 0
}

// buildSegmentChain decides which objects become live, and which offsets are lost. It does no I/O.
//
// An offset gap is reported as lost, and the objects after it are still restored. The exception is a gap beyond the
// manifest's end that is followed only by parallel uploads (manifest.IsOverlappingUpload). Those uploads were still
// waiting for the missing upload to finish, so the log ends at the gap.
func (p *loadedPartition) buildSegmentChain() recoveredChain {
	start, promised := p.summary.LogStart, p.manifestEnd()
	if p.manifest != nil {
		start = max(start, p.manifest.LogStart)
	} else if first, ok := p.firstBase(); ok && p.summary.LiveCount == 0 {
		start = max(start, first)
	}
	usable := slices.DeleteFunc(p.found.list(), func(c *candidateSegment) bool {
		s := c.unpack()
		// Skip an object that a former owner finished uploading after a takeover: its epoch is far below the manifest's.
		superseded := c.rank != inManifestRank && p.manifest != nil &&
			s.LeaderEpoch+leaderEpochGap/2 < p.manifest.WriterEpoch()
		return superseded || p.sizes.Of(s.Key) != s.Object.ObjectBytes
	})
	l := recoveredChain{segmentChain: buildSegmentChain(p.summary, start, nil, usable)}
	if p.manifestDamaged || (p.manifest == nil && p.summary.LiveCount == 0 && p.unusableEnd > 0) {
		promised = max(promised, p.unusableEnd)
	} else {
		l.endAtUnfinishedUpload(max(promised, p.unusableEnd))
	}
	l.end = max(start, p.summary.RemoteEnd)
	if n := len(l.segments); n > 0 {
		l.end = l.segments[n-1].End
	}
	if l.end < promised {
		l.lost = append(l.lost, locallog.MissingRange{From: l.end, To: promised})
	}
	return l
}

// firstBase returns the lowest base offset of the listed segment objects.
func (s *storedPartition) firstBase() (first cluster.Offset, found bool) {
	for key := range s.sizes.All() {
		if base, ok := manifest.SegmentBase(key); ok && (!found || base < first) {
			first, found = base, true
		}
	}
	return first, found
}

// endAtUnfinishedUpload drops the segments that follow an unfinished upload. That is the first offset gap, at or
// after from, that is followed only by parallel uploads (manifest.IsOverlappingUpload).
func (r *recoveredChain) endAtUnfinishedUpload(from cluster.Offset) {
	beganInTurn := func(s *candidateSegment) bool { return !manifest.IsOverlappingUpload(s.id()) }
	for gap, lost := range r.lost {
		kept := slices.IndexFunc(r.segments, func(s *candidateSegment) bool { return s.End > lost.From })
		if lost.From < from || kept < 0 || slices.ContainsFunc(r.segments[kept:], beganInTurn) {
			continue
		}
		r.skippedObjects = len(r.segments) - kept
		r.segments = r.segments[:kept]
		r.lost = r.lost[:gap]
		return
	}
}
