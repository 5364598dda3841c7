package history

import (
	"context"
	"fmt"
	"math"
	"strings"

	"strandline/internal/cluster"
	"strandline/tiering/inventory"
	"strandline/tiering/manifest"
)

// PastRequest chooses the records of a PastTopic.
type PastRequest struct {
	// Topic is a name or an id.
	Topic  string
	AsOfMs int64
	// UntilMs adds the uploads up to that time, unless it is 0. A compacted topic gets none, because they fit only the
	// objects of their manifest (inventory N1).
	UntilMs int64
	// UploadedOnly leaves out the records that only their timestamps would choose (H1), as a frozen attachment does.
	UploadedOnly bool
}

// BeginWith makes a view the first part of an empty partition.
func (p *PastPartition) BeginWith(v *View) {
	p.Start, p.epoch = v.Start, v.Manifest.WriterEpoch()
	p.add(v)
}

// NoteShortfall adds a loss if the chosen records rely on later ones (H2). It follows the choice.
func (p *PastPartition) NoteShortfall() {
	var chosen inventory.SegmentList
	for _, piece := range p.pieces {
		chosen = append(chosen, piece.segment)
	}
	if s := manifest.ShortfallOf(chosen.Spans, p.end, p.epoch); s.Exists() {
		p.Losses = append(p.Losses, fmt.Errorf("keys may be missing or have older values, because offsets %d to %d "+
			"were compacted before their upload; choose a time before them, or after offset %d", s.From, p.end-1, s.Basis-1))
	}
}

// AddLaterUploads adds what a request takes from the uploads after the partition's view.
func (p *PastPartition) AddLaterUploads(
	ctx context.Context, w manifest.Writer, tp cluster.TopicPartition, r PastRequest, compacted bool,
) error {
	frozen := *p
	return searchHistory(ctx, w, tp, func(h *history) { *p = h.afterView(ctx, frozen, r, compacted) })
}

// ReplacesLostView reports whether the later uploads begin at offset 0, and so hold all that a lost view had.
func (p *PastPartition) ReplacesLostView(r PastRequest) bool {
	return p.whole || (r.UntilMs != 0 && len(p.pieces) > 0 && p.pieces[0].From == 0)
}

// afterView returns p with what a request takes from the uploads after its view.
func (h *history) afterView(ctx context.Context, p PastPartition, r PastRequest, compacted bool) PastPartition {
	lastUploadMs := max(r.AsOfMs, r.UntilMs)
	if !r.UploadedOnly {
		uploadedEnd := max(p.end, h.uploadedEndAt(ctx, lastUploadMs))
		p = h.withEarlierWrites(ctx, p, r.AsOfMs)
		p.ByTimestamp = OffsetRange{min(uploadedEnd, p.end), p.end}
		p.UploadedEnd = max(p.UploadedEnd, p.end)
	}
	if !compacted {
		p = h.extended(ctx, p, r.AsOfMs, r.UntilMs)
		rest := h.extended(ctx, PastPartition{end: p.end, whole: p.whole}, lastUploadMs, math.MaxInt64)
		p.Later = rest.Ranges()
	}
	return p
}

// SetsCompact reports whether topic configs ask for compaction.
func SetsCompact(configs map[string]string) bool {
	return strings.Contains(configs["cleanup.policy"], "compact")
}
