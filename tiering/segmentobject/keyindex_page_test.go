package segmentobject

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/keyhash"
)

func TestAPageKeepsEveryEntryOrRulesNothingOut(t *testing.T) {
	random, overflowed := rand.New(rand.NewPCG(5, 6)), 0
	for range 1000 {
		g := newKeyGrid(0, 1<<20, 1<<(10+random.IntN(23)))
		var entries []uint32
		for range random.IntN(1 << random.IntN(12)) {
			entries = append(entries, uint32(random.Int64N(g.partSlices<<g.fullPrecision())))
		}
		slices.Sort(entries)
		entries = slices.Compact(entries)
		page := make([]byte, pageHeaderBytes+1+random.IntN(pageBytesMax-pageHeaderBytes)>>random.IntN(8))
		g.encodePage(page, 3, keyPage{entries: slices.Clone(entries), precision: g.fullPrecision()})
		p, ok := g.parsePage(page, 3, nil)
		if !ok {
			require.Greater(t, 2*g.partSlices, 8*int64(len(page)-pageHeaderBytes))
			overflowed++
			continue
		}
		for i := range entries {
			entries[i] >>= g.fullPrecision() - p.precision
		}
		require.True(t, slices.Equal(slices.Compact(entries), p.entries))
		_, ok = g.parsePage(page, 4, nil)
		require.False(t, ok, "a page in another place")
	}
	require.NotZero(t, overflowed)
}

func FuzzKeyPage(f *testing.F) {
	seed := make([]byte, 60)
	newKeyGrid(0, 1000, 3<<20).encodePage(seed, 0, keyPage{entries: []uint32{1, 1 << 20, 2 << 30}, precision: 30})
	f.Add(seed, uint32(3<<20))
	f.Fuzz(func(t *testing.T, page []byte, segmentBytes uint32) {
		if len(page) <= pageHeaderBytes || len(page) > pageBytesMax {
			return
		}
		g := newKeyGrid(0, 1000, int64(segmentBytes)+1)
		page = slices.Clone(page)
		binary.BigEndian.PutUint32(page, g.checksum(page, 0))
		p, ok := g.parsePage(page, 0, nil)
		if !ok {
			return
		}
		require.True(t, slices.IsSorted(p.entries))
		l := KeyLookup{grid: g, probe: keyhash.Probe{Classes: keyhash.Binary}}
		l.searchPage(p, []uint64{0, 1 << 40}, make([]bool, g.partSlices))
	})
}
