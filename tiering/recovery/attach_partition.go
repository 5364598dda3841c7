package recovery

import (
	"context"
	"errors"
	"fmt"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/history"
	"strandline/tiering/inventory"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// plannedChoice is what a plan keeps of a ViewChoice (inventory N4). Its manifests are headers, and its view has no
// segments.
type plannedChoice struct {
	history.ViewChoice
	inventory.SegmentTotals
	manifest  inventory.ManifestRef
	lastEpoch cluster.LeaderEpoch
	// lostAtSource are the view's offsets that the source has lost in a recovery.
	lostAtSource []locallog.MissingRange
	shortfall    manifest.Shortfall
	// objectsFollow is set if the store has objects after the view.
	objectsFollow bool
}

// condenseChoice drops the lists of segments. sizes is the partition's listing.
func condenseChoice(c *history.ViewChoice, sizes manifest.Sizes) *plannedChoice {
	out := &plannedChoice{ViewChoice: *c}
	out.Present = inventory.HeaderOf(c.Present)
	out.Final = inventory.HeaderOf(c.Final)
	out.Later = inventory.HeaderOf(c.Later)
	for key := range sizes.All() {
		if base, isSegment := manifest.SegmentBase(key); isSegment && base >= c.End() {
			out.objectsFollow = true
			break
		}
	}
	v := c.View
	if v == nil {
		return out
	}
	out.View = &history.View{Manifest: inventory.HeaderOf(v.Manifest), Start: v.Start, End: v.End}
	out.SegmentTotals = inventory.TotalsOf(v.Segments.Unpacked)
	out.manifest = inventory.RefOf(v.Manifest)
	out.lastEpoch = v.LastEpoch()
	out.shortfall = v.Shortfall()
	for _, s := range v.Segments {
		// A recovery extends a segment backwards over the offsets that it has lost.
		if base, _ := manifest.SegmentBase(s.Key()); base > max(s.Base, v.Start) {
			out.lostAtSource = append(out.lostAtSource, locallog.MissingRange{From: max(s.Base, v.Start), To: base})
		}
	}
	return out
}

// describeView enters a view in the plan.
func (p *PlanPartition) describeView(v *history.View, t inventory.SegmentTotals) {
	p.Start, p.End = v.Start, v.End
	p.Objects, p.Bytes = t.Objects, t.Bytes
	p.View.ManifestMs = v.Manifest.CreatedMs
	p.View.NewestMs = t.NewestMs
}

// attachPartition puts a partition's view into the catalog, and updates out to what was attached.
func (s *Service) attachPartition(
	ctx context.Context, j *job, p *attachPlanner, t *foundTopic, out *PlanPartition,
) error {
	defer s.hook("attach.partition")
	tp := cluster.TopicPartition{Topic: t.ID, Partition: out.Partition}
	c := p.choice(tp)
	if c.View == nil && p.modeFor(t.Name) == config.AttachFollowed {
		return nil
	} else if c.View == nil {
		return s.adopt(ctx, j, tp, nil)
	}
	view, producer, err := j.reloadView(ctx, s.writer(j, p.owner), c, t.Name)
	if err != nil {
		return err
	}
	if producer > 0 { // a branch continues above the producer ids of the later view too (attach A5)
		if _, err := s.submit(ctx, request.RaiseCounters{NextProducerID: producer + inventory.ProducerIDGap}); err != nil {
			return err
		}
	}
	out.describeView(view, inventory.TotalsOf(view.Segments.Unpacked))
	return s.adopt(ctx, j, tp, view)
}

// reloadView reads a planned view again. If a running source has replaced its manifest, it chooses anew, and refuses
// a loss. For a branch it then also returns the highest producer id of the new view.
func (r Request) reloadView(
	ctx context.Context, w manifest.Writer, planned *plannedChoice, topic string,
) (view *history.View, _ cluster.ProducerID, _ error) {
	m, err := planned.manifest.Read(ctx, w)
	if err == nil {
		view, err = history.ReadView(ctx, w, m)
	}
	if !errors.Is(err, objstore.ErrNotFound) {
		return view, 0, err
	}
	p, err := inventory.ListPartition(ctx, w, planned.manifest.TP)
	if err != nil {
		return nil, 0, err
	}
	switch c, err := r.chooseStart(ctx, w, p, topic); {
	case err != nil:
		return nil, 0, err
	case c.Lost != nil:
		return nil, 0, fmt.Errorf("%w: %w", inventory.ErrStoreChanged, c.Lost)
	case c.View == nil || c.End() < planned.End():
		return nil, 0, fmt.Errorf("%w: no manifest reaches offset %d", inventory.ErrStoreChanged, planned.End())
	case c.View.Shortfall().Exists() && !planned.shortfall.Exists():
		return nil, 0, fmt.Errorf("%w: the source's uploads now catch up", inventory.ErrStoreChanged)
	default:
		return c.View, p.Producer, nil
	}
}

// adopt makes the catalog list a view, and keeps trying while it makes progress. A nil view empties the partition,
// because an interrupted run may have listed a part of what is lost now.
func (s *Service) adopt(ctx context.Context, j *job, tp cluster.TopicPartition, view *history.View) error {
	retriable := func(err error) bool {
		overtaken := errors.Is(err, request.ErrInvalidSegmentState) || errors.Is(err, request.ErrFencedLeaderEpoch)
		return overtaken || inventory.IsControllerChange(err)
	}
	meta := &reportingMetadata{Watch: s.cfg.Metadata, job: j}
	// An attempt has no time limit of its own, because the next would first compare all that it has adopted.
	attempt := func(context.Context) error {
		sum, _ := meta.Catalog().Summary(tp)
		v := view
		if v == nil {
			v = &history.View{Start: sum.RemoteEnd, End: sum.RemoteEnd}
		}
		_, err := history.AdoptView(ctx, s.cfg.Store, meta, tp, sum.Generation, v)
		if retriable(err) {
			catching, cancel := context.WithTimeout(ctx, attemptTimeout)
			defer cancel()
			_ = s.cfg.CatchUp(catching) // if this fails, the next attempt does too
		}
		return err
	}
	for {
		before := meta.objects
		err := retry(ctx, retriable, attempt)
		if err == nil && view != nil { // an earlier run may have adopted a part
			all := inventory.TotalsOf(view.Segments.Unpacked)
			j.advance(all.Objects-meta.objects, all.Bytes-meta.bytes)
		}
		if !retriable(err) || meta.objects == before {
			return err
		}
	}
}
