package unpack

import (
	"encoding/binary"
	"math/bits"
)

const (
	tableLogMax = 9
	symbolsMax  = 53 // in the largest alphabet

	// describedBytesMin is the least that a block must have from the start of a table's
	// description. The format allows fewer bytes, but the library refuses them.
	describedBytesMin = 4
)

// The ways in which a block chooses a table.
const (
	tablePredefined = iota
	tableOneSymbol
	tableDescribed
	tablePrevious
)

// cell is one state of a table. Its value and the next state are each a base plus some
// bits of the stream. zstdLoop relies on a size of eight bytes.
type cell struct {
	stateBits, valueBits uint8
	stateBase            uint16
	valueBase            int32
}

// fseTable decodes finite state entropy (RFC 8878, 4.1). Every next state is below
// 1<<log, whatever bits the stream has. zstdLoop does not check that.
type fseTable struct {
	cells [1 << tableLogMax]cell
	log   int
	ready bool
}

// choose sets the table as a block's mode says, and returns the bytes after its description.
func (t *fseTable) choose(mode byte, src []byte, a *alphabet) (rest []byte, ok bool) {
	switch mode {
	case tablePredefined:
		t.log, t.ready = a.predefined.log, true
		copy(t.cells[:1<<t.log], a.predefined.cells[:])
	case tableOneSymbol:
		if len(src) == 0 || int(src[0]) >= len(a.symbols) {
			return nil, false
		}
		t.cells[0], t.log, t.ready, src = a.symbols[src[0]], 0, true, src[1:]
	case tableDescribed:
		return t.read(src, a)
	}
	return src, t.ready
}

// read builds the table from the number of cells that each symbol has.
func (t *fseTable) read(src []byte, a *alphabet) (rest []byte, ok bool) {
	r := forwardBits{src: src}
	log := r.take(4) + 5
	if log > a.logMax || len(src) < describedBytesMin {
		return nil, false
	}
	var counts [symbolsMax]int16
	symbols := 0
	for left := 1 << log; left > 0; {
		count := r.takeAtMost(left+1) - 1
		if symbols >= len(a.symbols) || count == 1<<log {
			return nil, false
		}
		counts[symbols], symbols, left = int16(count), symbols+1, left-max(count, -count)
		for more := count == 0; more; {
			zeros := r.take(2)
			symbols, more = symbols+zeros, zeros == 3
		}
	}
	if r.at > 8*len(src) {
		return nil, false
	}
	t.build(counts[:symbols], log, a.symbols)
	return src[(r.at+7)/8:], true
}

// build needs counts that add up to 1<<log. A count of -1 stands for one cell at the end.
func (t *fseTable) build(counts []int16, log int, symbols []cell) {
	var owners [1 << tableLogMax]uint8
	var next [64]cell // stateBase counts up from the symbol's number of cells
	size := 1 << log
	shared := size
	for symbol, count := range counts {
		next[symbol] = symbols[symbol]
		if next[symbol].stateBase = uint16(max(count, 1)); count < 0 {
			shared--
			owners[shared] = uint8(symbol)
		}
	}
	// The step is odd, so it visits every cell once.
	at, step := 0, size/2+size/8+3
	for symbol, count := range counts {
		for range count {
			owners[at] = uint8(symbol)
			for at = (at + step) & (size - 1); at >= shared; {
				at = (at + step) & (size - 1)
			}
		}
	}
	for i, symbol := range owners[:size] {
		from := &next[symbol&63]
		n := from.stateBase
		from.stateBase++
		stateBits := uint8(log+1-bits.Len32(uint32(n))) & 15
		t.cells[i] = cell{stateBits, from.valueBits, n<<stateBits - uint16(size), from.valueBase}
	}
	t.log, t.ready = log, true
}

// forwardBits reads the lowest bit of each byte first, and zeros past the end.
type forwardBits struct {
	src []byte
	at  int
}

func (r *forwardBits) take(n int) int {
	rest := r.src[min(r.at/8, len(r.src)):]
	var v int
	if len(rest) >= 4 {
		v = int(binary.LittleEndian.Uint32(rest))
	} else {
		v = littleEndian(rest)
	}
	v = v >> (r.at & 7) & (1<<(n&31) - 1)
	r.at += n
	return v
}

// takeAtMost reads a number from 0 to limit. The lowest numbers take one bit less.
func (r *forwardBits) takeAtMost(limit int) int {
	width := bits.Len(uint(limit))
	short, half := 1<<width-1-limit, 1<<(width-1)
	switch v := r.take(width); {
	case v&(half-1) < short:
		r.at--
		return v & (half - 1)
	case v >= half:
		return v - short
	default:
		return v
	}
}
