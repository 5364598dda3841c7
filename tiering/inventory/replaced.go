package inventory

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"sort"

	"strandline/broker/storage/leaderepoch"
	"strandline/metadata/request"
	"strandline/metadata/watch"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

// replacedObjectsMax bounds the replaced objects scheduled for deletion per partition, since they must fit in one
// request.
const replacedObjectsMax = 10_000

// unlistedObjects are the segment objects of a partition that neither the catalog nor the recovery names.
type unlistedObjects struct {
	// replaced lists the objects that the lost cluster had rewritten and not yet deleted (N2).
	replaced []request.RestoredSegment
	// staying counts the unlisted objects that remain in the store.
	staying int
}

// ClassifyUnreferencedObjects finds the unreferenced objects that a rewrite has replaced. If thorough is set, it
// verifies each replacement in full before it marks the objects that it covers for deletion.
func (p *LoadedPartition) ClassifyUnreferencedObjects(
	ctx context.Context, w manifest.Writer, known watch.Catalog, thorough bool, onProgress func(),
) error {
	unnamed := p.Sizes.Clone()
	for _, s := range p.Segments {
		unnamed.Delete(s.Key())
	}
	for s, err := range known.Segments(p.TP, 0) {
		if err != nil {
			return err
		}
		unnamed.Delete(s.Key)
		onProgress()
	}
	under := map[int][]string{} // keys of the covered objects, by the index of their rewrite in p.segments
	for key := range unnamed.All() {
		base, isSegment := manifest.SegmentBase(key)
		if !isSegment {
			continue
		}
		p.staying++
		i := sort.Search(len(p.Segments), func(i int) bool { return p.Segments[i].End > base })
		// Give nothing to the sweeper if the partition has lost offsets (N2). An unlisted object may have their last copy.
		if !p.beginsGeneration() || len(p.Lost) > 0 || i == len(p.Segments) {
			continue
		}
		if s := p.Segments[i].Unpack(); s.Base <= base && (s.Object.Rewritten || s.Generation > 0) {
			under[i] = append(under[i], key)
		}
	}
	for _, i := range slices.Sorted(maps.Keys(under)) {
		s := p.Segments[i].Unpack()
		rewrite, err := segmentobject.ReadIndex(ctx, w.Store, s.Key, s.Object)
		if err == nil && thorough {
			if err = drain(rewrite.Batches(ctx, w.Store), onProgress); err == nil && rewrite.HasKeyBlock() {
				err = drain(rewrite.Keys(ctx, w.Store), onProgress)
			}
		}
		if err == nil {
			err = p.collectReplaced(ctx, w, rewrite, under[i], onProgress)
		}
		if !errors.Is(err, objstore.ErrArchived) && p.RecordAndIgnoreDamageError(err) != nil {
			return err
		}
	}
	return nil
}

func drain[T any](all iter.Seq2[T, error], onProgress func()) error {
	for _, err := range all {
		onProgress()
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *LoadedPartition) collectReplaced(
	ctx context.Context, w manifest.Writer, rewrite *segmentobject.Index, keys []string, onProgress func(),
) error {
	epochs := leaderepoch.FromEntries(rewrite.Epochs())
	for _, key := range keys {
		if len(p.replaced) == replacedObjectsMax {
			break
		}
		x, err := segmentobject.OpenIndex(ctx, w.Store, key, p.Sizes.Of(key))
		onProgress()
		if IsDamage(err) || errors.Is(err, objstore.ErrArchived) {
			continue
		} else if err != nil {
			return err
		}
		if f := x.Footer(); key == w.Layout.SegmentKey(p.TP, f.Base, f.Segment) && replaces(rewrite.Footer(), epochs, f) {
			p.replaced = append(p.replaced, SegmentOfIndex(w.Layout, key, x))
			p.staying--
		}
	}
	return nil
}

// replaces reports whether a compacted object is newer than old and covers its offsets. Their leader epochs
// must also match, because an earlier recovery may have left different records at the same offsets.
func replaces(rewrite *segmentobject.Footer, epochs *leaderepoch.List, old *segmentobject.Footer) bool {
	if epoch, listed := epochs.EpochAt(old.End - 1); listed && epoch != old.LastEpoch {
		return false
	}
	age := cmp.Or(cmp.Compare(rewrite.LeaderEpoch, old.LeaderEpoch), rewrite.Created.Compare(old.Created))
	newer := age > 0 || (age == 0 && !old.Rewritten)
	coversOffsets := rewrite.Base <= old.Base && old.End <= rewrite.End
	coversEpochs := rewrite.FirstEpoch <= old.FirstEpoch && old.LastEpoch <= rewrite.LastEpoch
	return newer && coversOffsets && coversEpochs
}
