package location

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/watch"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// errIncompleteCopy means that a store lacks objects of live segments.
var errIncompleteCopy = errors.New("the copy is incomplete")

// checkStoreHasLiveSegments verifies that the store has an object of the right size for every live segment.
func checkStoreHasLiveSegments(ctx context.Context, store objstore.Store, c watch.Catalog) error {
	c = RelocatedCatalog(c, store.Location())
	deleted := map[cluster.TopicID]bool{}
	for _, t := range c.DeletedTopics() {
		deleted[t.Topic] = true
	}
	total := 0
	bad := 0
	example := ""
	for tp := range c.Partitions() {
		sum, _ := c.Summary(tp)
		if sum.LiveCount == 0 || deleted[tp.Topic] {
			continue
		}
		// Other brokers may change the catalog during the listing, so segments newer than sum are skipped below.
		sizes := map[string]int64{}
		layout := manifest.Layout{Store: store.Location(), Location: sum.Location}
		for info, err := range store.List(ctx, layout.PartitionPrefix(tp), "") {
			if err != nil {
				return err
			}
			sizes[info.Key] = info.Bytes
		}
		for s, err := range c.Live(tp, 0) {
			if err != nil {
				return err
			}
			if s.End > sum.RemoteEnd {
				break
			}
			if s.Generation > sum.Generation {
				continue
			}
			total++
			if sizes[s.Key] != s.Object.ObjectBytes {
				bad, example = bad+1, s.Key
			}
		}
	}
	if bad > 0 {
		return fmt.Errorf("%w: %d of %d live remote segments are missing or have the wrong size, for example %s",
			errIncompleteCopy, bad, total, example)
	}
	return nil
}

// RelocatedCatalog returns a view of the catalog whose keys have the prefix of store.
func RelocatedCatalog(c watch.Catalog, store objstore.Location) watch.Catalog {
	return relocatedCatalog{c, store}
}

type relocatedCatalog struct {
	watch.Catalog
	store objstore.Location
}

func (r relocatedCatalog) relocate(s catalog.Segment) catalog.Segment {
	s.Key = manifest.Layout{Store: r.store, Location: s.Location}.Relocate(s.Key)
	return s
}

func (r relocatedCatalog) relocateResult(s catalog.Segment, ok bool, err error) (catalog.Segment, bool, error) {
	return r.relocate(s), ok, err
}

func (r relocatedCatalog) relocateAll(segments iter.Seq2[catalog.Segment, error]) iter.Seq2[catalog.Segment, error] {
	return func(yield func(catalog.Segment, error) bool) {
		segments(func(s catalog.Segment, err error) bool { return yield(r.relocate(s), err) })
	}
}

func (r relocatedCatalog) FindOffset(tp cluster.TopicPartition, o cluster.Offset) (catalog.Segment, bool, error) {
	return r.relocateResult(r.Catalog.FindOffset(tp, o))
}

func (r relocatedCatalog) FindTimestamp(
	tp cluster.TopicPartition, ts int64, from cluster.Offset,
) (catalog.Segment, bool, error) {
	return r.relocateResult(r.Catalog.FindTimestamp(tp, ts, from))
}

func (r relocatedCatalog) FindEpoch(tp cluster.TopicPartition, e cluster.LeaderEpoch) (catalog.Segment, bool, error) {
	return r.relocateResult(r.Catalog.FindEpoch(tp, e))
}

func (r relocatedCatalog) Find(tp cluster.TopicPartition, id cluster.SegmentID) (catalog.Segment, bool, error) {
	return r.relocateResult(r.Catalog.Find(tp, id))
}

func (r relocatedCatalog) Live(tp cluster.TopicPartition, from cluster.Offset) iter.Seq2[catalog.Segment, error] {
	return r.relocateAll(r.Catalog.Live(tp, from))
}

func (r relocatedCatalog) Segments(tp cluster.TopicPartition, from cluster.Offset) iter.Seq2[catalog.Segment, error] {
	return r.relocateAll(r.Catalog.Segments(tp, from))
}

func (r relocatedCatalog) Snapshot(
	tp cluster.TopicPartition, from cluster.Offset,
) (catalog.Summary, []catalog.Segment, error) {
	sum, segments, err := r.Catalog.Snapshot(tp, from)
	for i, s := range segments {
		segments[i] = r.relocate(s)
	}
	return sum, segments, err
}

func (r relocatedCatalog) NonLive(tp cluster.TopicPartition, from cluster.SegmentID) iter.Seq2[catalog.Segment, error] {
	return r.relocateAll(r.Catalog.NonLive(tp, from))
}

func (r relocatedCatalog) View(tp cluster.TopicPartition, read func(catalog.Summary, catalog.Reader) error) error {
	return r.Catalog.View(tp, func(sum catalog.Summary, stored catalog.Reader) error {
		return read(sum, relocatedReader{r, stored})
	})
}

type relocatedReader struct {
	catalog relocatedCatalog
	stored  catalog.Reader
}

func (r relocatedReader) Segment(id cluster.SegmentID) (catalog.Segment, bool, error) {
	return r.catalog.relocateResult(r.stored.Segment(id))
}

func (r relocatedReader) LiveAtOrBefore(o cluster.Offset) (catalog.Segment, bool, error) {
	return r.catalog.relocateResult(r.stored.LiveAtOrBefore(o))
}

func (r relocatedReader) LiveFrom(o cluster.Offset) iter.Seq2[catalog.Segment, error] {
	return r.catalog.relocateAll(r.stored.LiveFrom(o))
}
