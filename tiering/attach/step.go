package attach

import (
	"context"
	"errors"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/history"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

const (
	// stepTimeout bounds a step. One that has a long list to adopt keeps its progress, and the next step goes on.
	stepTimeout = 2 * time.Minute
	// stepAttemptsMax bounds how often a step starts again because the store or the catalog changed under it.
	stepAttemptsMax = 5
)

// Reasons for which a partition waits, apart from history.ErrSourceDiffers and the errors of the store and of
// manifests.
var (
	ErrDeletedAtSource = errors.New("the source has deleted the topic; it is followed again if the source recovers it")
	ErrGoneFromSource  = errors.New(
		"the store has no manifest of the partition any more, so the source has deleted the topic")
	ErrUploadsOff = errors.New("the source has switched the topic's tier or uploads off")
	ErrCatchesUp  = errors.New(
		"the source's newest objects lack compacted values; they are followed once its uploads have caught up")
)

// position is the last manifest that a partition has adopted, and the catalog's generation after that.
type position struct {
	version    manifest.Version
	generation int64
	runs       []manifest.RunRef // the catalog lists their segments while it has that generation
}

// withRetries runs a step, and again if the store or the catalog has changed under it.
func (f *Follower) withRetries(ctx context.Context, step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	for attempt := 1; ; attempt++ {
		err := step(ctx)
		overtaken := errors.Is(err, objstore.ErrNotFound) || errors.Is(err, request.ErrInvalidSegmentState) ||
			errors.Is(err, request.ErrFencedLeaderEpoch) ||
			errors.Is(err, request.ErrNotController) || errors.Is(err, request.ErrOutcomeUnknown)
		if !overtaken || attempt == stepAttemptsMax {
			return err
		}
		if err := f.catchUp(ctx); err != nil {
			return err
		}
	}
}

// step makes a partition list the objects of the source's newest manifest.
func (f *Follower) step(ctx context.Context, tp cluster.TopicPartition, at *position) error {
	// Read the catalog before the store. The listing is then at least as late as any that has led to this generation.
	sum, known := f.cfg.Metadata.Catalog().Summary(tp)
	w := f.writer()
	listed, err := w.ListFrom(ctx, tp, at.version)
	if err == nil && len(listed) == 0 && at.version != (manifest.Version{}) {
		listed, err = w.List(ctx, tp) // a store that was put back from a copy has earlier versions
	}
	switch {
	case err != nil:
		return err
	case len(listed) == 0 && known:
		return ErrGoneFromSource
	case len(listed) == 0:
		return nil // nothing was uploaded yet
	}
	newest := listed[len(listed)-1]
	if at.generation != sum.Generation {
		at.runs = nil // another broker, or a step that failed, has changed the list
	} else if at.version == newest.Version {
		return nil
	}
	m, err := w.Read(ctx, newest.Key)
	if err != nil {
		return err
	}
	if m.Deleted {
		return ErrDeletedAtSource // its version is not kept: an undelete removes it, and goes on below it
	}
	view, err := history.ReadView(ctx, w, m, at.runs...)
	if err != nil {
		return err
	}
	if view.Shortfall().Exists() {
		return ErrCatchesUp
	}
	generation, err := history.AdoptView(ctx, f.cfg.Store, f.cfg.Metadata, tp, sum.Generation, view)
	if err == nil {
		*at = position{newest.Version, generation, m.Runs}
	}
	return err
}
