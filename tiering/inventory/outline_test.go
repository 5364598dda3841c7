package inventory

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/inventory/inventorytest"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

func loadWhole(s *inventorytest.Source) *LoadedPartition {
	l := &partitionListing{tp: s.TP}
	require.NoError(s.T, l.fill(s.T.Context(), s.Writer, NewListingLimit(1)))
	p := l.load()
	require.NoError(s.T, p.ReadManifests(s.T.Context(), s.Writer))
	require.NoError(s.T, p.ReadObjects(s.T.Context(), s.Writer, tiertest.NewCatalog(), 0))
	return p
}

func replayAll(s *inventorytest.Source, o ChainOutline) (all []request.RestoredSegment, _ error) {
	err := o.Replay(s.T.Context(), s.Writer, func(seg request.RestoredSegment) error {
		all = append(all, seg)
		return nil
	})
	return all, err
}

func TestAnOutlineGivesThePlannedChain(t *testing.T) {
	for seed := range uint64(200) {
		random, s := rand.New(rand.NewPCG(seed, 0)), inventorytest.NewSource(t)
		s.Writer.RunSegments = 3
		segments, _ := s.Fill("t", 12)
		for range random.IntN(5) {
			require.NoError(t, s.Writer.Store.Delete(t.Context(), segments[random.IntN(12)].Key))
			s.Upload("t", cluster.Offset(random.IntN(15)))
		}
		p := loadWhole(s)
		replayed, err := replayAll(s, p.Condense().Chain)
		require.NoError(t, err, seed)
		require.True(t, slices.Equal(slices.Collect(p.Segments.Unpacked), replayed), seed)
	}
}

func TestAnOutlineRefusesAnotherManifest(t *testing.T) {
	s := inventorytest.NewSource(t)
	s.Writer.RunSegments = 3
	_, m := s.Fill("t", 12)
	outline := loadWhole(s).Condense().Chain
	require.Empty(t, outline.exceptions, "it keeps none of the objects that the manifest lists")
	require.NoError(t, s.Writer.Store.Delete(t.Context(), m.Runs[1].Key))
	_, err := replayAll(s, outline)
	require.ErrorIs(t, err, objstore.ErrNotFound)
	m.Runs = nil
	s.Write(m)
	_, err = replayAll(s, outline)
	require.ErrorIs(t, err, ErrStoreChanged)
}

func TestAShortfallCountsListedAndUnlistedObjects(t *testing.T) {
	s := inventorytest.NewSource(t)
	first := s.Stamped(0, 100, 1, 2)
	s.Basis = 8
	s.Write(s.ManifestOf(1, 100, first, s.Stamped(2, 100, 3, 4)))
	require.Equal(t, manifest.Shortfall{From: 2, Basis: 8}, loadWhole(s).Condense().Shortfall)

	known := loadWhole(s) // as after an interrupted recovery
	known.Summary.RemoteEnd = 4
	require.NoError(t, known.ReadManifests(t.Context(), s.Writer))
	require.NoError(t, known.ReadObjects(t.Context(), s.Writer, tiertest.NewCatalog(), 0))
	require.Equal(t, manifest.Shortfall{From: 2, Basis: 8}, known.Condense().Shortfall)

	s.Basis = 9
	s.Stamped(4, 200, 5, 6, 7, 8)
	require.Equal(t, manifest.Shortfall{From: 2, Basis: 9}, loadWhole(s).Condense().Shortfall)
	s.Stamped(8, 200, 9)
	require.Zero(t, loadWhole(s).Condense().Shortfall)
}
