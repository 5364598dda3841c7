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

// removeDeadSegments deletes the target's segments that the source has deleted and
// that the source's manifest shows as expired or replaced. The catalog has forgotten
// them, so the broker would never delete them.
func (b *batch) removeDeadSegments(ctx context.Context) (int64, error) {
	gone := map[cluster.TopicPartition][]string{}
	for name := range b.to.sizes.All() {
		tp, kind, _ := b.to.layout.ParseKey(b.to.key(name))
		if _, kept := b.from.sizes.Lookup(name); !kept && kind == manifest.SegmentObject {
			gone[tp] = append(gone[tp], name)
		}
	}
	var keys []string
	for tp, names := range gone {
		dead, err := b.deadSegmentKeys(ctx, tp, names)
		if err != nil {
			return 0, err
		}
		keys = append(keys, dead...)
	}
	if len(keys) == 0 {
		return 0, nil
	}
	return int64(len(keys)), b.to.Delete(ctx, keys...)
}

// deadSegmentKeys returns the target's keys of a partition's expired or replaced
// segments. Without a readable manifest none counts as dead.
func (b *batch) deadSegmentKeys(
	ctx context.Context, tp cluster.TopicPartition, names []string,
) (keys []string, _ error) {
	w := manifest.Writer{Store: b.from, Layout: b.from.layout}
	m, _ := w.Latest(ctx, tp)
	if m == nil {
		return nil, nil
	}
	var live []manifest.Segment
	if m.Compacted() {
		for s, err := range w.LiveSegments(ctx, m) {
			if err != nil {
				break
			}
			live = append(live, s)
		}
	}
	for _, name := range names {
		base, ok := manifest.SegmentBase(name)
		dead := ok && base < m.LiveStart
		i, _ := slices.BinarySearchFunc(live, base+1, func(s manifest.Segment, end cluster.Offset) int { return cmp.Compare(s.End, end) })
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
