package erasure

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/image"
	"strandline/tiering/manifest"
)

// pageKeys is how many keys a Page covers. That takes one request to the store.
const pageKeys = 1000

// list returns the objects of a page that may hold old bytes.
func (s *Service) list(ctx context.Context, t *image.Topic, below []cluster.Offset, p Page) (Listing, error) {
	layout, err := s.cfg.Layout(ctx)
	if err != nil {
		return Listing{}, err
	}
	tp := cluster.TopicPartition{Topic: t.ID, Partition: p.Partition}
	switch {
	case p.Area == Journal:
		listing, err := s.listKeys(ctx, layout.JournalPrefix(), p.After, journalReason)
		if len(listing.Leftovers) > 0 {
			s.hurryJournal(ctx)
		}
		return listing, err
	case p.Area == Bundles:
		return s.listKeys(ctx, manifest.BundlePrefix(layout.Store), p.After, bundleReason)
	case p.Area != Segments || p.Partition < 0 || int(p.Partition) >= len(below):
		return Listing{}, Refusal("the request names no part of the store")
	}
	// The started uploads are read before the listing. An upload that ends in between then shows in one or both.
	uploads, err := s.startedUploads(tp)
	if err != nil {
		return Listing{}, err
	}
	listing, err := s.listKeys(ctx, layout.PartitionPrefix(tp), p.After, "")
	if err != nil {
		return listing, err
	}
	for _, key := range uploads {
		if key > p.After && (listing.Through == "" || key <= listing.Through) {
			listing.Leftovers = append(listing.Leftovers, Leftover{Key: key})
		}
	}
	// This makes the catalog later than the listing. Otherwise a new object would pass for an unknown one.
	if err := s.cfg.CatchUp(ctx); err != nil {
		return listing, err
	}
	listing.Leftovers, err = s.keepOldSegments(tp, below[p.Partition], listing.Leftovers)
	return listing, err
}

// listKeys returns every key of a page as a leftover.
func (s *Service) listKeys(ctx context.Context, prefix, after, why string) (listing Listing, _ error) {
	for o, err := range s.cfg.Store.List(ctx, prefix, after) {
		if err != nil {
			return listing, err
		}
		listing.Leftovers = append(listing.Leftovers, Leftover{o.Key, why})
		if len(listing.Leftovers) == pageKeys {
			listing.Through = o.Key
			break
		}
	}
	return listing, nil
}

// startedUploads returns the keys of the objects that are announced. One may arrive although no listing has it.
func (s *Service) startedUploads(tp cluster.TopicPartition) (keys []string, _ error) {
	if sum, _ := s.cfg.Catalog.Summary(tp); sum.StartedCount == 0 {
		return nil, nil
	}
	for seg, err := range s.cfg.Catalog.NonLive(tp, cluster.SegmentID{}) {
		if err != nil {
			return nil, err
		}
		if seg.State == catalog.Started {
			keys = append(keys, seg.Key)
		}
	}
	return keys, nil
}

// keepOldSegments returns those of a partition's objects that may hold old bytes, in order and with their reasons.
func (s *Service) keepOldSegments(
	tp cluster.TopicPartition, below cluster.Offset, all []Leftover,
) (old []Leftover, _ error) {
	slices.SortFunc(all, func(a, b Leftover) int { return cmp.Compare(a.Key, b.Key) })
	window := s.cfg.Window(tp)
	for _, o := range slices.Compact(all) {
		name, isSegment := strings.CutSuffix(path.Base(o.Key), manifest.SegmentSuffix)
		if !isSegment {
			continue // manifests have no records
		}
		_, text, _ := strings.Cut(name, "-")
		id, _ := cluster.ParseUUID(text) // the catalog has no zero id, so a foreign name counts as unknown
		seg, known, err := s.cfg.Catalog.Find(tp, cluster.SegmentID(id))
		if err != nil {
			return nil, err
		}
		if o.Why = judgeObject(seg, known, below, window); o.Why != "" {
			old = append(old, o)
		}
	}
	return old, nil
}
