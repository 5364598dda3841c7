package segmentobject_test

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

const chunkBytes = segmentobject.ChunkBytes

// withText appends single JSON records until the segment has a size. Their timestamps equal their offsets.
func (s sample) withText(size int) sample {
	for len(s.bytes) < size {
		b := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: s.end, LeaderEpoch: 5})
		b.Add(int64(s.end), fmt.Append(nil, s.end%7), fmt.Appendf(nil, `{"order":%d,"note":"%500d"}`, s.end, s.end*s.end))
		s.bytes = append(s.bytes, b.Build()...)
		s.end++
	}
	return s
}

func (s sample) withNoise(size int) sample {
	s.bytes = append(s.bytes, batchOf(s.end, 5, size-len(s.bytes), 1, int64(s.end))...)
	s.end++
	return s
}

func textSample(size int) sample { return sample{base: 100, end: 100}.withText(size) }

type memorySpool struct{ bytes.Buffer }

func (m *memorySpool) ReadAt(p []byte, off int64) (int, error) {
	return bytes.NewReader(m.Bytes()).ReadAt(p, off)
}

func always() error { return nil }

func compress(t testing.TB, src segmentobject.Source) *segmentobject.Object {
	t.Helper()
	o, err := build(t, src).Compress(&memorySpool{}, always)
	require.NoError(t, err)
	return o
}

func readPlain(t testing.TB, view segmentobject.PlainView, position, n int64) ([]byte, error) {
	r, err := view.Open(t.Context(), position, n)
	require.NoError(t, err)
	defer func() { require.NoError(t, r.Close()) }()
	return io.ReadAll(r)
}

func TestEveryReaderSeesThePlainBytes(t *testing.T) {
	for name, s := range map[string]sample{
		"one frame":             textSample(5000),
		"frames":                textSample(2*chunkBytes + 5000),
		"frames and raw chunks": textSample(chunkBytes).withNoise(2 * chunkBytes).withText(2*chunkBytes + 5000),
	} {
		t.Run(name, func(t *testing.T) {
			src := s.source()
			src.Position, src.Batches = 7, bytes.NewReader(append(make([]byte, 7), s.bytes...))
			plain := readBody(t, build(t, src))
			src.KeyScratch = scratch(t)
			o := compress(t, src)
			store, sum, body := stored(t, o), o.Summary(), readBody(t, o)
			require.Equal(t, objstore.CRC32C(body), sum.CRC32C)
			require.Positive(t, sum.KeyBlockBytes())
			x, err := segmentobject.Verify(t.Context(), store, "a/b.seg", -1)
			require.NoError(t, err)
			require.Equal(t, sum, x.Summary())
			require.Equal(t, keysOf(t, plain), keysOf(t, body))

			want := slices.Concat(s.bytes, body[sum.SegmentBytes-sum.SavedBytes:])
			view := segmentobject.PlainView{Store: store, Key: "a/b.seg", Summary: sum, Index: x.WithoutLookupTables()}
			ranges := [][2]int64{{0, sum.PlainBytes()}, {sum.PlainIndexPosition(), sum.PlainBytes()}}
			for at := int64(0); at < src.Bytes; at += chunkBytes {
				ranges = append(ranges, [2]int64{at, src.Bytes}, [2]int64{at, min(at+chunkBytes, src.Bytes)})
			}
			for _, r := range ranges {
				store.gets.Store(0)
				got, err := readPlain(t, view, r[0], r[1]-r[0])
				require.NoError(t, err)
				require.True(t, bytes.Equal(want[r[0]:r[1]], got), "range %v", r)
				require.EqualValues(t, 1, store.gets.Load())
			}

			var streamed []byte
			for b, err := range x.Batches(t.Context(), store) {
				require.NoError(t, err)
				streamed = append(streamed, b...)
			}
			require.True(t, bytes.Equal(s.bytes, streamed))
			offset, err := x.FirstOffsetAfter(t.Context(), store, int64(s.end-2))
			require.NoError(t, err)
			require.Equal(t, s.end-1, offset)

			random := rand.New(rand.NewPCG(1, 2))
			for range 20 {
				from := random.Int64N(o.Size())
				n := random.Int64N(o.Size()-from) + 1
				crc, err := objstore.RangeCRC32C(o, from, n)
				require.NoError(t, err)
				require.Equal(t, objstore.CRC32C(body[from:from+n]), crc, "a part of an upload")
			}
		})
	}
}

func TestNoiseIsOnlyProbed(t *testing.T) {
	s := textSample(0).withNoise(17 * chunkBytes)
	attempts, spool := 0, &memorySpool{}
	_, err := build(t, s.source()).Compress(spool, func() error {
		attempts++
		return nil
	})
	require.ErrorIs(t, err, segmentobject.ErrIncompressible)
	require.Equal(t, 2, attempts)
	require.Zero(t, spool.Len())

	frames := compress(t, textSample(0).withNoise(16*chunkBytes).withText(19*chunkBytes).source()).Footer().Frames
	require.EqualValues(t, chunkBytes, frames[15].Bytes)
	require.Less(t, frames[17].Bytes, int64(chunkBytes/4), "compression resumes")
}

func TestTextWithoutRepeatsShrinks(t *testing.T) {
	b := recordbatch.NewBuilder(recordbatch.Options{})
	b.Add(1, nil, base64.StdEncoding.AppendEncode(nil, textSample(0).withNoise(300_000).bytes))
	require.Less(t, compress(t, sourceOf(0, 1, b.Build())).Size(), int64(310_000))
}

type rottenSpool struct{ memorySpool }

func (r *rottenSpool) Write(p []byte) (int, error) {
	defer func() { r.Bytes()[20]++ }()
	return r.memorySpool.Write(p)
}

func TestCompressNoticesWrongFramesBeforeTheUpload(t *testing.T) {
	s := textSample(5000)
	o := build(t, s.source())
	before := readBody(t, o)
	_, err := o.Compress(&rottenSpool{}, always)
	require.ErrorIs(t, err, segmentobject.ErrCorrupt)
	require.Equal(t, before, readBody(t, o))
	s.bytes[100]++
	_, err = o.Compress(&memorySpool{}, always)
	require.ErrorIs(t, err, segmentobject.ErrCorrupt, "the segment has changed since Build verified it")
}

func TestEveryCorruptByteOfACompressedObjectIsFound(t *testing.T) {
	o := compress(t, textSample(3000).source())
	body, sum := readBody(t, o), o.Summary()
	for i := range body {
		damaged := bytes.Clone(body)
		damaged[i] ^= 0x10
		view := segmentobject.PlainView{Store: storeBytes(t, damaged), Key: "k.seg", Summary: sum}
		got, err := readPlain(t, view, 0, sum.PlainBytes())
		var corrupt *segmentobject.CorruptError
		require.ErrorAs(t, err, &corrupt, "byte %d", i)
		require.Empty(t, got)
		require.Equal(t, int64(i) >= sum.IndexPosition, corrupt.Position >= sum.SavedBytes, "a position of the plain view")
	}
	view := segmentobject.PlainView{Store: storeBytes(t, body[:50]), Key: "k.seg", Summary: sum}
	_, err := readPlain(t, view, 0, sum.PlainBytes())
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
}

// wrongFrames are frames that do not expand to the plain bytes.
func wrongFrames(t testing.TB, plain []byte) map[string][]byte {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	require.NoError(t, err)
	right := encoder.EncodeAll(plain, nil)
	// A header without a size, and blocks that each repeat one byte 131,072 times.
	endless := append([]byte{0x28, 0xb5, 0x2f, 0xfd, 0, 0x50}, bytes.Repeat([]byte{2, 0, 0x10, 'x'}, 1000)...)
	return map[string][]byte{
		"empty":                 nil,
		"not zstd":              []byte("anything"),
		"cut":                   right[:len(right)/2],
		"twice":                 slices.Concat(right, right),
		"shorter":               encoder.EncodeAll(plain[1:], nil),
		"longer":                encoder.EncodeAll(make([]byte, len(plain)+1), nil),
		"other bytes":           encoder.EncodeAll(make([]byte, len(plain)), nil),
		"larger than its chunk": make([]byte, len(plain)+1),
		"125 MiB":               endless,
	}
}

func TestWrongFramesWithRightChecksums(t *testing.T) {
	s := textSample(5000)
	o := compress(t, s.source())
	for name, frame := range wrongFrames(t, s.bytes) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := segmentobject.Verify(t.Context(), storeBytes(t, segmentobject.WithFrameForTesting(o, frame)), "k.seg", -1)
		runtime.ReadMemStats(&after)
		require.ErrorIs(t, err, segmentobject.ErrCorrupt, name)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(32<<20), name)
	}
}

// FuzzCompressedObject tries its input as a frame and as a whole object, with checksums that let it reach the decoder.
func FuzzCompressedObject(f *testing.F) {
	s := textSample(5000)
	o := compress(f, s.source())
	f.Add(readBody(f, o))
	f.Add(readBody(f, o)[:o.Summary().IndexPosition])
	for _, frame := range wrongFrames(f, s.bytes) {
		f.Add(frame)
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		for _, object := range [][]byte{segmentobject.WithFrameForTesting(o, input), segmentobject.ResealForTesting(input)} {
			store := storeBytes(t, object)
			x, err := segmentobject.OpenIndex(t.Context(), store, "k.seg", int64(len(object)))
			if err != nil {
				continue
			}
			sum := x.Summary()
			got, err := readPlain(t, segmentobject.PlainView{Store: store, Key: "k.seg", Summary: sum}, 0, sum.PlainBytes())
			if err != nil {
				require.ErrorIs(t, err, segmentobject.ErrCorrupt)
			} else if sum.Compressed() {
				require.Equal(t, s.bytes, got[:sum.SegmentBytes])
			}
		}
	})
}

// TestGoldenObjectOfVersion3 only reads, because another release of the encoder may write other frames.
func TestGoldenObjectOfVersion3(t *testing.T) {
	const name = "testdata/object_v3.seg"
	s := textSample(chunkBytes + 5000)
	if *rewrite {
		src := s.source()
		src.KeyScratch = scratch(t)
		require.NoError(t, os.WriteFile(name, readBody(t, compress(t, src)), 0o644))
	}
	body, err := os.ReadFile(name)
	require.NoError(t, err)
	x, err := segmentobject.Verify(t.Context(), storeBytes(t, body), "k.seg", -1)
	require.NoError(t, err)
	require.EqualValues(t, 3, x.Summary().FormatVersion)
	require.NoError(t, x.VerifyChunks(0, s.bytes))
}

// TestTheZstdProgramDecodesFrames follows FORMAT.md, and uses none of this package's readers.
func TestTheZstdProgramDecodesFrames(t *testing.T) {
	if _, err := exec.LookPath("zstd"); err != nil {
		t.Skip("needs the zstd program; run make tools")
	}
	s := textSample(2 * chunkBytes).withNoise(2*chunkBytes + 50000)
	object := readBody(t, compress(t, s.source()))
	number := func(b []byte) int { return int(binary.BigEndian.Uint32(b)) }
	trailer := len(object) - 16
	footer := object[len(object)-number(object[trailer:]):]
	table := object[trailer-8*number(footer[124:]) : trailer]
	for want := range slices.Chunk(s.bytes, number(footer[116:])) {
		got := object[:number(table)]
		object, table = object[len(got):], table[8:]
		if len(got) < len(want) {
			program := exec.Command("zstd", "-d")
			program.Stdin = bytes.NewReader(got)
			var err error
			got, err = program.Output()
			require.NoError(t, err)
		}
		require.True(t, bytes.Equal(want, got))
	}
}

func TestAnObjectThatEndsBetweenTwoFramesGivesAnError(t *testing.T) {
	o := compress(t, textSample(chunkBytes+5000).source())
	body, sum := readBody(t, o), o.Summary()
	x, err := segmentobject.ParseIndex("k.seg", sum, body[sum.IndexPosition:])
	require.NoError(t, err)
	store := storeBytes(t, body[:o.Footer().Frames[1].Position])
	view := segmentobject.PlainView{Store: store, Key: "k.seg", Summary: sum, Index: x.WithoutLookupTables()}
	_, err = readPlain(t, view, 0, sum.SegmentBytes)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
}
