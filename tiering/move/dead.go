package move

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

// removeDead deletes the target's segments that the source has deleted and that the copied manifest shows as expired
// or replaced. The catalog has forgotten them, so the broker would never delete them. It returns their number.
func (p *partitionCopy) removeDead(ctx context.Context, s sourceManifests) (int64, error) {
	segments, err := p.deadSegmentKeys(ctx, s.newest, p.earlierSegments)
	if err != nil {
		return 0, err
	}
	manifests, err := p.deadManifestKeys(ctx, s, len(segments) > 0)
	if err != nil {
		return 0, err
	}
	for _, keys := range [][]string{manifests, segments} { // no manifest outlasts its objects (C1)
		if len(keys) == 0 {
			continue
		}
		if err := p.to.Delete(ctx, keys...); err != nil {
			return 0, err
		}
	}
	return int64(len(segments)), nil
}

// deadManifestKeys picks from the manifests that only the target has. A manifest that is older than the copied one may
// list the dead segments, so it is deleted whenever segments are. A newer manifest is deleted only if it marks the
// topic's deletion, which the source has undone.
func (p *partitionCopy) deadManifestKeys(
	ctx context.Context, s sourceManifests, segmentsGo bool,
) (keys []string, _ error) {
	for _, name := range p.earlierManifests {
		if has(s.listed, name) {
			continue
		}
		dead := segmentsGo
		if name > s.name {
			m, err := p.to.manifests().Read(ctx, p.to.key(name))
			if err != nil && !errors.Is(err, manifest.ErrCorrupt) {
				return nil, err
			}
			dead = m != nil && m.Deleted
		}
		if dead {
			keys = append(keys, p.to.key(name))
		}
	}
	return keys, nil
}

// deadSegmentKeys returns the target's keys of the named segments that a copied manifest shows as expired or replaced.
func (b *batch) deadSegmentKeys(ctx context.Context, m *manifest.Manifest, names []string) (keys []string, _ error) {
	var live []manifest.Segment
	if m.Compacted() && len(names) > 0 {
		for s, err := range b.to.manifests().LiveSegments(ctx, m) {
			if err != nil {
				// An object counts as replaced only by a segment in this list. So a short list leaves dead objects in the
				// target, but never deletes a live one.
				break
			}
			live = append(live, s)
		}
	}
	for _, name := range names {
		base, ok := manifest.SegmentBase(name)
		dead := ok && base < m.LiveStart
		i, _ := slices.BinarySearchFunc(live, base+1, func(s manifest.Segment, end cluster.Offset) int {
			return cmp.Compare(s.End, end)
		})
		if ok && !dead && i < len(live) {
			var err error
			if dead, err = b.replacedBy(ctx, name, live[i]); err != nil {
				return nil, err
			}
		}
		if dead {
			keys = append(keys, b.to.key(name))
		}
	}
	return keys, nil
}

// replacedBy reports whether the named object in the target store was replaced by the live segment that covers its
// base offset. It returns false if the object is newer than that segment: the object may then be the only copy of a
// rewrite that the manifest does not list yet. It also returns false while the target lacks that segment, which may be
// damaged in the source.
func (b *batch) replacedBy(ctx context.Context, name string, live manifest.Segment) (bool, error) {
	if b.to.layout.Relocate(live.Key) == b.to.key(name) {
		return false, nil
	}
	old, err := segmentCreatedAt(ctx, b.to, b.to.key(name), b.to.sizes.Of(name))
	var successor time.Time
	if err == nil {
		successor, err = segmentCreatedAt(ctx, b.to, b.to.layout.Relocate(live.Key), live.Object.ObjectBytes)
	}
	if errors.Is(err, segmentobject.ErrCorrupt) || errors.Is(err, objstore.ErrNotFound) {
		return false, nil
	}
	return err == nil && !old.After(successor), err
}

func segmentCreatedAt(ctx context.Context, store objstore.Store, key string, bytes int64) (time.Time, error) {
	x, err := segmentobject.OpenIndex(ctx, store, key, bytes)
	if err != nil {
		return time.Time{}, err
	}
	return x.Footer().Created, nil
}
