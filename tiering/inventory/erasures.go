package inventory

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/metadata/watch"
	"strandline/tiering/manifest"
	"strandline/tiering/segmentobject"
)

// An erasure replaces one object with a copy that lacks some records. This file finds the copies that neither the
// catalog nor the manifest knows, and puts them in the place of the objects that still have those records (N5).

// recordSpan names records, whichever object has them. Equal offsets of another history have another leader epoch.
type recordSpan struct {
	base, end cluster.Offset
	lastEpoch cluster.LeaderEpoch
}

func spanOf(s request.RestoredSegment) recordSpan {
	return recordSpan{s.Base, s.End, s.Object.LastEpoch}
}

// unlistedErasures are the outputs of erasures that neither the catalog nor the manifest knows.
type unlistedErasures struct {
	// erasures has the latest output for each span. Its rank is the time of its creation.
	erasures map[recordSpan]*CandidateSegment
	// erasedInputIsGone says that the store lacks a live object of the catalog, and has an erasure's copy of it.
	erasedInputIsGone bool
	// erasedEnd is the end of the last output that the recovery restores, or 0.
	erasedEnd cluster.Offset
}

// isLaterRewrite orders two rewrites of the same records. The ranks must be their times of creation.
func isLaterRewrite(a, b *CandidateSegment) bool {
	x, y := a.Unpack(), b.Unpack()
	return cmp.Or(
		cmp.Compare(x.LeaderEpoch, y.LeaderEpoch),
		cmp.Compare(a.Rank, b.Rank),
		cmp.Compare(y.Object.RecordCount, x.Object.RecordCount),
	) > 0
}

func (s *StoredPartition) noteErasure(output request.RestoredSegment, createdMs int64) {
	// A later leader knew whether the swap had happened. Its manifest omits only what was given up or replaced.
	if s.Manifest != nil && output.LeaderEpoch < s.Manifest.WriterEpoch() {
		return
	}
	if s.erasures == nil {
		s.erasures = map[recordSpan]*CandidateSegment{}
	}
	span, c := spanOf(output), NewCandidate(output, createdMs)
	if rival := s.erasures[span]; rival == nil || isLaterRewrite(c, rival) {
		s.erasures[span] = c
	}
}

// dropOutdatedErasures keeps the outputs that follow the listed object with their records. Where nothing is listed, it
// keeps those from unlistedFrom on.
func (s *StoredPartition) dropOutdatedErasures(
	ctx context.Context, w manifest.Writer, known watch.Catalog, unlistedFrom cluster.Offset,
) error {
	if len(s.erasures) == 0 {
		return nil
	}
	listed, err := s.liveSegments(w.Layout, known)
	if err != nil {
		return err
	}
	listed = append(listed, slices.DeleteFunc(s.Found.List(), isFromFooter)...)
	outputs := maps.Clone(s.erasures)
	maps.DeleteFunc(s.erasures, func(span recordSpan, _ *CandidateSegment) bool { return span.base < unlistedFrom })
	for input := range listed.Unpacked {
		span := spanOf(input)
		output := outputs[span]
		if output == nil {
			continue
		}
		follows, err := s.followsListed(ctx, w, output, input)
		if err != nil {
			return err
		}
		if !follows {
			delete(s.erasures, span)
			continue
		}
		s.erasures[span] = output
		if input.End <= s.Summary.RemoteEnd && s.Sizes.Of(input.Key) != input.Object.ObjectBytes {
			s.erasedInputIsGone = true
		}
	}
	return nil
}

func isFromFooter(c *CandidateSegment) bool { return c.Rank != inManifestRank }

// followsListed reports whether an output may be a copy of a listed object. Otherwise it is from an earlier erasure,
// and may have records that a later one has removed.
func (s *StoredPartition) followsListed(
	ctx context.Context, w manifest.Writer, output *CandidateSegment, listed request.RestoredSegment,
) (bool, error) {
	hasFewerRecords := output.Unpack().Object.RecordCount < listed.Object.RecordCount
	if !hasFewerRecords || !listed.Object.Rewritten {
		return hasFewerRecords, nil
	}
	x, err := segmentobject.ReadIndex(ctx, w.Store, listed.Key, listed.Object)
	if IsDamage(err) { // as when it was deleted after the swap
		return true, nil
	} else if err != nil {
		return false, err
	}
	return isLaterRewrite(output, NewCandidate(listed, x.Footer().Created.UnixMilli())), nil
}

// liveSegments returns the catalog's segments that the recovery continues.
func (s *StoredPartition) liveSegments(l manifest.Layout, known watch.Catalog) (live SegmentList, _ error) {
	if s.Summary.LiveCount == 0 { // also if the manifest replaces the catalog's segments
		return nil, nil
	}
	for seg, err := range known.Live(s.TP, 0) {
		if err != nil {
			return nil, err
		}
		if seg.End <= s.Summary.RemoteEnd {
			live = append(live, NewCandidate(segmentToRestore(l, manifest.FromCatalog(seg)), 0))
		}
	}
	return live, nil
}

// withErasures replaces, in the candidates, all objects of each erased span with the erasure's output.
func (s *StoredPartition) withErasures(candidates SegmentList) SegmentList {
	if len(s.erasures) == 0 {
		return candidates
	}
	candidates = slices.DeleteFunc(candidates, func(c *CandidateSegment) bool {
		return s.erasures[spanOf(c.Unpack())] != nil
	})
	return slices.AppendSeq(candidates, maps.Values(s.erasures))
}

// adoptErasures makes the chain a new generation if it has an unlisted output, or if one replaces an object of the
// catalog. Only a new generation can raise the floor. It replaces the catalog's whole list, so the chain also gets the
// catalog's segments.
func (p *LoadedPartition) adoptErasures(l manifest.Layout, known watch.Catalog) error {
	if len(p.erasures) == 0 {
		return nil
	}
	all, err := p.liveSegments(l, known)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(c *CandidateSegment) bool { return c.End <= p.Start })
	for i, c := range all {
		all[i] = cmp.Or(p.erasures[spanOf(c.Unpack())], c)
	}
	all = append(all, p.Segments...)
	outputs := map[cluster.SegmentID]bool{}
	for _, c := range p.erasures {
		outputs[c.ID()] = true
	}
	for _, c := range all {
		if outputs[c.ID()] {
			p.erasedEnd = c.End
		}
	}
	if p.erasedEnd > 0 {
		p.Segments, p.BatchBase = all, all[0].Base
		p.relying, p.Summary.LiveCount, p.Summary.LiveBytes = nil, 0, 0 // the chain now has those segments
	}
	return nil
}
