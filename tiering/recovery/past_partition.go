package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

// OffsetRange holds the offsets from From up to, and not including, To.
type OffsetRange struct {
	From cluster.Offset `json:"from"`
	To   cluster.Offset `json:"to"`
}

// PastPartition holds the chosen objects of one partition of a PastTopic.
type PastPartition struct {
	// Start is the log start offset at the chosen time, or 0 if that is unknown.
	Start cluster.Offset
	// LogStart, UploadedEnd and Floor are the latest that the store shows.
	LogStart, UploadedEnd, Floor cluster.Offset
	// Later are the offsets that the uploads after the chosen ones would add.
	Later []OffsetRange
	// CompactedLater says that compaction may have removed records from the added uploads.
	CompactedLater bool
	// Losses name the manifests and objects that are wanted, but are gone or damaged.
	Losses []error

	pieces []piece
	// end is the offset after the last view that was added.
	end cluster.Offset
}

// piece is a segment from an offset on.
type piece struct {
	from    cluster.Offset
	segment *candidateSegment
}

// Objects yields the objects in order, each with the first offset to read in it. No offset comes twice.
func (p *PastPartition) Objects(yield func(cluster.Offset, request.RestoredSegment) bool) {
	for _, piece := range p.pieces {
		if !yield(piece.from, piece.segment.unpack()) {
			return
		}
	}
}

// Ranges returns the offsets that Objects covers.
func (p *PastPartition) Ranges() []OffsetRange {
	ranges := []OffsetRange{}
	for _, piece := range p.pieces {
		if last := len(ranges) - 1; last >= 0 && ranges[last].To == piece.from {
			ranges[last].To = piece.segment.End
		} else {
			ranges = append(ranges, OffsetRange{piece.from, piece.segment.End})
		}
	}
	return ranges
}

// add appends what a view has after the partition's end.
func (p *PastPartition) add(v *View) {
	for _, s := range v.Segments {
		// A recovery extends a segment backwards over the offsets that it has lost. The key has the real base.
		base, _ := manifest.SegmentBase(s.key())
		if from := max(p.end, v.Start, s.Base, base); from < s.End {
			p.pieces = append(p.pieces, piece{from, s})
		}
	}
	p.end = max(p.end, v.End)
}

// searchHistory lists a partition and runs search. It repeats both if the source has deleted a manifest in between.
func searchHistory(ctx context.Context, w manifest.Writer, tp cluster.TopicPartition, search func(*history)) error {
	for listings := 1; ; listings++ {
		l := &partitionListing{tp: tp}
		if err := l.fill(ctx, w, newListingLimit(listedObjectsMax)); err != nil {
			return err
		}
		h := newHistory(w, &l.load().storedPartition)
		search(h)
		if listings == listingsMax || !errors.Is(h.failure, objstore.ErrNotFound) {
			return h.failure
		}
	}
}

// forget frees the manifests in [from, to), which a search has passed.
func (h *history) forget(from, to int) {
	for _, l := range h.listed[from:to] {
		delete(h.read, l.Key)
	}
}

// extended returns p with the uploads of the manifests that were created in (afterMs, untilMs]. Each step takes the
// last manifest that continues p without a gap or a rewrite, or else the next one.
func (h *history) extended(ctx context.Context, p PastPartition, afterMs, untilMs int64) PastPartition {
	p.pieces = slices.Clip(p.pieces)
	next := h.search(ctx, 0, len(h.listed), func(m *manifest.Manifest) bool { return m.CreatedMs > afterMs })
	for next < len(h.listed) && afterMs < untilMs && h.failure == nil {
		beyond := h.search(ctx, next, len(h.listed), func(m *manifest.Manifest) bool {
			return m.Deleted || m.CreatedMs > untilMs || max(m.LogStart, m.LiveStart, m.Floor) > p.end
		})
		i := max(next, beyond-1)
		switch m := h.manifest(ctx, i); {
		case m == nil:
			p.Losses = append(p.Losses, h.damage[h.listed[i].Key])
		case m.CreatedMs > untilMs:
			return p
		case !m.Deleted:
			h.addUploads(ctx, &p, m)
		}
		h.forget(next, i)
		next = i + 1
	}
	return p
}

// addUploads adds those of a manifest's objects that p lacks, and that the store has.
func (h *history) addUploads(ctx context.Context, p *PastPartition, m *manifest.Manifest) {
	v, err := ReadView(ctx, h.w, m)
	if err != nil {
		p.Losses = append(p.Losses, fmt.Errorf("the manifest of %s: %w", timeText(m.CreatedMs), h.asLoss(err)))
		return
	}
	// Without an earlier state to continue, the objects before m may have been deleted before the chosen time.
	continues := p.end > 0 || m.Version == manifest.Version{Sequence: 1}
	if continues && p.end < v.Start && !m.Compacted() {
		for _, s := range h.expiredUploads(ctx, m.Partition, p.end, v) {
			p.add(&View{End: s.End, Segments: segmentList{s}})
		}
	}
	var added segmentList
	for _, s := range v.Segments {
		if s.End <= p.end || h.failure != nil {
			continue
		}
		if err := h.checkObjectsExist(ctx, &View{Segments: segmentList{s}}); err != nil {
			p.Losses = append(p.Losses, h.asLoss(err))
			continue
		}
		added = append(added, s)
	}
	if len(added) > 0 && (setsCompact(m.Configs) || m.Floor > p.end) {
		p.CompactedLater = true
	}
	p.add(&View{Start: v.Start, End: v.End, Segments: added})
}

// expiredUploads returns, in order, the intact uploads that begin between an offset and the start of v. They expired
// before a manifest could list them. Of several with one base offset, the newest counts, as in a recovery.
func (h *history) expiredUploads(
	ctx context.Context, tp cluster.TopicPartition, from cluster.Offset, v *View,
) (found segmentList) {
	for key, size := range h.sizes.All() {
		if base, isSegment := manifest.SegmentBase(key); !isSegment || base < from || base >= v.Start {
			continue
		}
		x, err := segmentobject.OpenIndex(ctx, h.w.Store, key, size)
		if err == nil {
			err = checkIndex(h.w.Layout, tp, key, x)
		}
		if isDamage(err) || errors.Is(err, objstore.ErrArchived) {
			continue
		} else if err != nil {
			h.failure = err
			return nil
		}
		f := x.Footer()
		if !f.Rewritten && !f.Imported && f.End <= v.End && key == h.w.Layout.SegmentKey(tp, f.Base, f.Segment) {
			found = append(found, newCandidate(segmentOfIndex(h.w.Layout, key, x), f.Created.UnixMilli()))
		}
	}
	slices.SortFunc(found, func(a, b *candidateSegment) int {
		return cmp.Or(cmp.Compare(a.Base, b.Base), cmp.Compare(b.rank, a.rank))
	})
	return slices.CompactFunc(found, func(a, b *candidateSegment) bool { return a.Base == b.Base })
}
