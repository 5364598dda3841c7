package segment

import (
	"errors"
	"fmt"
	"io"
	"sync"
)

const indexPageBytes = 4096

var indexPagePool = sync.Pool{New: func() any { return new([indexPageBytes]byte) }}

// indexTable gives access to the fixed-width entries of an offset or time index, in memory or in a file.
type indexTable struct {
	mem   []byte      // the entries, if src is nil
	src   io.ReaderAt // the index file, if the entries are not in memory
	count int
	width int
}

// lastWhere returns a copy of the last entry that satisfies ok, and its index, or -1
// if none does. ok must be true for a prefix of the entries and false afterwards.
// guess estimates where that prefix ends, as a fraction from 0 to 1.
func (t indexTable) lastWhere(guess float64, ok func(entry []byte) bool) (entry [16]byte, index int, err error) {
	if t.src == nil {
		lo, hi := 0, t.count
		for lo < hi {
			mid := int(uint(lo+hi) / 2)
			if ok(t.mem[mid*t.width : (mid+1)*t.width]) {
				lo = mid + 1
			} else {
				hi = mid
			}
		}
		if lo > 0 {
			copy(entry[:], t.mem[(lo-1)*t.width:lo*t.width])
		}
		return entry, lo - 1, nil
	}
	return t.lastWhereInFile(guess, ok)
}

func (t indexTable) lastWhereInFile(
	estimatedFraction float64, ok func(entry []byte) bool,
) (entry [16]byte, index int, err error) {
	page := indexPagePool.Get().(*[indexPageBytes]byte)
	defer indexPagePool.Put(page)
	perPage := indexPageBytes / t.width
	// Invariant: ok is true for the entries below lo, and false for the entries at or above hi.
	lo, hi := 0, t.count
	next := int(estimatedFraction*float64(t.count)) - perPage/2
	for lo < hi {
		first := min(max(next, lo), max(lo, hi-perPage))
		n := min(perPage, hi-first)
		p := page[:n*t.width]
		if err := readFull(t.src, p, int64(first)*int64(t.width)); err != nil {
			return entry, -1, err
		}
		in := indexTable{mem: p, count: n, width: t.width}
		e, i, _ := in.lastWhere(0, ok)
		if i >= 0 {
			entry, lo = e, first+i+1
		}
		if i < n-1 {
			hi = first + i + 1
		}
		next = (lo+hi)/2 - perPage/2
	}
	return entry, lo - 1, nil
}

// readFull fills p from r at off, and treats a short read as an error.
func readFull(r io.ReaderAt, p []byte, off int64) error {
	n, err := r.ReadAt(p, off)
	return shortReadError(n, len(p), off, err)
}

// shortReadError returns the error of a read that gave n of the wanted bytes, or nil if it gave all.
func shortReadError(n, want int, off int64, err error) error {
	if n == want {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("read %d bytes at %d: %w", want, off, err)
}
