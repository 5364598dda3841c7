package segment

import (
	"errors"
	"io"
	"math"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// damageSearch divides a .log file into sound and damaged stretches.
type damageSearch struct {
	src        io.ReaderAt
	name       string
	bytes      int64
	base, next cluster.Offset // of the segment
	index      []OffsetEntry  // the entries that the search has not passed yet
	// syncedBelow is the offset from which wrong bytes are a torn write, and end the search.
	syncedBelow cluster.Offset
	hasTxns     bool // run has met a sound batch of a transaction
}

// soundRun is a sequence of adjacent sound batches.
type soundRun struct {
	end        int64          // the position after it
	next       cluster.Offset // the offset after it
	last       Header         // zero in an empty run
	unreadable bool           // the batch after it gives EIO
	hasTxns    bool
	hasSyncEnd bool // a batch begins or ends at syncedBelow
}

// newDamageSearch prepares a search of the published batches, none of which can be a torn write.
func (s *Segment) newDamageSearch(src io.ReaderAt) *damageSearch {
	st := s.state()
	d := &damageSearch{
		src:         src,
		name:        s.logName,
		bytes:       st.bytes,
		base:        s.base,
		next:        st.next,
		syncedBelow: math.MaxInt64,
	}
	index := st.index
	if st.sealed || index == nil {
		index, _ = disk.ReadFile(s.location.FS, s.indexName) // the search can do without it
	}
	d.index, _ = ParseOffsetIndex(index, s.base, s.indexName) // nextIndexed checks the entries that it uses
	return d
}

// run reads the whole file. It returns the damage, and the last batch unless that is damaged.
func (d *damageSearch) run() (found []Damage, last Header, _ error) {
	for at := (Header{Base: d.base}); at.Position < d.bytes; {
		run, err := d.readRun(at.Position, d.bytes, at.Base)
		if err != nil {
			return nil, last, err
		}
		d.hasTxns = d.hasTxns || run.hasTxns
		torn := run.next >= d.syncedBelow && !run.unreadable
		if run.end == d.bytes || torn {
			last = run.last
			break
		}
		if at, err = d.nextSoundBatch(run.end, run.next); err != nil {
			return nil, last, err
		}
		if at.Base == run.next { // bytes after the segment's last offset, so the file was changed
			return nil, last, nil
		}
		found = append(
			found,
			Damage{From: run.next, To: at.Base, Start: run.end, End: at.Position, Unreadable: run.unreadable},
		)
	}
	for i := range found {
		found[i].SegmentHasTxns = d.hasTxns
	}
	return found, last, nil
}

// readRun verifies the batches from a position on, up to limit or a bad one.
func (d *damageSearch) readRun(position, limit int64, from cluster.Offset) (soundRun, error) {
	run := soundRun{end: position, next: from}
	shorter := run
	for b, err := range Batches(d.src, limit, position, from, d.name) {
		switch {
		case errors.Is(err, ErrUnordered) && run.last.Base > shorter.next:
			// No checksum covers a base offset. A batch between a gap and an overlap may have moved up.
			return shorter, nil
		case err != nil && errors.As(err, new(readError)):
			return run, err
		case err != nil, b.Batch.NextOffset() > d.next:
			run.unreadable = isUnreadable(err)
			return run, nil
		}
		h := headerOf(b.Batch, b.Position)
		shorter = run
		run = soundRun{
			end:        h.End(),
			next:       h.Next,
			last:       h,
			hasTxns:    run.hasTxns || h.ProducerID != cluster.NoProducerID,
			hasSyncEnd: run.hasSyncEnd || h.Base == d.syncedBelow || h.Next == d.syncedBelow,
		}
	}
	return run, nil
}

// nextSoundBatch returns the position and base offset at which the damage ends that begins at bad and from. A record's
// value may itself hold batches. So a batch counts only if sound ones lead from it to an indexed one or to the end.
// A torn write can break that chain. It then suffices that they, and no others, lead to the end of the synced records.
func (d *damageSearch) nextSoundBatch(bad int64, from cluster.Offset) (Header, error) {
	anchor, err := d.nextIndexed(bad, from)
	if err != nil {
		return anchor, err
	}
	badHeader, _ := d.headerAt(bad)
	var beforeTornWrite []Header
	var window []byte // the file's bytes from position on
	chunk := make([]byte, batchChunkBytes)
	for position := bad + 1; position+recordbatch.HeaderBytes <= anchor.Position; position++ {
		if len(window) < recordbatch.HeaderBytes {
			n, err := readAtLeast(
				d.src,
				chunk[:min(batchChunkBytes, anchor.Position-position)],
				position,
				recordbatch.HeaderBytes,
			)
			if isUnreadable(err) {
				position += blockBytes - 1 - position%blockBytes // the loop goes on in the next block
				continue
			}
			if err != nil {
				return anchor, err
			}
			window = chunk[:n]
		}
		b := recordbatch.Batch(window)
		window = window[1:]
		if b.Magic() != 2 || checkOffsetOrder(b.BaseOffset(), b.NextOffset(), from+1, anchor.Base) != nil {
			continue
		}
		first := Header{Position: position, Base: b.BaseOffset()}
		run, err := d.readRun(position, anchor.Position, first.Base)
		if err != nil {
			return anchor, err
		}
		if run.end == anchor.Position {
			anchor = first
			break
		}
		if run.hasSyncEnd && position >= badHeader.End() {
			beforeTornWrite = append(beforeTornWrite, first)
		}
		if run.end > position {
			position, window = run.end, nil
		}
	}
	if anchor.Base > d.syncedBelow && len(beforeTornWrite) == 1 {
		return beforeTornWrite[0], nil
	}
	return anchor, nil
}

// headerAt returns the header at a position, or the zero value and why there is none.
func (d *damageSearch) headerAt(position int64) (Header, error) {
	w := headerWalk{src: d.src, name: d.name, pos: position, limit: d.bytes, from: d.base}
	defer w.close()
	w.next()
	return w.h, w.err
}

// endsWithinBatchAt reports whether the file looks cut short inside the batch at a position.
func (d *damageSearch) endsWithinBatchAt(position int64) bool {
	_, err := d.headerAt(position)
	return errors.Is(err, ErrTornTail)
}

// nextIndexed returns the first sound batch after bad that the index names, or else the end of the segment.
func (d *damageSearch) nextIndexed(bad int64, from cluster.Offset) (Header, error) {
	for ; len(d.index) > 0; d.index = d.index[1:] {
		e := d.index[0]
		if e.Position <= bad {
			continue
		}
		w := headerWalk{src: d.src, name: d.name, pos: e.Position, limit: d.bytes, from: from + 1}
		matches := w.next() && w.h.Next-1 == e.Offset
		w.close()
		if !matches {
			continue
		}
		if run, err := d.readRun(e.Position, w.h.End(), w.h.Base); err != nil || run.end == w.h.End() {
			return w.h, err
		}
	}
	return Header{Position: d.bytes, Base: d.next}, nil
}
