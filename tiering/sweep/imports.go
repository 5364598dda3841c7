package sweep

import (
	"context"
	"fmt"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/tiering/manifest"
)

// deleteAbandonedImports deletes the objects uploaded by earlier attempts of a running import. deleteObsoleteObjects
// cannot delete them until the import ends, because it waits for a new manifest and none is written during an import
// (W12).
func (s *Sweeper) deleteAbandonedImports(
	ctx context.Context, tp cluster.TopicPartition, epoch cluster.LeaderEpoch,
) error {
	if sum, _ := s.cfg.Catalog.Summary(tp); !sum.Importing() || sum.DeadCount+sum.StartedCount == 0 {
		return nil
	}
	var left []catalog.Segment
	for seg, err := range s.cfg.Catalog.NonLive(tp, cluster.SegmentID{}) {
		if err != nil {
			return err
		}
		if seg.LeaderEpoch < epoch && mayBeFromAbandonedImport(seg, s.cfg.Expiry.Now().Add(-s.cfg.DeleteDelay)) {
			left = append(left, seg)
		}
	}
	if len(left) == 0 {
		return nil
	}
	if err := s.CheckCatalog(ctx, tp, epoch); err != nil {
		return err
	}
	layout, err := s.cfg.Ownership.Check(ctx)
	if err != nil {
		return err
	}
	manifests, err := manifest.Writer{Store: s.cfg.Store, Layout: layout}.List(ctx, tp)
	if err != nil {
		return fmt.Errorf("list the partition's manifests: %w", err)
	}
	if n := len(manifests); n > 0 {
		left = slices.DeleteFunc(left, func(seg catalog.Segment) bool {
			return seg.LeaderEpoch <= manifests[n-1].Version.LeaderEpoch
		})
	}
	return s.confirmAndDelete(ctx, tp, epoch, left[:min(len(left), deletesPerRoundMax)])
}

// mayBeFromAbandonedImport reports whether a segment may come from an abandoned import of a compacted log, and had
// stopped being live by the given time.
func mayBeFromAbandonedImport(seg catalog.Segment, cutoff time.Time) bool {
	if seg.State == catalog.Started {
		return seg.DeadlineMs <= cutoff.UnixMilli()
	}
	return seg.State == catalog.Replaced && seg.Object.Imported && seg.ChangedMs <= cutoff.UnixMilli()
}
