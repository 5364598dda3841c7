package attach

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
	"strandline/tiering/erasure"
	"strandline/tiering/history"
	"strandline/tiering/manifest"
)

var errErasedAndTrimmed = errors.New("the source's copy of the object may lack trimmed records besides the erased ones")

// followErasure makes a branch or a frozen partition list what the source's erasures have made of a missed object (A6).
// If there is no such copy, the reader reports the object as missing, and a later read tries again.
func (f *Follower) followErasure(ctx context.Context, tp cluster.TopicPartition, missedEnd cluster.Offset) {
	err := f.withRetries(ctx, func(ctx context.Context) error { return f.adoptErasure(ctx, tp, missedEnd) })
	if t, exists := f.cfg.Metadata.Image().TopicByID(tp.Topic); exists && err != nil && f.ctx.Err() == nil {
		f.cfg.Logger.Warn("an attached partition lacks an object, and cannot take a replacement from its source",
			"topic", t.Name, "partition", tp.Partition, "end_offset", missedEnd, "error", err)
	}
}

func (f *Follower) adoptErasure(ctx context.Context, tp cluster.TopicPartition, missedEnd cluster.Offset) error {
	if err := f.catchUp(ctx); err != nil {
		return err
	}
	// Read the catalog before the store. If another broker adopts a later copy meanwhile, the generation is refused.
	_, state, exists := f.cfg.Metadata.Image().Partition(tp)
	sum, _ := f.cfg.Metadata.Catalog().Summary(tp)
	ours, found, err := f.cfg.Metadata.Catalog().FindOffset(tp, missedEnd-1)
	if err != nil || !found || !exists {
		return err
	}
	m, err := f.writer().Latest(ctx, tp)
	if err != nil || m == nil || m.Deleted {
		return err
	}
	// ReadView skips the runs that it is given, so it reads only the run with our offsets.
	hasOurs := func(run manifest.RunRef) bool { return run.Base < ours.End && ours.End <= run.End }
	view, err := history.ReadView(ctx, f.writer(), m, slices.DeleteFunc(slices.Clone(m.Runs), hasOurs)...)
	if err != nil {
		return err
	}
	for theirs := range view.Segments.Unpacked {
		if !isErasedCopy(theirs, ours) {
			continue
		}
		// An erasure also drops the records below the source's log start, which this partition may still promise.
		if view.Start > max(sum.LogStart, ours.Base) {
			return fmt.Errorf(
				"%w; in a branch, `strandline topic trim` on this partition with offset %d makes the rest readable",
				errErasedAndTrimmed,
				view.Start,
			)
		}
		_, err = f.cfg.Metadata.Submit(ctx, request.AdoptObjects{
			Partition:   tp,
			LeaderEpoch: state.LeaderEpoch,
			Generation:  sum.Generation,
			LogStart:    sum.LogStart,
			RemoteEnd:   sum.RemoteEnd,
			Segments:    []request.RestoredSegment{theirs},
		})
		return err
	}
	return nil
}

// isErasedCopy reports whether erasures alone have made theirs of ours. The ids rule out compaction, also before an
// erasure, and other records at the same offsets. The count rules out an earlier copy that a recovery has brought back.
func isErasedCopy(theirs request.RestoredSegment, ours catalog.Segment) bool {
	sameOffsets := theirs.Base == ours.Base && theirs.End == ours.End
	sameEpochs := theirs.Object.FirstEpoch == ours.Object.FirstEpoch && theirs.Object.LastEpoch == ours.Object.LastEpoch
	return erasure.IsOutputOf(theirs.ID, ours.ID) && sameOffsets && sameEpochs &&
		theirs.Object.RecordCount <= ours.Object.RecordCount
}
