package inflate

import (
	"bytes"
	"compress/flate"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/recordbatch/fence"
)

// sample mixes literals of very different frequencies, which get long codes,
// with matches of every length and distance.
func sample(r *rand.Rand, n int) []byte {
	var b []byte
	for spread := float64(1 + r.IntN(60)); len(b) < n; {
		b = append(b, byte(int(r.ExpFloat64()*spread)))
		if r.IntN(8) == 0 {
			distance := 1 + r.IntN(min(len(b), 1<<r.IntN(16)))
			for range r.IntN(1 << r.IntN(10)) {
				b = append(b, b[len(b)-distance])
			}
		}
	}
	return b[:n]
}

func deflate(t testing.TB, plain []byte, level int) []byte {
	var out bytes.Buffer
	w, err := flate.NewWriter(&out, level)
	require.NoError(t, err)
	_, err = w.Write(plain)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return out.Bytes()
}

// withEachLoop runs a test with the loop in Go, and with the assembly where it is usable.
func withEachLoop(test func()) {
	defer func(old bool) { hasAssembly = old }(hasAssembly)
	for _, hasAssembly = range slices.Compact([]bool{false, hasAssembly}) {
		test()
	}
}

func TestRoundTrip(t *testing.T) { withEachLoop(func() { testRoundTrip(t) }) }

func testRoundTrip(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	var d Decoder
	area := fence.New(t, 1<<19)
	for i := range 240 {
		plain := sample(r, 1+r.IntN(1<<r.IntN(19)))
		packed := deflate(t, plain, i%12+flate.HuffmanOnly)
		dst := area.Slice(len(plain)+r.IntN(2)*1000, r.IntN(4) > 0)
		written, read, err := d.Decode(dst, append(packed, "what follows"...))
		require.NoError(t, err)
		require.Equal(t, len(packed), read)
		require.True(t, bytes.Equal(plain, dst[:written]), "sample %d", i)
		_, _, err = d.Decode(dst[:len(plain)-1], packed)
		require.ErrorIs(t, err, io.ErrShortBuffer)
		_, _, err = d.Decode(dst, packed[:r.IntN(len(packed))])
		require.ErrorIs(t, err, ErrCorrupt)
	}
}

// checker decodes between buffers that border on unmapped memory.
type checker struct {
	Decoder
	input, output *fence.Area
}

const checkedBytesMax = 8 << 10

func newChecker(t testing.TB) *checker {
	return &checker{input: fence.New(t, checkedBytesMax), output: fence.New(t, checkedBytesMax)}
}

// agree requires the same verdict and output as the standard library's.
func (c *checker) agree(t *testing.T, packed []byte) {
	src, dst := c.input.Slice(min(len(packed), checkedBytesMax), true), c.output.Slice(checkedBytesMax, true)
	copy(src, packed)
	rest := bytes.NewReader(src)
	want, wantErr := io.ReadAll(io.LimitReader(flate.NewReader(rest), checkedBytesMax+1))
	withEachLoop(func() {
		written, read, err := c.Decode(dst, src)
		if wantErr != nil || len(want) > len(dst) {
			require.Error(t, err, "%x", src)
			return
		}
		require.NoError(t, err, "%x", src)
		require.True(t, bytes.Equal(want, dst[:written]), "%x", src)
		require.Equal(t, len(src)-rest.Len(), read)
	})
}

func TestEveryFlippedBitAndCutAgreesWithTheStandardLibrary(t *testing.T) {
	r, c := rand.New(rand.NewPCG(2, 2)), newChecker(t)
	for i := range 12 {
		packed := deflate(t, sample(r, 20+i*i*12), i+flate.HuffmanOnly)
		for bit := range 8 * len(packed) {
			packed[bit/8] ^= 1 << (bit % 8)
			c.agree(t, packed)
			packed[bit/8] ^= 1 << (bit % 8)
		}
		for cut := range packed {
			c.agree(t, packed[:cut])
		}
	}
}

// Three literals and the longest match are the most that one round of the fast loop writes.
func TestTheLongestRoundStaysInsideTheOutput(t *testing.T) {
	// These are the fixed codes of a last block, 'a', the length 258 and the distance 257.
	const header, literal, match = "110", "10010001", "11000101" + "10000" + "0000000"
	text := header + strings.Repeat(literal, 260) + strings.Repeat(match+literal+literal+literal, 20)
	packed := make([]byte, len(text)/8+1)
	for i, bit := range []byte(text) {
		packed[i/8] |= bit & 1 << (i % 8)
	}
	c := newChecker(t)
	withEachLoop(func() {
		for room := range 1200 {
			_, _, err := c.Decode(c.output.Slice(room, true), packed)
			require.ErrorIs(t, err, io.ErrShortBuffer)
		}
		_, _, err := c.Decode(nil, packed)
		require.ErrorIs(t, err, io.ErrShortBuffer)
	})
}

func FuzzDecode(f *testing.F) {
	r := rand.New(rand.NewPCG(3, 3))
	for _, n := range []int{0, 30, 3000, checkedBytesMax} {
		f.Add(deflate(f, sample(r, n), flate.DefaultCompression))
	}
	f.Fuzz(newChecker(f).agree)
}
