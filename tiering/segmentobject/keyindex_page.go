package segmentobject

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"strandline/internal/cluster"
	"strandline/internal/keyhash"
	"strandline/tiering/objstore"
)

// The key index says in which slices of an object's offsets a key may be. FORMAT.md has its layout.
const (
	// partOffsetsMax bounds the offsets whose keys the writer holds in memory, at 4 bytes each.
	partOffsetsMax = 4 << 20
	partSlicesMax  = 4096
	// pageOffsets is the mean number of records for each page.
	pageOffsets = 512
	// entryBits is the room that an entry takes at full precision.
	entryBits       = 26
	pageHeaderBytes = 8 + 4*keyhash.ClassCount
	pageBytesMax    = pageHeaderBytes + pageOffsets*entryBits/8
	// zoneCount is the number of zones of a part. A page has a bit for each zone and class of keys.
	zoneCount = 32
	// The key index takes at most this fraction (1/n) of the stored batches, and keyIndexBytesMax.
	batchesToKeyIndexRatio = 20
	keyIndexBytesMax       = 64 << 20
)

// keyGrid divides an object's offsets into parts, and each part into slices of about one chunk. Each part has one page
// in each row of the index, and a key's hash chooses the row. A grid follows from the catalog's entry alone.
type keyGrid struct {
	base, end    cluster.Offset
	segmentBytes int64

	parts, rows  int64
	partSlices   int64
	sliceOffsets int64
}

func newKeyGrid(base, end cluster.Offset, segmentBytes int64) keyGrid {
	g := keyGrid{base: base, end: end, segmentBytes: segmentBytes}
	offsets := int64(end - base)
	g.parts = divideUp(offsets, partOffsetsMax)
	g.partSlices = min(divideUp(segmentBytes, g.parts*ChunkBytes), partSlicesMax)
	g.sliceOffsets = divideUp(offsets, g.parts*g.partSlices)
	g.rows = divideUp(g.partSlices*g.sliceOffsets, pageOffsets)
	return g
}

// divideUp needs positive numbers.
func divideUp(a, b int64) int64 { return (a-1)/b + 1 }

func (g keyGrid) pages() int64 { return g.parts * g.rows }

// pageBytesFor returns the size of the pages that the stored batches can afford, or 0 if there is no room for an index.
func (g keyGrid) pageBytesFor(storedBytes int64) int64 {
	room := min(storedBytes/batchesToKeyIndexRatio-sectionEntryBytes, keyIndexBytesMax) / g.pages()
	if room <= pageHeaderBytes {
		return 0
	}
	return min(room, pageBytesMax)
}

// pageBytesOf returns the size of the pages in an index of this grid, or 0 if no such index has that size.
func (g keyGrid) pageBytesOf(indexBytes int64) int64 {
	size := indexBytes / g.pages()
	if indexBytes > keyIndexBytesMax || indexBytes%g.pages() != 0 || size <= pageHeaderBytes || size > pageBytesMax {
		return 0
	}
	return size
}

// fullPrecision is the number of bits that a slice's number leaves in an entry.
func (g keyGrid) fullPrecision() int { return 32 - bits.Len64(uint64(g.partSlices-1)) }

// locate returns a hash's row, and its fingerprint of precision bits. Within a row, fingerprints rise with the hashes.
func (g keyGrid) locate(hash uint64, precision int) (row int64, fingerprint uint32) {
	high, low := bits.Mul64(hash, uint64(g.rows))
	return int64(high), uint32(low >> (64 - precision))
}

func (g keyGrid) zoneOf(slice int64) int64 { return slice * zoneCount / g.partSlices }

// checksum also covers the grid and the page's number, so that a page is valid only where its writer has put it.
func (g keyGrid) checksum(page []byte, number int64) uint32 {
	place := make([]byte, 0, 32)
	for _, n := range []int64{int64(g.base), int64(g.end), g.segmentBytes, number} {
		place = binary.BigEndian.AppendUint64(place, uint64(n))
	}
	return objstore.UpdateCRC32C(objstore.CRC32C(place), page[4:])
}

// keyPage has the keys of one part that fall into one row.
type keyPage struct {
	// zones has a bit for each zone with a key of that class. It is the same in all pages of a part.
	zones [keyhash.ClassCount]uint32
	// An entry is a slice's number, followed by precision bits of a fingerprint. Entries rise strictly.
	entries   []uint32
	precision int
}

// unusablePage rules nothing out, because each of its zones has every class.
var unusablePage = keyPage{zones: [keyhash.ClassCount]uint32{^uint32(0), ^uint32(0), ^uint32(0), ^uint32(0)}}

// riceBits returns the best number of plain bits for the gaps between the entries, and the most bits that all entries
// then take. FORMAT.md has the code.
func (g keyGrid) riceBits(p keyPage) (plain int, total int64) {
	count, values := int64(len(p.entries)), g.partSlices<<p.precision
	if count == 0 {
		return 0, 0
	}
	plain = bits.Len64(uint64(values/count)) - 1
	return plain, count*int64(plain+1) + (values-count)>>plain
}

// encodePage fills page, which is zero. It shortens the fingerprints in p's entries until they fit. If even the slices'
// numbers do not fit, the page stays zero, and so rules nothing out.
func (g keyGrid) encodePage(page []byte, number int64, p keyPage) {
	plain, total := g.riceBits(p)
	for ; total > 8*int64(len(page)-pageHeaderBytes); plain, total = g.riceBits(p) {
		if p.precision == 0 {
			return
		}
		for i := range p.entries {
			p.entries[i] >>= 1
		}
		p.entries, p.precision = slices.Compact(p.entries), p.precision-1
	}
	var code [pageBytesMax + 8]byte // the spare bytes let each write take a whole word
	var at, next uint64
	for _, entry := range p.entries {
		gap := uint64(entry) - next
		at += gap >> plain
		word := code[at/8:]
		value := gap&(1<<plain-1)<<1 | 1
		binary.LittleEndian.PutUint64(word, binary.LittleEndian.Uint64(word)|value<<(at%8))
		at, next = at+1+uint64(plain), uint64(entry)+1
	}
	binary.BigEndian.PutUint16(page[4:], uint16(len(p.entries)))
	page[6], page[7] = byte(p.precision+1), byte(plain)
	for class, zones := range p.zones {
		binary.BigEndian.PutUint32(page[8+4*class:], zones)
	}
	copy(page[pageHeaderBytes:], code[:])
	binary.BigEndian.PutUint32(page, g.checksum(page, number))
}

// parsePage reports false for a page that is damaged or has overflowed. It reuses the memory of entries.
func (g keyGrid) parsePage(page []byte, number int64, entries []uint32) (p keyPage, ok bool) {
	p = keyPage{entries: entries[:0], precision: int(page[6]) - 1}
	plain := int(page[7])
	if binary.BigEndian.Uint32(page) != g.checksum(page, number) || p.precision < 0 ||
		p.precision > g.fullPrecision() || plain > 32 {
		return p, false
	}
	for class := range p.zones {
		p.zones[class] = binary.BigEndian.Uint32(page[8+4*class:])
	}
	var code [pageBytesMax + 8]byte
	end := 8 * uint64(copy(code[:], page[pageHeaderBytes:]))
	var at, next uint64
	for range binary.BigEndian.Uint16(page[4:]) {
		from := at
		for at < end && code[at/8]>>(at%8)&1 == 0 {
			at++
		}
		word := binary.LittleEndian.Uint64(code[at/8:]) >> (at%8 + 1)
		entry := next + (at-from)<<plain + word&(1<<plain-1)
		at, next = at+1+uint64(plain), entry+1
		if at > end || entry >= uint64(g.partSlices)<<p.precision {
			return p, false
		}
		p.entries = append(p.entries, uint32(entry))
	}
	return p, true
}
