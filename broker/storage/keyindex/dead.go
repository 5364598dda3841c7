package keyindex

import (
	"container/heap"
	"encoding/binary"
	"fmt"
	"iter"

	"strandline/internal/cluster"
	"strandline/metadata/store"
)

// DeadOffsets yields, in ascending order, the offsets of removable records in the segments with a base offset in [from,
// to). While it runs it holds the database open, and keeps in memory only the stored offset lists that span the current
// offset.
func (p *Partition) DeadOffsets(from, to cluster.Offset) iter.Seq2[cluster.Offset, error] {
	return func(yield func(cluster.Offset, error) bool) {
		next, stop := iter.Pull2(p.db.Scan(store.KeyIndexSupersededOffsetsRange(p.meta.id, from, to)))
		defer stop()
		var open deadOffsetIteratorHeap
		for e, err, more := next(); more || len(open) > 0; {
			// The scan orders the lists by segment base offset, then by their first offset.
			for more && err == nil && (len(open) == 0 || store.KeyIndexFirstSupersededOffset(e.Key) <= open[0].offset) {
				heap.Push(&open, &deadOffsetIterator{
					store.KeyIndexFirstSupersededOffset(e.Key), append([]byte(nil), e.Value...),
				})
				e, err, more = next()
			}
			if err != nil {
				yield(0, err)
				return
			}
			r := open[0]
			if !yield(r.offset, nil) {
				return
			}
			switch ended, err := r.next(); {
			case err != nil:
				yield(0, err)
				return
			case ended:
				heap.Pop(&open)
			default:
				heap.Fix(&open, 0)
			}
		}
	}
}

// cursorChunkOffsets is how many offsets a DeadCursor pulls at once. Each pull costs two switches of goroutines.
const cursorChunkOffsets = 512

// DeadCursor tells whether the record at an offset is removable. Query offsets in ascending order.
type DeadCursor struct {
	next  func() ([]cluster.Offset, error, bool)
	stop  func()
	chunk []cluster.Offset // the pulled offsets from the last query on
	more  bool
	err   error
}

// DeadCursor returns a cursor over DeadOffsets(from, to). The caller closes it.
func (p *Partition) DeadCursor(from, to cluster.Offset) *DeadCursor {
	return newDeadCursor(p.DeadOffsets(from, to))
}

func newDeadCursor(offsets iter.Seq2[cluster.Offset, error]) *DeadCursor {
	d := &DeadCursor{more: true}
	d.next, d.stop = iter.Pull2(func(yield func([]cluster.Offset, error) bool) {
		var chunk []cluster.Offset
		for o, err := range offsets {
			if err != nil {
				yield(nil, err)
				return
			}
			if len(chunk) == cursorChunkOffsets {
				if !yield(chunk, nil) {
					return
				}
				chunk = chunk[:0]
			}
			chunk = append(chunk, o)
		}
		yield(chunk, nil)
	})
	return d
}

// Has reports whether the record at o is dead, meaning that compaction may remove it.
func (d *DeadCursor) Has(o cluster.Offset) (bool, error) {
	for d.more && d.err == nil {
		switch {
		case len(d.chunk) == 0:
			d.chunk, d.err, d.more = d.next()
		case d.chunk[0] < o:
			d.chunk = d.chunk[1:]
		default:
			return d.chunk[0] == o, nil
		}
	}
	return false, d.err
}

// Close releases the database.
func (d *DeadCursor) Close() { d.stop() }

// deadOffsetIterator iterates over one encoded list of the offsets of removable records.
type deadOffsetIterator struct {
	offset cluster.Offset
	rest   []byte
}

func (d *deadOffsetIterator) next() (ended bool, err error) {
	if len(d.rest) == 0 {
		return true, nil
	}
	delta, n := binary.Uvarint(d.rest)
	if n <= 0 || delta == 0 {
		return true, fmt.Errorf("%w: a list of dead offsets", ErrCorrupt)
	}
	d.offset += cluster.Offset(delta)
	d.rest = d.rest[n:]
	return false, nil
}

// deadOffsetIteratorHeap is a min-heap of lists, ordered by their current offset.
type deadOffsetIteratorHeap []*deadOffsetIterator

func (d deadOffsetIteratorHeap) Len() int           { return len(d) }
func (d deadOffsetIteratorHeap) Less(i, j int) bool { return d[i].offset < d[j].offset }
func (d deadOffsetIteratorHeap) Swap(i, j int)      { d[i], d[j] = d[j], d[i] }
func (d *deadOffsetIteratorHeap) Push(x any)        { *d = append(*d, x.(*deadOffsetIterator)) }
func (d *deadOffsetIteratorHeap) Pop() any {
	old := *d
	last := old[len(old)-1]
	*d = old[:len(old)-1]
	return last
}
