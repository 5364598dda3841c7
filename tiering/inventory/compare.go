package inventory

import (
	"context"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/watch"
	"strandline/tiering/manifest"
)

// catchUpTimeout bounds the wait for the metadata in a comparison.
const catchUpTimeout = 20 * time.Second

// CompareWithStore reports whether a partition's objects are newer than its metadata, by the logic of `tier recover`.
// gapEnd is as in ReadObjects.
func CompareWithStore(
	ctx context.Context, w manifest.Writer, meta watch.Watch, catchUp func(context.Context) error,
	tp cluster.TopicPartition, gapEnd cluster.Offset, limit *ListingLimit,
) (ahead bool, _ error) {
	// List first and catch up afterwards. In the other order, an ordinary upload in between would be in the listing but
	// not in the catalog, and the store would seem to be ahead.
	l := &partitionListing{tp: tp}
	defer limit.release(l)
	if err := l.fill(ctx, w, limit); err != nil || l.sizes.Len() == 0 {
		return false, err
	}
	p := l.load()
	catching, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if err := catchUp(catching); err != nil { // afterwards the catalog has every listed upload, unless it is outdated
		return false, err
	}
	known := meta.Catalog()
	if sum, ok := known.Summary(tp); ok {
		p.Summary = sum
	}
	if err := p.ReadManifests(ctx, w); err != nil || p.Summary.Importing() {
		return false, err
	}
	err := p.ReadObjects(ctx, w, known, gapEnd)
	return p.Ahead || p.HasOtherRetention(meta.Image()), err
}

// HasOtherRetention reports whether restored disks may lack a change of the topic's retention or protection that the
// manifest has. The store then counts as ahead, or the leader's next manifest would erase that change before
// `tier recover` has read it. A forced quorum is exempt, because its clients keep writing.
func (p *LoadedPartition) HasOtherRetention(img *image.Image) bool {
	t, exists := img.TopicByID(p.TP.Topic)
	if !exists || !t.Tiered || p.Manifest == nil || !img.RestoreAwaitsRecovery() || img.ForceAwaitsResume() {
		return false
	}
	differs := func(key string) bool { return p.Manifest.Configs[key] != t.Configs[key] }
	return differs(config.ProtectionKey) || slices.ContainsFunc(config.RetentionKeys, differs)
}
