package segmentobject

import (
	"slices"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/keyhash"
	"strandline/tiering/objstore"
)

// keyIndexWriter builds a key index from an object's batches. Beside the index it holds the entries of one part (S8).
type keyIndexWriter struct {
	grid      keyGrid
	pageBytes int64
	// mayShrink lets an object of one part have smaller pages, if it has few distinct keys.
	mayShrink bool
	decoder   recordbatch.Decoder

	// part and slice hold the latest offset, and sliceEnd is the first offset after that slice.
	part, slice int64
	sliceEnd    cluster.Offset
	rows        [][]uint32 // the part's entries
	zones       [keyhash.ClassCount]uint32
	index       []byte
}

// newKeyIndexWriter returns nil if pageBytes is 0.
func newKeyIndexWriter(grid keyGrid, pageBytes int64, mayShrink bool) *keyIndexWriter {
	if pageBytes == 0 {
		return nil
	}
	w := &keyIndexWriter{grid: grid, pageBytes: pageBytes, mayShrink: mayShrink, rows: make([][]uint32, grid.rows)}
	// One allocation serves all rows. A row that gets more entries than usual moves out of it.
	const usualMax = pageOffsets * 9 / 8
	room := make([]uint32, grid.rows*usualMax)
	for row := range w.rows {
		w.rows[row] = room[row*usualMax:][:0:usualMax]
	}
	return w
}

// add takes the next verified batch.
func (w *keyIndexWriter) add(b recordbatch.Batch) {
	if b.IsControl() {
		return
	}
	precision, next, last := w.grid.fullPrecision(), b.BaseOffset(), b.LastOffset()
	for r, err := range w.decoder.Views(b) {
		// The rest of the batch may have any key, so each of its slices must be found by every lookup (S9).
		if err != nil || r.Offset < next || r.Offset > last {
			for offset := min(next, last); offset <= last; offset = w.sliceEnd {
				w.moveTo(offset)
				w.mark(keyhash.Unreadable)
			}
			return
		}
		next = r.Offset + 1
		if r.Key == nil {
			continue
		}
		w.moveTo(r.Offset)
		hash, classes := keyhash.Of(r.Key)
		if classes != 0 {
			w.mark(classes)
		}
		row, fingerprint := w.grid.locate(hash, precision)
		entry, entries := uint32(w.slice<<precision)|fingerprint, w.rows[row]
		if len(entries) == 0 || entries[len(entries)-1] != entry {
			w.rows[row] = append(entries, entry)
		}
	}
}

// moveTo goes to the slice of an offset, and writes the pages of the parts before it.
func (w *keyIndexWriter) moveTo(offset cluster.Offset) {
	if offset < w.sliceEnd {
		return
	}
	g := w.grid
	slice := int64(offset-g.base) / g.sliceOffsets
	for w.part < slice/g.partSlices {
		w.writePart()
	}
	w.slice, w.sliceEnd = slice%g.partSlices, g.sliceStart(slice+1)
}

// sliceStart returns the first offset of a slice, counted across all parts, or the object's end.
func (g keyGrid) sliceStart(slice int64) cluster.Offset {
	return g.base + min(cluster.Offset(slice*g.sliceOffsets), g.end-g.base)
}

func (w *keyIndexWriter) mark(classes keyhash.Classes) {
	for class := range w.zones {
		if classes&(1<<class) != 0 {
			w.zones[class] |= 1 << w.grid.zoneOf(w.slice)
		}
	}
}

func (w *keyIndexWriter) writePart() {
	g, fullest := w.grid, 0
	for row, entries := range w.rows {
		slices.Sort(entries)
		w.rows[row] = slices.Compact(entries)
		fullest = max(fullest, len(w.rows[row]))
	}
	// All pages have one size, and with several parts the later ones are not known yet.
	if w.mayShrink && g.parts == 1 {
		w.pageBytes = min(w.pageBytes, int64(pageHeaderBytes+(fullest+2)*entryBits/8))
	}
	if w.index == nil {
		w.index = make([]byte, g.pages()*w.pageBytes)
	}
	for row, entries := range w.rows {
		number := int64(row)*g.parts + w.part
		g.encodePage(w.index[number*w.pageBytes:][:w.pageBytes], number, keyPage{w.zones, entries, g.fullPrecision()})
		w.rows[row] = entries[:0]
	}
	clear(w.zones[:])
	w.part++
}

// finish returns the index.
func (w *keyIndexWriter) finish() []byte {
	for w.part < w.grid.parts {
		w.writePart()
	}
	return w.index
}

// fitKeyIndex returns an index that batches of storedBytes can afford, or nil. A coarser index is the same as if it had
// been built with its smaller pages.
func (g keyGrid) fitKeyIndex(index []byte, storedBytes int64) []byte {
	from, to := g.pageBytesOf(int64(len(index))), g.pageBytesFor(storedBytes)
	switch {
	case to == 0:
		return nil
	case to >= from:
		return index
	}
	coarser := make([]byte, g.pages()*to)
	var entries []uint32
	for number := range g.pages() {
		if p, ok := g.parsePage(index[number*from:][:from], number, entries); ok {
			g.encodePage(coarser[number*to:][:to], number, p)
			entries = p.entries
		}
	}
	return coarser
}

// keyIndexSection returns the first entry of the section table, or nil if there is no index.
func keyIndexSection(index []byte, position int64) []Section {
	if index == nil {
		return nil
	}
	return []Section{
		{Type: SectionKeyIndex, Position: position, Bytes: int64(len(index)), CRC32C: objstore.CRC32C(index)},
	}
}
