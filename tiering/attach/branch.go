package attach

import (
	"context"
	"errors"
	"math"

	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/location"
	"strandline/tiering/objstore"
)

// skipExpired moves a branch's log start offset to the source's, if that passes a missed object. It never passes the
// branch's own records. If the start stays, the reader reports the object as missing, and a later read tries again.
func (f *Follower) skipExpired(ctx context.Context, tp cluster.TopicPartition, missedEnd cluster.Offset) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	start, err := f.sourceLogStart(ctx, tp)
	if err == nil && start >= missedEnd {
		err = f.advanceBranchStart(ctx, tp, start)
	}
	if t, exists := f.cfg.Metadata.Image().TopicByID(tp.Topic); exists && err != nil && f.ctx.Err() == nil {
		f.cfg.Logger.Warn("a branch lacks an inherited object, and cannot follow its source's log start offset",
			"topic", t.Name, "partition", tp.Partition, "error", err)
	}
}

// sourceLogStart returns the first offset that the source still has. That is past every offset if it has deleted the
// topic.
func (f *Follower) sourceLogStart(ctx context.Context, tp cluster.TopicPartition) (cluster.Offset, error) {
	m, err := f.writer().Latest(ctx, tp)
	for attempt := 1; errors.Is(err, objstore.ErrNotFound) && attempt < stepAttemptsMax; attempt++ {
		m, err = f.writer().Latest(ctx, tp) // the source has just replaced the manifest
	}
	switch {
	case err != nil:
		return 0, err
	case m == nil: // an empty mount point has no manifests either, and the move cannot be undone
		img := f.cfg.Metadata.Image()
		_, err := location.ReadSource(ctx, f.cfg.Store, img.ClusterID(), img.AttachedLocation(), callTimeout)
		return math.MaxInt64, err
	case m.Deleted:
		return math.MaxInt64, nil
	}
	return max(m.LogStart, m.LiveStart), nil
}

func (f *Follower) advanceBranchStart(
	ctx context.Context, tp cluster.TopicPartition, sourceStart cluster.Offset,
) error {
	if err := f.catchUp(ctx); err != nil {
		return err
	}
	t, state, exists := f.cfg.Metadata.Image().Partition(tp)
	sum, _ := f.cfg.Metadata.Catalog().Summary(tp)
	start := min(sourceStart, sum.RemoteEnd)
	if !exists || start <= sum.LogStart {
		return nil
	}
	if _, err := f.cfg.Metadata.Submit(ctx, request.AdvanceLogStart{
		Partition:   tp,
		LeaderEpoch: state.LeaderEpoch,
		Offset:      start,
		BatchBase:   start,
	}); err != nil {
		return err
	}
	f.cfg.Logger.Warn("the source has deleted records that this branch inherited; the partition now starts after them",
		"topic", t.Name, "partition", tp.Partition, "old_log_start_offset", sum.LogStart, "log_start_offset", start)
	return nil
}
