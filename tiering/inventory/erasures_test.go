package inventory

import (
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/catalog/catalogtest"
	"strandline/metadata/request"
	"strandline/metadata/watch"
	"strandline/tiering/inventory/inventorytest"
	"strandline/tiering/manifest"
	"strandline/tiering/segmentobject"
)

// tableCatalog is the catalog of one partition.
type tableCatalog struct {
	watch.Catalog
	table *catalogtest.Table
}

func (c tableCatalog) Find(_ cluster.TopicPartition, id cluster.SegmentID) (catalog.Segment, bool, error) {
	return c.table.Segment(id)
}

func (c tableCatalog) Live(_ cluster.TopicPartition, from cluster.Offset) iter.Seq2[catalog.Segment, error] {
	return c.table.LiveFrom(from)
}

func (c tableCatalog) Segments(cluster.TopicPartition, cluster.Offset) iter.Seq2[catalog.Segment, error] {
	return func(yield func(catalog.Segment, error) bool) {
		for _, s := range c.table.All() {
			if !yield(s, nil) {
				return
			}
		}
	}
}

// erasedStore has the uploads a, b and c with four records each, and a catalog that is empty at first.
type erasedStore struct {
	*inventorytest.Source
	a, b, c manifest.Segment
	table   *catalogtest.Table
}

func newErasedStore(t *testing.T) *erasedStore {
	s := &erasedStore{Source: inventorytest.NewSource(t), table: catalogtest.NewTable()}
	s.a, s.b, s.c = s.Stamped(0, 100, 1, 2, 3, 4), s.Stamped(4, 100, 5, 6, 7, 8), s.Stamped(8, 100, 9, 10, 11, 12)
	return s
}

func (s *erasedStore) delete(segments ...manifest.Segment) {
	for _, seg := range segments {
		require.NoError(s.T, s.Writer.Store.Delete(s.T.Context(), seg.Key))
	}
}

func (s *erasedStore) writeManifest(epoch cluster.LeaderEpoch, generation int64, segments ...manifest.Segment) {
	m := s.ManifestOf(uint64(generation+1), 150, segments...)
	m.LeaderEpoch, m.Generation = epoch, generation
	for _, seg := range segments {
		if seg.Object.Rewritten {
			m.Floor = seg.End
		}
	}
	s.Write(m)
}

func (s *erasedStore) apply(ev catalog.Event) {
	edit, err := catalog.Apply(catalog.Context{NowMs: 1}, s.table.Summary, s.table, ev)
	require.NoError(s.T, err)
	s.table.Commit(edit)
}

func (s *erasedStore) publish(segments ...manifest.Segment) {
	for _, seg := range segments {
		s.apply(catalog.RestoredEvent{Segment: segmentToRestore(s.Writer.Layout, seg)})
	}
}

func (s *erasedStore) scan() *ScannedPartition {
	ctx, known := s.T.Context(), tableCatalog{table: s.table}
	p := newLoadedPartition(s.TP, s.Sizes())
	p.Summary = s.table.Summary
	require.NoError(s.T, p.ReadManifests(ctx, s.Writer))
	require.NoError(s.T, p.ReadObjects(ctx, s.Writer, known, 0))
	require.NoError(s.T, p.ClassifyUnreferencedObjects(ctx, s.Writer, known, true, func() {}))
	return p.Condense()
}

// requireRecovers checks that the requests of a recovery leave the wanted objects live, with a floor above the erased.
func (s *erasedStore) requireRecovers(want ...manifest.Segment) (p *ScannedPartition, replaced []string) {
	s.T.Helper()
	p = s.scan()
	require.True(s.T, p.Ahead)
	require.Empty(s.T, p.Lost)
	chain := func(add func(request.RestoredSegment) error) error {
		return p.Chain.Replay(s.T.Context(), s.Writer, add)
	}
	require.NoError(s.T, p.Restoration.Run(0, chain, func(req request.Request) error {
		if r, ok := req.(request.RestoreSegments); ok {
			s.apply(catalog.ResetEvent{Generation: r.Generation, Floor: r.Floor, Base: r.Segments[0].Base})
			for _, seg := range r.Segments {
				s.apply(catalog.RestoredEvent{Segment: seg})
			}
			for _, seg := range r.Replaced {
				replaced = append(replaced, seg.Key)
			}
		}
		return nil
	}))
	var floor cluster.Offset
	var wantKeys, live []string
	for _, seg := range want {
		wantKeys = append(wantKeys, seg.Key)
		if seg.Object.Rewritten {
			floor = seg.End
		}
	}
	for seg := range s.table.LiveFrom(0) {
		live = append(live, seg.Key)
	}
	require.Equal(s.T, wantKeys, live)
	require.Equal(s.T, floor, s.table.Summary.Floor)
	return p, replaced
}

// N5.
func TestARecoveryTakesTheLatestErasureOfEachObject(t *testing.T) {
	// Each case returns the object that must hold the offsets of b.
	for name, arrange := range map[string]func(*erasedStore) manifest.Segment{
		"no manifest, and the input is deleted": func(s *erasedStore) manifest.Segment {
			s.delete(s.b)
			return s.Erase(s.b, 0, 200, 5)
		},
		"no manifest, and a repair of the input has come later": func(s *erasedStore) manifest.Segment {
			s.Stamped(4, 300, 5, 6, 7, 8)
			return s.Erase(s.b, 0, 200, 5)
		},
		"a damaged manifest": func(s *erasedStore) manifest.Segment {
			s.Put(s.Writer.Layout.ManifestKey(s.TP, manifest.Version{Sequence: 9}), []byte("damaged"))
			return s.Erase(s.b, 0, 200, 5)
		},
		"a damaged manifest after one with the input": func(s *erasedStore) manifest.Segment {
			s.writeManifest(0, 0, s.a, s.b, s.c)
			s.Put(s.Writer.Layout.ManifestKey(s.TP, manifest.Version{Sequence: 9}), []byte("damaged"))
			return s.Erase(s.b, 0, 200, 5)
		},
		"two erasures in one millisecond": func(s *erasedStore) manifest.Segment {
			s.Erase(s.b, 0, 200, 5, 6, 7)
			s.Erase(s.b, 0, 200, 5, 6)
			return s.Erase(s.b, 0, 200, 5)
		},
		"an erasure after a larger one that was given up": func(s *erasedStore) manifest.Segment {
			s.Erase(s.b, 0, 200, 5)
			return s.Erase(s.b, 0, 300, 5, 6)
		},
		"a later leader with a slow clock": func(s *erasedStore) manifest.Segment {
			s.Erase(s.b, 0, 200, 5, 6)
			return s.Erase(s.b, 1, 50, 5)
		},
		"a manifest from before the erasure": func(s *erasedStore) manifest.Segment {
			s.writeManifest(0, 0, s.a, s.b, s.c)
			return s.Erase(s.b, 0, 200, 5)
		},
		"a manifest from between two erasures": func(s *erasedStore) manifest.Segment {
			s.writeManifest(0, 1, s.a, s.Erase(s.b, 0, 120, 5, 6), s.c)
			return s.Erase(s.b, 0, 200, 5)
		},
		"a manifest whose object was erased again, and deleted": func(s *erasedStore) manifest.Segment {
			first := s.Erase(s.b, 0, 120, 5, 6)
			s.writeManifest(0, 1, s.a, first, s.c)
			s.delete(first)
			return s.Erase(s.b, 0, 200, 5)
		},
		"a manifest after a larger erasure that was given up": func(s *erasedStore) manifest.Segment {
			s.Erase(s.b, 0, 110, 5)
			swapped := s.Erase(s.b, 0, 120, 5, 6)
			s.writeManifest(0, 1, s.a, swapped, s.c)
			return swapped
		},
		"a later leader's manifest shows that it was given up": func(s *erasedStore) manifest.Segment {
			s.Erase(s.b, 0, 200, 5)
			s.writeManifest(1, 0, s.a, s.b, s.c)
			return s.b
		},
		"a damaged output": func(s *erasedStore) manifest.Segment {
			s.Put(s.Erase(s.b, 0, 200, 5).Key, []byte("damaged"))
			return s.b
		},
		"compaction has followed": func(s *erasedStore) manifest.Segment {
			s.delete(s.b)
			s.Build(segmentobject.Source{End: 8, Rewritten: true, Created: time.UnixMilli(300)}, []int64{1})
			return s.Erase(s.b, 0, 200, 5)
		},
		"restored disks know the deleted input": func(s *erasedStore) manifest.Segment {
			s.publish(s.a, s.b, s.c)
			s.delete(s.b)
			return s.Erase(s.b, 0, 200, 5)
		},
		"restored disks know the input, and lack an upload": func(s *erasedStore) manifest.Segment {
			s.publish(s.a, s.b)
			return s.Erase(s.b, 0, 200, 5)
		},
		"restored disks lack the input": func(s *erasedStore) manifest.Segment {
			s.publish(s.a)
			return s.Erase(s.b, 0, 200, 5)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newErasedStore(t)
			want := arrange(s)
			s.requireRecovers(s.a, want, s.c)
			require.False(t, s.scan().Ahead, "a second run has nothing to do")
		})
	}
}

func TestARecoveryRetiresTheInputsOfErasures(t *testing.T) {
	s := newErasedStore(t)
	first := s.Erase(s.c, 0, 200, 9, 10)
	erasedA, erasedC := s.Erase(s.a, 0, 200, 1), s.Erase(s.c, 0, 300, 9)
	p, replaced := s.requireRecovers(erasedA, s.b, erasedC)
	require.ElementsMatch(t, []string{s.a.Key, s.c.Key, first.Key}, replaced)
	require.Zero(t, p.Staying)
}

// N5.
func TestThePlannedManifestOfAnErasureGivesTheSameRecovery(t *testing.T) {
	s := newErasedStore(t)
	earlier := s.Erase(s.a, 0, 120, 1)
	s.writeManifest(0, 3, earlier, s.b, s.c)
	erased := s.Erase(s.b, 0, 200, 5)
	p := s.scan()
	require.True(t, p.AdoptsErasures)
	sum, liveStart := p.Planned()
	require.Equal(t, catalog.Summary{RemoteEnd: 12, Generation: 4, Floor: 8}, sum)

	header := s.ManifestOf(9, 300, s.a, s.c)
	header.LiveStart, header.Generation, header.Floor = liveStart, sum.Generation, sum.Floor
	_, err := s.Writer.Write(t.Context(), nil, *header, func(cluster.Offset) iter.Seq2[manifest.Segment, error] {
		return p.Chain.ManifestSegments(t.Context(), s.Writer)
	})
	require.NoError(t, err)
	p, _ = s.requireRecovers(earlier, erased, s.c)
	require.False(t, p.AdoptsErasures)
}

func TestAnErasureThatTheCatalogHasNotSwappedIsNotAhead(t *testing.T) {
	for _, announced := range []bool{true, false} {
		s := newErasedStore(t)
		s.publish(s.a, s.b, s.c)
		output := segmentToRestore(s.Writer.Layout, s.Erase(s.b, 0, 200, 5))
		if announced {
			s.apply(catalog.StartedEvent{Span: output.SegmentSpan, DeadlineMs: 9, Rewrite: true})
			s.delete(s.b)
		}
		require.False(t, s.scan().Ahead, announced)
	}
}

// N1.
func TestAnErasureNeverFillsInForCompactedObjects(t *testing.T) {
	s := newErasedStore(t)
	s.Erase(s.a, 0, 200, 1)
	compacted := s.Build(segmentobject.Source{End: 8, Rewritten: true, Created: time.UnixMilli(300)}, []int64{1})
	s.writeManifest(0, 2, compacted, s.c)
	s.delete(compacted)
	p := s.scan()
	require.False(t, p.AdoptsErasures)
	require.True(t, slices.ContainsFunc(p.Lost, func(r LostRange) bool { return r.From == 0 && r.To == 8 }), p.Lost)
}
