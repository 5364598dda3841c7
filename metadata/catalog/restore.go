package catalog

import (
	"cmp"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// ResetEvent marks all live segments as Replaced, so that the segments listed in a newer manifest can be restored,
// starting at offset Base, or so that whole logs can take their place. It has no effect if the catalog already has
// the Generation.
type ResetEvent struct {
	LeaderEpoch cluster.LeaderEpoch
	Generation  int64
	Floor, Base cluster.Offset
}

// RestoredEvent appends an object that was found in the store as the last live segment,
// whatever state the catalog had for it.
type RestoredEvent struct {
	LeaderEpoch cluster.LeaderEpoch
	Segment     request.RestoredSegment
}

func (e ResetEvent) epoch() cluster.LeaderEpoch    { return e.LeaderEpoch }
func (e RestoredEvent) epoch() cluster.LeaderEpoch { return e.LeaderEpoch }

func applyReset(ctx Context, sum Summary, r Reader, ev ResetEvent) (Edit, error) {
	switch {
	case ev.Generation == sum.Generation:
		return Edit{Summary: sum}, nil
	case ev.Generation < sum.Generation || ev.Floor < 0 || ev.Base < 0:
		return Edit{}, request.Refuse(request.ErrInvalidRequest,
			"generation %d from offset %d with floor %d cannot follow generation %d",
			ev.Generation, ev.Base, ev.Floor, sum.Generation)
	}
	e, err := retireAllSegments(ctx, sum, r, ev.Generation, ev.Base)
	e.Summary.Floor = ev.Floor
	return e, err
}

func applySegmentRestored(ctx Context, sum Summary, r Reader, ev RestoredEvent) (Edit, error) {
	found := ev.Segment
	old, known, err := r.Segment(found.ID)
	switch {
	case err != nil:
		return Edit{}, err
	case known && old.State == Live:
		return Edit{Summary: sum}, nil
	case sum.Importing():
		return Edit{}, errImporting()
	case found.End <= found.Base || found.Key == "":
		return Edit{}, request.Refuse(request.ErrInvalidRequest,
			"segment [%d, %d) under key %q is not well formed", found.Base, found.End, found.Key)
	case found.End <= sum.LogStart && found.Base == sum.RemoteEnd:
		// The segment has expired since the manifest was written. Skip it, but advance RemoteEnd so the next segment fits.
		sum.RemoteEnd = found.End
		return Edit{Summary: sum, Changed: true}, nil
	case found.End <= sum.LogStart:
		return Edit{Summary: sum}, nil
	}
	if err := checkUploadExtendsRemoteLog(sum, found.SegmentSpan, ev.LeaderEpoch, false); err != nil {
		return Edit{}, err
	}
	e := Edit{Summary: sum, OnlyNew: !known}
	if known {
		e.Summary.addToTotals(old, -1)
	}
	err = e.appendLiveSegment(ctx, Segment{
		SegmentSpan: found.SegmentSpan,
		StartEpoch:  ev.LeaderEpoch,
		Object:      found.Object,
		DeadlineMs:  ctx.NowMs,
		UploadedMs:  cmp.Or(found.UploadedMs, ctx.NowMs),
		FilteredAt:  found.FilteredAt,
		Generation:  found.Generation,
	}, ev.LeaderEpoch)
	if err != nil {
		return Edit{}, err
	}
	return e, nil
}

// WithPlaceholderOffsets gives an obsolete object placeholder offsets and epochs, so that it can be appended to the
// catalog and then marked Replaced for deletion. The real end offset is saved in FilteredAt, which replaced segments do
// not otherwise use. LeaderEpoch is set to NoLeaderEpoch to show that the offsets are placeholders.
func WithPlaceholderOffsets(
	s request.RestoredSegment, base, end cluster.Offset, epoch cluster.LeaderEpoch,
) request.RestoredSegment {
	s.FilteredAt = s.End
	s.Base, s.End = base, end
	s.LeaderEpoch = cluster.NoLeaderEpoch
	s.Object.FirstEpoch = epoch
	s.Object.LastEpoch = epoch
	return s
}

// ObjectLastOffset returns the real last offset of the segment's object. keyBaseOffset is the base offset in the
// object's key. It returns NoOffset if an earlier release stored placeholder offsets for the object without saving the
// real ones.
func (s Segment) ObjectLastOffset(keyBaseOffset cluster.Offset) cluster.Offset {
	switch {
	case s.State == Replaced && s.LeaderEpoch == cluster.NoLeaderEpoch:
		return s.FilteredAt - 1
	case s.State == Replaced && (s.Base != keyBaseOffset || s.DeadlineMs == s.ChangedMs):
		return cluster.NoOffset
	}
	return s.End - 1
}
