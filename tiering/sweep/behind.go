package sweep

import (
	"context"
	"errors"
	"fmt"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/tiering/manifest"
)

// ErrCatalogBehind means that a compacted partition's manifest in the store is newer than the catalog (W11).
var ErrCatalogBehind = errors.New("the metadata is older than the store")

// checkCatalogNotBehind returns an error if the latest manifest, which may be nil, is newer than the catalog.
func checkCatalogNotBehind(latest *manifest.Manifest, sum catalog.Summary) error {
	if latest == nil || !latest.AheadOf(sum) {
		return nil
	}
	return fmt.Errorf(
		"%w: the partition's manifest has generation %d up to offset %d, the catalog has generation %d up to %d, so nothing is rewritten or deleted; "+
			"run `strandline tier recover --execute`",
		ErrCatalogBehind,
		latest.Generation,
		latest.RemoteEnd,
		sum.Generation,
		sum.RemoteEnd,
	)
}

// CheckCatalog returns nil if the leader of this epoch may replace objects of a partition. It refuses if the catalog is
// older than the manifest: replacements would raise the catalog's generation counter and hide that the metadata is
// outdated. Once this epoch has written a manifest, it sends no request to the store.
func (s *Sweeper) CheckCatalog(ctx context.Context, tp cluster.TopicPartition, epoch cluster.LeaderEpoch) error {
	if _, written := s.latestManifestCoverage(tp, epoch); written {
		return nil
	}
	layout, err := s.cfg.Ownership.Check(ctx)
	if err != nil {
		return err
	}
	m, err := manifest.Writer{Store: s.cfg.Store, Layout: layout}.Latest(ctx, tp)
	if err != nil && !errors.Is(err, manifest.ErrCorrupt) { // a damaged manifest gets replaced
		return fmt.Errorf("read the partition's manifest: %w", err)
	}
	if sum, _ := s.cfg.Catalog.Summary(tp); checkCatalogNotBehind(m, sum) == nil {
		return nil
	}
	if err := s.confirmLeader(ctx, tp, epoch); err != nil { // a later leader may have written the manifest
		return err
	}
	sum, _ := s.cfg.Catalog.Summary(tp)
	return checkCatalogNotBehind(m, sum)
}
