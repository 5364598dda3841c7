package history

import (
	"context"
	"errors"
	"iter"
	"sort"

	"strandline/internal/cluster"
	"strandline/tiering/inventory"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

// original is what a listing has at one base offset: an upload that compaction has not changed, or else damage.
type original struct {
	base cluster.Offset
	// segment is nil if damage is set. Its rank is the time of the upload.
	segment *inventory.CandidateSegment
	damage  error
}

// originals yields, in order, the uploads that may hold offsets in [from, to). It finds them by their footers, because
// retention or compaction may have dropped an upload before any manifest listed it.
func (h *history) originals(ctx context.Context, from, to cluster.Offset) iter.Seq[original] {
	return func(yield func(original) bool) {
		if from >= to {
			return
		}
		for names := h.namesFrom(from); len(names) > 0 && names[0].Base < to; {
			rivals := firstNameAbove(names, names[0].Base)
			o := h.newestOriginal(ctx, names[:rivals])
			names = names[rivals:]
			if h.failure != nil {
				return
			}
			if (o.segment != nil || o.damage != nil) && !yield(o) {
				return
			}
		}
	}
}

// namesFrom returns the listed segment objects by base offset, from the last base at or below an offset on.
func (h *history) namesFrom(offset cluster.Offset) []manifest.SegmentName {
	if h.names == nil {
		h.names = h.sizes.SegmentNames(h.w.Layout.PartitionPrefix(h.tp))
	}
	above := firstNameAbove(h.names, offset)
	if above == 0 {
		return h.names
	}
	return h.names[firstNameAbove(h.names, h.names[above-1].Base-1):]
}

func firstNameAbove(names []manifest.SegmentName, base cluster.Offset) int {
	return sort.Search(len(names), func(i int) bool { return names[i].Base > base })
}

// newestOriginal chooses among objects with one base offset. The newest intact one counts, as in a recovery.
func (h *history) newestOriginal(ctx context.Context, rivals []manifest.SegmentName) original {
	o := original{base: rivals[0].Base}
	for _, name := range rivals {
		key := h.w.Layout.SegmentKey(h.tp, name.Base, name.ID)
		x, err := segmentobject.OpenIndex(ctx, h.w.Store, key, h.sizes.Of(key))
		if err == nil {
			err = inventory.CheckIndex(h.w.Layout, h.tp, key, x)
		}
		if err != nil {
			o.damage = h.asObjectLoss(err)
			continue
		}
		f := x.Footer()
		rival := inventory.NewCandidate(inventory.SegmentOfIndex(h.w.Layout, key, x), f.Created.UnixMilli())
		if isCompacted(rival) || f.Base != name.Base || f.Segment != name.ID {
			continue
		}
		if o.segment == nil || rival.Rank > o.segment.Rank {
			o.segment = rival
		}
	}
	if o.segment != nil {
		o.damage = nil
	}
	return o
}

// asObjectLoss is asLoss for the read of a segment object, which may also be in an archive class.
func (h *history) asObjectLoss(err error) error {
	if errors.Is(err, objstore.ErrArchived) {
		return err
	}
	return h.asLoss(err)
}
