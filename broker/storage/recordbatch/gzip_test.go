package recordbatch

import (
	"bytes"
	"compress/flate"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// inflateComparer reuses its workspace, as the broker does, so that state left by an earlier stream shows.
type inflateComparer struct {
	workspace workspace
	output    [1 << 17]byte
}

// compare requires the verdict, the output and the unread bytes of compress/flate.
func (c *inflateComparer) compare(t *testing.T, stream []byte) (valid bool) {
	unread := bytes.NewReader(stream)
	want, wantErr := io.ReadAll(io.LimitReader(flate.NewReader(unread), int64(len(c.output))+1))
	size, rest, err := c.workspace.inflate(c.output[:], stream)
	if wantErr != nil || len(want) > len(c.output) {
		require.Error(t, err, "%x: compress/flate says %v", stream, wantErr)
		return false
	}
	require.NoError(t, err, "%x", stream)
	require.Equal(t, want, c.output[:size], "%x", stream)
	require.Len(t, rest, unread.Len(), "%x", stream)

	_, _, err = c.workspace.inflate(c.output[:size], stream)
	require.NoError(t, err, "%x fits its own size", stream)
	if size > 0 {
		_, _, err = c.workspace.inflate(c.output[:size-1], stream)
		require.ErrorIs(t, err, io.ErrShortBuffer, "%x", stream)
	}
	return true
}

// randomDeflateStream returns a valid stream of several blocks, followed by a few other bytes.
func randomDeflateStream(t testing.TB, rng *rand.Rand) []byte {
	var stream bytes.Buffer
	w, err := flate.NewWriter(&stream, flate.HuffmanOnly+rng.IntN(12))
	require.NoError(t, err)
	for range rng.IntN(4) {
		require.NoError(t, w.Flush())
		block := make([]byte, rng.IntN(1<<rng.IntN(16)))
		alphabet := 1 << rng.IntN(9)
		for i := range block {
			block[i] = byte(rng.IntN(alphabet))
		}
		_, err := w.Write(block)
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	return append(stream.Bytes(), make([]byte, rng.IntN(12))...)
}

// damageStream cuts a copy of the stream, or flips a bit in it. It prefers the start, where the code tables are.
func damageStream(stream []byte, rng *rand.Rand) []byte {
	if rng.IntN(8) == 0 {
		return stream[:rng.IntN(len(stream))]
	}
	damaged := slices.Clone(stream)
	damaged[rng.IntN(min(len(stream), 16<<rng.IntN(10)))] ^= 1 << rng.IntN(8)
	return damaged
}

func TestInflateAgreesWithTheStandardLibrary(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	c := new(inflateComparer)
	verdicts := map[bool]int{}
	for range 100 {
		stream := randomDeflateStream(t, rng)
		require.True(t, c.compare(t, stream))
		for range 30 {
			verdicts[c.compare(t, damageStream(stream, rng))]++
		}
	}
	require.Greater(t, verdicts[false], 500, "invalid streams")
	require.Greater(t, verdicts[true], 500, "damaged streams that are still valid")
}

func FuzzInflate(f *testing.F) {
	rng := rand.New(rand.NewPCG(2, 2))
	for range 20 {
		f.Add(randomDeflateStream(f, rng))
	}
	c := new(inflateComparer)
	f.Fuzz(func(t *testing.T, stream []byte) { c.compare(t, stream) })
}
