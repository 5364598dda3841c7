package history

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/inventory"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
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
	// ByTimestamp spans the offsets that only their timestamps have chosen (H1). It may be empty.
	ByTimestamp OffsetRange
	// ReachesTime says that the store has a record stamped after the chosen time, so further uploads would add nothing.
	ReachesTime bool
	// Later are the offsets that the uploads after the chosen ones would add.
	Later []OffsetRange
	// CompactedLater says that compaction may have removed records from the added uploads.
	CompactedLater bool
	// Losses name the manifests and objects that are wanted, but are gone or damaged.
	Losses []error

	pieces []piece
	// end is the offset after the last view that was added.
	end cluster.Offset
	// epoch is the leader epoch that wrote the first view's manifest, or 0.
	epoch cluster.LeaderEpoch
	// whole says that the chosen time precedes all manifests, and that the uploads from offset 0 on make up for that.
	whole bool
}

// piece is a range of a segment's offsets.
type piece struct {
	OffsetRange
	segment *inventory.CandidateSegment
}

// Objects yields the objects in order, each with the offsets to read in it. No offset comes twice.
func (p *PastPartition) Objects(yield func(OffsetRange, request.RestoredSegment) bool) {
	for i := 0; i < len(p.pieces); i++ {
		joined := p.pieces[i]
		if i+1 < len(p.pieces) && p.pieces[i+1].continues(joined) {
			i++
			joined.To = p.pieces[i].To
		}
		if !yield(joined.OffsetRange, joined.segment.Unpack()) {
			return
		}
	}
}

// continues reports whether p is the rest of an object that was cut at the chosen time.
func (p piece) continues(before piece) bool {
	return p.From == before.To && p.segment.ID() == before.segment.ID()
}

// Ranges returns the offsets that Objects covers.
func (p *PastPartition) Ranges() []OffsetRange {
	ranges := []OffsetRange{}
	for _, piece := range p.pieces {
		if last := len(ranges) - 1; last >= 0 && ranges[last].To == piece.From {
			ranges[last].To = piece.To
		} else {
			ranges = append(ranges, piece.OffsetRange)
		}
	}
	return ranges
}

// add appends what a view has after the partition's end.
func (p *PastPartition) add(v *View) {
	for _, s := range v.Segments {
		// A recovery extends a segment backwards over the offsets that it has lost. The key has the real base.
		base, _ := manifest.SegmentBase(s.Key())
		offsets := OffsetRange{max(p.end, v.Start, s.Base, base), min(s.End, v.End)}
		if offsets.From < offsets.To {
			p.pieces = append(p.pieces, piece{offsets, s})
		}
	}
	p.end = max(p.end, v.End)
}

// searchHistory lists a partition and runs search. It repeats both if the source has deleted a manifest in between.
func searchHistory(ctx context.Context, w manifest.Writer, tp cluster.TopicPartition, search func(*history)) error {
	for listings := 1; ; listings++ {
		p, err := inventory.ListPartition(ctx, w, tp)
		if err != nil {
			return err
		}
		h := newHistory(w, &p.StoredPartition)
		search(h)
		if listings == inventory.ListingsMax || !errors.Is(h.failure, objstore.ErrNotFound) {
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

// firstAfter returns the index of the first manifest that was created after a time.
func (h *history) firstAfter(ctx context.Context, unixMillis int64) int {
	return h.search(ctx, 0, len(h.listed), func(m *manifest.Manifest) bool { return m.CreatedMs > unixMillis })
}

// uploadedEndAt returns the remote end offset at a time, or 0 if no manifest tells it.
func (h *history) uploadedEndAt(ctx context.Context, unixMillis int64) cluster.Offset {
	if next := h.firstAfter(ctx, unixMillis); next > 0 {
		if m := h.manifest(ctx, next-1); m != nil {
			return m.RemoteEnd
		}
	}
	return 0
}

// extended returns p with the uploads of the manifests that were created in (afterMs, untilMs]. Each step takes the
// last manifest that continues p without a gap or a rewrite, or else the next one.
func (h *history) extended(ctx context.Context, p PastPartition, afterMs, untilMs int64) PastPartition {
	p.pieces = slices.Clip(p.pieces)
	next := h.firstAfter(ctx, afterMs)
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
		p.Losses = append(p.Losses, fmt.Errorf("the manifest of %s: %w", TimeText(m.CreatedMs), h.asLoss(err)))
		return
	}
	// Without an earlier state to continue, the objects before m may have been deleted before the chosen time.
	continues := p.end > 0 || p.whole || m.Version == manifest.Version{Sequence: 1}
	if continues {
		for o := range h.originals(ctx, p.end, v.Start) { // they expired before a manifest could list them
			if s := o.segment; s != nil && s.End <= v.End {
				p.add(&View{End: s.End, Segments: inventory.SegmentList{s}})
			}
		}
	}
	var added inventory.SegmentList
	for _, s := range v.Segments {
		if s.End <= p.end || h.failure != nil {
			continue
		}
		if err := h.checkObjectsExist(ctx, &View{Segments: inventory.SegmentList{s}}); err != nil {
			p.Losses = append(p.Losses, h.asLoss(err))
			continue
		}
		added = append(added, s)
	}
	if len(added) > 0 && (SetsCompact(m.Configs) || slices.ContainsFunc(added, isCompacted)) {
		p.CompactedLater = true
	}
	p.add(&View{Start: v.Start, End: v.End, Segments: added})
}
