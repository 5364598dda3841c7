package inflate

import (
	"bytes"
	"compress/flate"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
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

func TestRoundTrip(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	var d Decoder
	for i := range 240 {
		plain := sample(r, 1+r.IntN(1<<r.IntN(19)))
		packed := deflate(t, plain, i%12+flate.HuffmanOnly)
		dst := make([]byte, len(plain)+r.IntN(2)*1000)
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

// agree requires the same verdict and output as the standard library's.
func agree(t *testing.T, d *Decoder, dst, packed []byte) {
	src := bytes.NewReader(packed)
	want, wantErr := io.ReadAll(io.LimitReader(flate.NewReader(src), int64(len(dst))+1))
	written, read, err := d.Decode(dst, packed)
	if wantErr != nil || len(want) > len(dst) {
		require.Error(t, err, "%x", packed)
		return
	}
	require.NoError(t, err, "%x", packed)
	require.True(t, bytes.Equal(want, dst[:written]), "%x", packed)
	require.Equal(t, len(packed)-src.Len(), read)
}

func TestEveryFlippedBitAgreesWithTheStandardLibrary(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 2))
	d, dst := new(Decoder), make([]byte, 8<<10)
	for i := range 12 {
		packed := deflate(t, sample(r, 20+i*i*12), i+flate.HuffmanOnly)
		for bit := range 8 * len(packed) {
			packed[bit/8] ^= 1 << (bit % 8)
			agree(t, d, dst, packed)
			packed[bit/8] ^= 1 << (bit % 8)
		}
	}
}

func FuzzDecode(f *testing.F) {
	r := rand.New(rand.NewPCG(3, 3))
	for _, n := range []int{0, 30, 3000} {
		f.Add(deflate(f, sample(r, n), flate.DefaultCompression))
	}
	f.Fuzz(func(t *testing.T, packed []byte) { agree(t, new(Decoder), make([]byte, 8<<10), packed) })
}
