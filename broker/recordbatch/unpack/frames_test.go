package unpack

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// The frames in this file are built by hand, because encoders rarely or never write them.

func number(v, size int) (b []byte) {
	for i := range size {
		b = append(b, byte(v>>(8*i)))
	}
	return b
}

// field is a number in a bit stream.
type field struct{ value, width int }

// packBits writes the lowest bit of each byte first.
func packBits(fields []field) (b []byte) {
	at := 0
	for _, f := range fields {
		for i := range f.width {
			if at%8 == 0 {
				b = append(b, 0)
			}
			b[at/8] |= byte(f.value >> i & 1 << (at % 8))
			at++
		}
	}
	return b
}

// frame has no content size and no checksum. It marks its last block.
func frame(windowLog int, blocks ...[]byte) []byte {
	b := append([]byte(zstdMagic), 0, byte(windowLog-10)<<3)
	b = append(b, slices.Concat(blocks...)...)
	b[len(b)-len(blocks[len(blocks)-1])] |= 1
	return b
}

func storedAs(kind, size int, content ...byte) []byte {
	return append(number(size<<3|kind<<1, zstdBlockHeaderBytes), content...)
}

func compressed(sections ...[]byte) []byte {
	content := slices.Concat(sections...)
	return storedAs(zstdCompressed, len(content), content...)
}

func noise(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(n)}).Read(b)
	return b
}

func rawBlock(n int) []byte    { return storedAs(zstdRaw, n, noise(n)...) }
func rawLiterals(n int) []byte { return append(number(n<<4+3<<2+zstdRaw, 3), noise(n)...) }
func runLiterals(n int) []byte { return append(number(n<<4+3<<2+zstdRun, 3), 'x') }

// table is a block's choice for one alphabet.
type table struct {
	mode   byte
	header []byte
	fse    *fseTable
}

func predefinedTables() (tables [3]table) {
	for i, a := range alphabets {
		tables[i] = table{mode: tablePredefined, fse: &a.predefined}
	}
	return tables
}

func oneSymbolTables(symbols ...byte) (tables [3]table) {
	for i, a := range alphabets {
		tables[i] = table{tableOneSymbol, symbols[i : i+1], new(fseTable)}
		tables[i].fse.cells[0] = a.symbols[symbols[i]]
	}
	return tables
}

// describe writes the counts of a table (RFC 8878, 4.1.1).
func describe(log int, counts ...int16) []byte {
	fields, limit := []field{{log - 5, 4}}, 1<<log+1
	for i := 0; i < len(counts); i++ {
		f := field{int(counts[i]) + 1, bits.Len(uint(limit))}
		if short := 1<<f.width - 1 - limit; f.value < short {
			f.width--
		} else if f.value >= 1<<(f.width-1) {
			f.value += short
		}
		fields, limit = append(fields, f), limit-int(max(counts[i], -counts[i]))
		if counts[i] == 0 {
			zeros := slices.IndexFunc(counts[i+1:], func(n int16) bool { return n != 0 })
			fields, i = append(fields, field{-1, zeros / 3 * 2}, field{zeros % 3, 2}), i+zeros
		}
	}
	return packBits(fields)
}

func describedTable(a *alphabet, log int, counts ...int16) table {
	t := table{tableDescribed, describe(log, counts...), new(fseTable)}
	t.fse.build(counts, log, a.symbols)
	return t
}

// widestTables give one cell to each symbol but the first. So a next state takes the most bits.
func widestTables() (tables [3]table) {
	for i, a := range alphabets {
		counts := slices.Repeat([]int16{1}, len(a.symbols))
		counts[0] += int16(1<<a.logMax - len(counts))
		tables[i] = describedTable(a, a.logMax, counts...)
	}
	return tables
}

// sequence is a count of literals, a distance and a length. The distances -2, -1 and 0 name recent ones.
type sequence [3]int

// encode returns the sequences section of a block. The spare bits are left over at the end of its stream.
func encode(tables [3]table, spareBits int, all ...sequence) []byte {
	var b []byte
	switch n := len(all); {
	case n < 128:
		b = []byte{byte(n)}
	case n < 0x7f00:
		b = []byte{byte(128 + n>>8), byte(n)}
	default:
		b = append([]byte{255}, number(n-0x7f00, 2)...)
	}
	b = append(b, tables[0].mode<<6|tables[1].mode<<4|tables[2].mode<<2)
	// The decoder reads the fields from last to first.
	fields := []field{{0, spareBits}}
	var states [3]int
	for at, s := range slices.Backward(all) {
		var values, steps [3]field
		for i, t := range tables {
			next := states[i]
			states[i] = slices.IndexFunc(t.fse.cells[:1<<t.fse.log], func(c cell) bool {
				values[i], steps[i] = field{s[i] - int(c.valueBase), int(c.valueBits)}, field{next - int(c.stateBase), int(c.stateBits)}
				if at == len(all)-1 {
					steps[i] = field{}
				}
				return values[i].value>>values[i].width == 0 && steps[i].value>>steps[i].width == 0
			})
		}
		fields = append(fields, steps[1], steps[2], steps[0], values[0], values[2], values[1])
	}
	for i, t := range slices.Backward(tables[:]) {
		fields = append(fields, field{states[i], t.fse.log})
	}
	return slices.Concat(b, tables[0].header, tables[1].header, tables[2].header, packBits(append(fields, field{1, 1})))
}

// verdicts returns a function that requires one verdict, and the library's output if that is true.
func verdicts(t *testing.T, name string) func(want bool, what string, packed []byte) {
	c, all := newChecker(t), formats(t)
	f := all[slices.IndexFunc(all, func(f format) bool { return f.name == name })]
	return func(want bool, what string, packed []byte) {
		t.Helper()
		_, ok := c.agree(t, f, checkedBytesMax, packed)
		require.Equal(t, want && supported, ok, what)
	}
}

func TestZstdDistances(t *testing.T) {
	expect := verdicts(t, "zstd")
	block := func(literals int, all ...sequence) []byte {
		return compressed(rawLiterals(literals), encode(predefinedTables(), 0, all...))
	}
	for over, want := range []bool{true, false} {
		expect(want, "the start of the output", frame(10, block(9, sequence{9, 9 + over, 5})))
		expect(want, "the window", frame(10, rawBlock(1024), block(9, sequence{9, 1024 + over, 5})))
		expect(want, "the last literal", frame(10, block(9, sequence{9 + over, 1, 5})))
		expect(want, "the size of a block", frame(10, block(9, sequence{9, 1, 1015 + over})))
		expect(want, "the first recent distance minus one", frame(10, block(9, sequence{9, 2 - over, 5}, sequence{0, 0, 5})))
	}
	// Each pair of recent distances is followed by sequences that show all three.
	show := slices.Repeat([]sequence{{9, 0, 5}}, 3)
	for i := range 36 {
		first, second := sequence{i % 2, -(i / 2 % 3), 4}, sequence{i / 6 % 2, -(i / 12), 4}
		expect(true, "recent distances", frame(10, rawBlock(50), block(29, sequence{9, 20, 3}, sequence{9, 30, 3}, sequence{9, 40, 3}, first, second), block(27, show...)))
	}
	expect(true, "the first recent distances", frame(10, rawBlock(50), block(27, show...)))
}

func TestZstdBitStreams(t *testing.T) {
	expect := verdicts(t, "zstd")
	for _, n := range []int{127, 128, 0x7eff, 0x7f00, 0x8001} {
		section := encode(oneSymbolTables(0, 2, 0), 0, slices.Repeat([]sequence{{0, 3, 3}}, n)...)
		expect(true, "the count of sequences", frame(17, rawBlock(9), compressed(rawLiterals(0), section)))
	}
	// The values take up to 40 bits, and the next states take 26 more.
	history, widest := bytes.Repeat(storedAs(zstdRun, 1<<16, 'h'), 2), widestTables()
	for i := range 64 {
		long := sequence{100 << (i / 8), 1<<17 - i, 300 << (i % 8)}
		section := encode(widest, 0, sequence{1, 5 << (i % 5), 4}, long, sequence{2, 9, 5}, long)
		expect(true, "many bits", frame(18, history, compressed(rawLiterals(3+2*long[0]), section)))
	}
	for spare := range 20 {
		expect(spare == 0, "spare bits", frame(10, compressed(rawLiterals(9), encode(widest, spare, sequence{9, 1, 5}))))
		section := encode(oneSymbolTables(35, 28, 52), 64+spare, sequence{1 << 16, 1 << 28, 1<<16 + 3})
		expect(false, "values of 60 bits", frame(27, compressed(runLiterals(9), section)))
	}
	// Each of these sequences takes one bit, and is valid whatever the bit is.
	section := encode(oneSymbolTables(1, 0, 32), 0, slices.Repeat([]sequence{{1, -2, 35}}, 1000)...)
	expect(true, "a bit for each sequence", frame(17, compressed(runLiterals(1000), section)))
	expect(false, "a bit too few", frame(17, compressed(runLiterals(1000), section[:len(section)-2], []byte{0x80})))
	expect(false, "far too few bits", frame(17, compressed(runLiterals(1000), section[:6], []byte{1})))
	expect(false, "no end mark", frame(17, compressed(runLiterals(1000), section, []byte{0})))
}

func TestZstdTables(t *testing.T) {
	expect := verdicts(t, "zstd")
	for i, a := range alphabets {
		with := func(choice table, spareBits int) []byte {
			tables := oneSymbolTables(0, 0, 0)
			tables[i] = choice
			return frame(10, rawBlock(9), compressed(rawLiterals(0), encode(tables, spareBits, sequence{0, -2, 3})))
		}
		valid := describedTable(a, a.logMax, 1<<a.logMax-1, -1)
		expect(true, "the largest table", with(valid, 0))
		expect(false, "a larger table", with(table{tableDescribed, describe(a.logMax+1, 2<<a.logMax-1, -1), valid.fse}, 1))
		counts := make([]int16, len(a.symbols)+1)
		counts[0], counts[len(a.symbols)] = 1<<a.logMax-1, -1
		expect(false, "too many counts", with(table{tableDescribed, describe(a.logMax, counts...), valid.fse}, 0))
		expect(false, "no such symbol", with(table{tableOneSymbol, []byte{byte(len(a.symbols))}, valid.fse}, 0))
		// Only the table of lengths is so near the end of the block.
		expect(i < 2, "a table in the last three bytes", with(describedTable(a, 5, 31, 1), 0))
	}
	// This description is all zeros, like the bits past the end of a block.
	long := describe(5, slices.Repeat([]int16{-1}, 32)...)
	for n := range len(long) + 1 {
		expect(false, "a cut table", frame(10, compressed(rawLiterals(0), []byte{1, tableDescribed << 6}, long[:n])))
	}
}

func TestZstdLiterals(t *testing.T) {
	expect, none := verdicts(t, "zstd"), []byte{0}
	expect(true, "the most literals", frame(17, compressed(runLiterals(ZstdBlockBytes), none)))
	expect(false, "too many literals", frame(18, compressed(runLiterals(ZstdBlockBytes+slackBytes+1), none)))
	expect(true, "an empty run", frame(10, compressed(runLiterals(0), none)))
	block := append(runLiterals(9), 0)
	for n := range block {
		expect(false, "a cut block", frame(10, compressed(block[:n])))
	}
	expect(false, "a byte after no sequences", frame(10, compressed(block, none)))
	expect(false, "a content size above 1<<63", slices.Concat([]byte(zstdMagic), []byte{0xc0, 0}, number(-1, 8), frame(10, rawBlock(9))[6:]))
	expect(true, "the largest window", frame(27, rawBlock(9)))
	expect(false, "a larger window", frame(28, rawBlock(9)))
}

func TestZstdForgetsTheLastFrame(t *testing.T) {
	expect := verdicts(t, "zstd")
	// The code has two symbols of one bit, and the stream has seven literals.
	coded := compressed(number(3<<14|7<<4|zstdCompressed, 3), []byte{128, 0x10, 0xa5, 0})
	treeless := compressed(number(1<<14|7<<4|zstdTreeless, 3), []byte{0xc3, 0})
	expect(true, "the code of the last block", frame(10, coded, treeless))
	expect(false, "the code of the last frame", frame(10, treeless))
	expect(false, "no coded literals", frame(10, coded, compressed(number(1<<14|zstdTreeless, 3), []byte{1, 0})))
	expect(false, "too few coded literals", frame(10, coded, compressed(number(1<<14|8<<4|zstdTreeless, 3), []byte{0xc3, 0})))
	for i := range alphabets {
		tables := predefinedTables()
		first := compressed(rawLiterals(9), encode(tables, 0, sequence{9, 2, 5}))
		tables[i].mode = tablePrevious
		second := compressed(rawLiterals(9), encode(tables, 0, sequence{9, 2, 5}))
		expect(true, "the table of the last block", frame(10, first, second))
		expect(false, "the table of the last frame", frame(10, second))
	}
}

// A snappy block can hold more than it declares, so only the loop keeps it inside dst.
func TestSnappyStaysInsideItsOutput(t *testing.T) {
	c, f := newChecker(t), formats(t)[1]
	literal := func(n int) []byte { return append([]byte{snappyShortMax << 2, byte(n - 1)}, noise(n)...) }
	for _, element := range [][]byte{{snappyLiteral, 'x'}, literal(200), {63<<2 | snappyCopy2, 64, 0}, {63<<2 | snappyCopy2, 1, 0}} {
		elements := append(literal(64), bytes.Repeat(element, 300)...)
		for room := range 300 {
			_, ok := c.agree(t, f, room, append(binary.AppendUvarint(nil, uint64(room)), elements...))
			require.False(t, ok)
		}
	}
}

func TestLZ4WithShortLiteralsAndNoOutput(t *testing.T) {
	_, ok := LZ4(nil, bytes.Repeat([]byte{1 << 4, 'x', 1, 0}, slackBytes))
	require.False(t, ok)
}
