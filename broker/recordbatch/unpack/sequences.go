package unpack

const (
	// wordBytes is how much of a bit stream zstdLoop loads at once.
	wordBytes = 8
	// stateBitsMax is the most that the three next states of a sequence take.
	stateBitsMax = 3*tableLogMax - 1 //nolint:unused // only the assembly reads it
)

// sequences is what zstdLoop needs for a block. Tables and recent distances carry over
// to the next block of the frame.
type sequences struct {
	recent [3]uint32
	window int
	count  int

	literals, distances, lengths fseTable
}

func (s *sequences) reset(window int) {
	s.literals.ready, s.distances.ready, s.lengths.ready = false, false, false
	s.recent, s.window = [...]uint32{1, 4, 8}, window
}

// readHeader reads the count and the tables, and returns the bit stream that follows them.
// With a count above zero, the stream has a last byte that is not zero.
func (s *sequences) readHeader(src []byte) (stream []byte, ok bool) {
	switch {
	case len(src) == 1 && src[0] == 0:
		s.count = 0
		return nil, true
	case len(src) < 3:
		return nil, false
	case src[0] < 128:
		s.count, src = int(src[0]), src[1:]
	case src[0] < 255:
		s.count, src = int(src[0]-128)<<8|int(src[1]), src[2:]
	default:
		s.count, src = littleEndian(src[1:3])+0x7f00, src[3:]
	}
	if s.count == 0 || len(src) == 0 || src[0]&3 != 0 {
		return nil, false
	}
	modes, src := src[0], src[1:]
	for i, t := range [...]*fseTable{&s.literals, &s.distances, &s.lengths} {
		if src, ok = t.choose(modes>>(6-2*i)&3, src, alphabets[i]); !ok {
			return nil, false
		}
	}
	return src, len(src) > 0 && src[len(src)-1] != 0
}

// alphabet is the meaning of one table's symbols.
type alphabet struct {
	symbols    []cell // without their states
	logMax     int
	predefined fseTable
}

// alphabets are those of literal counts, distances and match lengths (RFC 8878, 3.1.1.3.2).
//
// A distance is stored three lower than the format's offset value. So the values that name
// a recent distance are not positive. Codes above 28 need a window that no client uses.
var alphabets = [...]*alphabet{
	newAlphabet(0, tableLogMax, 6,
		[]uint8{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 1, 1, 1, 2, 2, 3, 3, 4, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16},
		[]int16{4, 3, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 1, 1, 1, 2, 2, 2, 2, 2, 2, 2, 2, 2, 3, 2, 1, 1, 1, 1, 1, -1, -1, -1, -1}),
	newAlphabet(1-3, tableLogMax-1, 5,
		[]uint8{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28},
		[]int16{1, 1, 1, 1, 1, 1, 2, 2, 2, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, -1, -1, -1, -1, -1}),
	newAlphabet(3, tableLogMax, 6,
		[]uint8{
			0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,
			1, 1, 1, 1, 2, 2, 3, 3, 4, 4, 5, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16,
		},
		[]int16{
			1, 4, 3, 2, 2, 2, 2, 2, 2, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1,
			1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, -1, -1, -1, -1, -1, -1, -1,
		}),
}

// newAlphabet gives each symbol the values that follow those of the symbol before it.
func newAlphabet(firstValue int32, logMax, predefinedLog int, valueBits []uint8, predefinedCounts []int16) *alphabet {
	a := &alphabet{logMax: logMax}
	for _, n := range valueBits {
		a.symbols = append(a.symbols, cell{valueBits: n, valueBase: firstValue})
		firstValue += 1 << n
	}
	a.predefined.build(predefinedCounts, predefinedLog, a.symbols)
	return a
}
