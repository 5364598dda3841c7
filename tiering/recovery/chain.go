package recovery

import (
	"cmp"
	"slices"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
)

// segmentChain is the consecutive segments to add to a partition's catalog, and the offsets that are lost.
type segmentChain struct {
	start cluster.Offset // the log start offset
	// batchBase is the offset at which uploads resume, if start is beyond the remote end offset.
	batchBase cluster.Offset
	segments  segmentList
	lost      []locallog.MissingRange
}

// each is the chain's segmentSource.
func (c segmentChain) each(add func(request.RestoredSegment) error) error {
	for s := range c.segments.unpacked {
		if err := add(s); err != nil {
			return err
		}
	}
	return nil
}

// buildSegmentChain selects the candidate objects that extend the catalog from its remote end offset. localBases are
// the base offsets of the local segments. The catalog allows no offset gaps (I4), so a segment that follows lost
// offsets is extended backwards to cover them.
func buildSegmentChain(
	sum catalog.Summary, start cluster.Offset, localBases []cluster.Offset, found segmentList,
) segmentChain {
	c := segmentChain{start: start, batchBase: start}
	for _, base := range localBases {
		if base <= start {
			c.batchBase = max(base, sum.RemoteEnd)
		}
	}
	slices.SortFunc(found, func(a, b *candidateSegment) int {
		return cmp.Or(cmp.Compare(a.Base, b.Base), cmp.Compare(b.rank, a.rank))
	})
	c.segments = slices.Grow(c.segments, len(found))
	end, epoch := sum.RemoteEnd, sum.LastEpoch
	for _, candidate := range found {
		s := candidate.unpack()
		if s.Base < end || s.End <= start || s.Object.FirstEpoch < epoch {
			continue
		}
		if from := max(end, start); s.Base > from {
			if len(localBases) > 0 && s.Base > localBases[0] {
				break // the local log has the remaining offsets
			}
			c.lost = append(c.lost, locallog.MissingRange{From: from, To: s.Base})
			s.Base = from
			candidate = newCandidate(s, 0) // without inManifestRank, since it differs from the manifest's entry
		}
		c.segments = append(c.segments, candidate)
		c.batchBase = c.segments[0].Base
		end = s.End
		epoch = s.Object.LastEpoch
	}
	if from := max(end, start); len(localBases) > 0 && localBases[0] > from {
		c.lost = append(c.lost, locallog.MissingRange{From: from, To: localBases[0]})
	}
	return c
}
