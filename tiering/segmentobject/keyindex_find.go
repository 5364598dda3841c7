package segmentobject

import (
	"cmp"
	"context"
	"io"
	"sort"

	"strandline/internal/cluster"
	"strandline/internal/keyhash"
	"strandline/metadata/request"
	"strandline/tiering/objstore"
)

// A lookup reads across a gap between two rows rather than send another GET, unless the gap exceeds both limits.
const (
	keyLookupGetsMax = 32 // the gap's limit is this fraction (1/n) of the index
	cheapGapBytes    = 16 << 10
)

// OffsetRange is a part of an object's offsets. End is exclusive.
type OffsetRange struct{ From, End cluster.Offset }

// KeyLookup finds the offsets of an object that may have some keys (S9). It needs only the catalog's entry.
type KeyLookup struct {
	key       string
	grid      keyGrid
	position  int64 // of the index in the object
	pageBytes int64
	probe     keyhash.Probe
}

// NewKeyLookup reports false if the object has no usable key index. The probe must have a hash.
func NewKeyLookup(span request.SegmentSpan, o request.ObjectSummary, probe keyhash.Probe) (KeyLookup, bool) {
	if !o.HasKeyIndex() || span.Base < 0 || span.End <= span.Base || o.SegmentBytes <= 0 {
		return KeyLookup{}, false
	}
	grid := newKeyGrid(span.Base, span.End, o.SegmentBytes)
	l := KeyLookup{span.Key, grid, o.IndexPosition - o.KeyIndexBytes(), grid.pageBytesOf(o.KeyIndexBytes()), probe}
	return l, l.pageBytes > 0
}

func (l KeyLookup) rowBytes() int64 { return l.grid.parts * l.pageBytes }

func (l KeyLookup) rowOf(hash uint64) int64 {
	row, _ := l.grid.locate(hash, 0)
	return row
}

// afterRow returns the number of hashes up to and including a row.
func (l KeyLookup) afterRow(hashes []uint64, row int64) int {
	return sort.Search(len(hashes), func(i int) bool { return l.rowOf(hashes[i]) > row })
}

// nextGet returns how many of the hashes one GET serves, and its size.
func (l KeyLookup) nextGet(hashes []uint64) (count int, bytes int64) {
	gapMax := max(l.grid.rows/keyLookupGetsMax, cheapGapBytes/l.rowBytes(), 1)
	first := l.rowOf(hashes[0])
	last := first
	for count < len(hashes) && l.rowOf(hashes[count])-last <= gapMax {
		last = l.rowOf(hashes[count])
		count += l.afterRow(hashes[count:], last)
	}
	return count, (last - first + 1) * l.rowBytes()
}

// Bytes returns how much Run reads. That is one row for one key, and never more than the index.
func (l KeyLookup) Bytes() (total int64) {
	for hashes := l.probe.Hashes; len(hashes) > 0; {
		count, bytes := l.nextGet(hashes)
		hashes, total = hashes[count:], total+bytes
	}
	return total
}

// Run returns the rising ranges of offsets that may have one of the keys. Its errors are those of the store.
func (l KeyLookup) Run(ctx context.Context, s objstore.Store) (ranges []OffsetRange, _ error) {
	g := l.grid
	found := make([]bool, g.parts*g.partSlices)
	for hashes := l.probe.Hashes; len(hashes) > 0; {
		count, bytes := l.nextGet(hashes)
		body, err := s.Get(ctx, l.key, l.position+l.rowOf(hashes[0])*l.rowBytes(), bytes)
		if err != nil {
			return nil, err
		}
		err = l.searchRows(body, hashes[:count], found)
		_ = body.Close() // each page has its own checksum
		if err != nil {
			return nil, err
		}
		hashes = hashes[count:]
	}
	for slice, mayHave := range found {
		r := OffsetRange{g.sliceStart(int64(slice)), g.sliceStart(int64(slice) + 1)}
		switch n := len(ranges); {
		case !mayHave || r.From == r.End:
		case n > 0 && ranges[n-1].End == r.From:
			ranges[n-1].End = r.End
		default:
			ranges = append(ranges, r)
		}
	}
	return ranges, nil
}

// searchRows reads the rows from the first hash's to the last one's, and marks the slices that may have the keys.
func (l KeyLookup) searchRows(body io.Reader, hashes []uint64, found []bool) error {
	g := l.grid
	pages := make([]byte, l.rowBytes())
	var entries []uint32
	for row := l.rowOf(hashes[0]); len(hashes) > 0; row++ {
		if err := readFull(body, pages); err != nil {
			return err
		}
		count := l.afterRow(hashes, row)
		for part := int64(0); count > 0 && part < g.parts; part++ {
			p, ok := g.parsePage(pages[part*l.pageBytes:][:l.pageBytes], row*g.parts+part, entries)
			if !ok {
				p = unusablePage
			}
			l.searchPage(p, hashes[:count], found[part*g.partSlices:][:g.partSlices])
			entries = p.entries
		}
		hashes = hashes[count:]
	}
	return nil
}

// searchPage marks the slices of a part that may have the keys. The hashes are those of the page's row.
func (l KeyLookup) searchPage(p keyPage, hashes []uint64, found []bool) {
	var zones uint32
	for class, ofClass := range p.zones {
		if (l.probe.Classes|keyhash.Unreadable)&(1<<class) != 0 {
			zones |= ofClass
		}
	}
	for slice := 0; zones != 0 && slice < len(found); slice++ {
		found[slice] = found[slice] || zones&(1<<l.grid.zoneOf(int64(slice))) != 0
	}
	for _, entry := range p.entries {
		slice, stored := uint64(entry)>>p.precision, int64(entry)&(1<<p.precision-1)
		if !found[slice] {
			_, found[slice] = sort.Find(len(hashes), func(i int) int {
				_, fingerprint := l.grid.locate(hashes[i], p.precision)
				return cmp.Compare(stored, int64(fingerprint))
			})
		}
	}
}
