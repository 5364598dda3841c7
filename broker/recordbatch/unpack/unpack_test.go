package unpack

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/golang/snappy"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/stretchr/testify/require"

	"strandline/broker/recordbatch/fence"
)

const windowMax = 128 << 20

// format is one codec: our decoder, the library's, and encoders that differ in what they write.
type format struct {
	name      string
	decode    func(dst, src []byte) (int, bool)
	reference func(dst, src []byte) ([]byte, error)
	encoders  []func(plain []byte) []byte
}

func formats(t testing.TB) []format {
	lz4With := func(compress func(src, dst []byte) (int, error)) func([]byte) []byte {
		return func(plain []byte) []byte {
			out := make([]byte, lz4.CompressBlockBound(len(plain)))
			n, err := compress(plain, out)
			require.NoError(t, err)
			return out[:n]
		}
	}
	zstdWith := func(level int, options ...zstd.EOption) func([]byte) []byte {
		w, err := zstd.NewWriter(nil, append(options, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.EncoderLevelFromZstd(level)))...)
		require.NoError(t, err)
		return func(plain []byte) []byte { return w.EncodeAll(plain, nil) }
	}
	reader, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(windowMax), zstd.WithDecoderLowmem(false))
	require.NoError(t, err)
	z, unchecked := new(Zstd), zstd.WithEncoderCRC(false)
	return []format{{
		"lz4", LZ4,
		func(dst, src []byte) ([]byte, error) {
			n, err := lz4.UncompressBlock(src, dst)
			return dst[:n], err
		},
		[]func([]byte) []byte{lz4With(new(lz4.Compressor).CompressBlock), lz4With((&lz4.CompressorHC{Level: 4}).CompressBlock)},
	}, {
		"snappy", Snappy, snappy.Decode,
		[]func([]byte) []byte{
			func(plain []byte) []byte { return snappy.Encode(nil, plain) },
			func(plain []byte) []byte { return s2.EncodeSnappyBetter(nil, plain) }, // has distances of four bytes
		},
	}, {
		"zstd",
		func(dst, src []byte) (int, bool) { return z.Decode(dst, src, windowMax) },
		func(dst, src []byte) ([]byte, error) { return reader.DecodeAll(src, dst[:0]) },
		[]func([]byte) []byte{
			zstdWith(3, unchecked), zstdWith(1), zstdWith(7, unchecked, zstd.WithSingleSegment(false)),
			zstdWith(3, unchecked, zstd.WithWindowSize(zstd.MinWindowSize)), zstdWith(1, unchecked, zstd.WithNoEntropyCompression(true)),
		},
	}}
}

// sample mixes runs of literals and matches of every length and distance. Some matches
// repeat a recent distance.
func sample(r *rand.Rand, n int) []byte {
	var b []byte
	spread, literalsLog, lengthLog := float64(r.IntN(1<<r.IntN(9))), 1+r.IntN(13), 1+r.IntN(13)
	for recent := [...]int{1, 1, 1}; len(b) < n; {
		for range r.IntN(1<<r.IntN(literalsLog)) + max(1-len(b), 0) {
			b = append(b, byte(int(r.ExpFloat64()*spread)))
		}
		distance := &recent[r.IntN(len(recent))]
		if r.IntN(2) == 0 {
			*distance = 1 + r.IntN(min(len(b), 1<<r.IntN(19)))
		}
		for range 3 + r.IntN(1<<r.IntN(lengthLog)) {
			b = append(b, b[len(b)-*distance])
		}
	}
	return b[:n]
}

// events is text as producers send it.
func events(r *rand.Rand, n int) []byte {
	var b []byte
	for len(b) < n {
		b = fmt.Appendf(b, `{"user":%d,"id":"%016x","event":%q,"page":"/shop/%s/item/%d","price":%.2f,"currency":"EUR","agent":"Mozilla/5.0"}`,
			r.IntN(100_000), r.Uint64(), [...]string{"view", "click", "purchase"}[r.IntN(3)],
			[...]string{"books", "garden", "toys"}[r.IntN(3)], r.IntN(10_000), 100*r.Float64())
	}
	return b[:n]
}

// checker runs a decoder on buffers that border on unmapped memory.
type checker struct {
	src, dst *fence.Area
	scratch  []byte
}

const checkedBytesMax = 1 << 20

func newChecker(t testing.TB) *checker {
	return &checker{fence.New(t, checkedBytesMax), fence.New(t, checkedBytesMax), make([]byte, checkedBytesMax)}
}

// agree fails if the decoder accepts something that the library refuses or reads differently.
func (c *checker) agree(t testing.TB, f format, room int, packed []byte) (output []byte, accepted bool) {
	for _, atEnd := range []bool{false, true} {
		src, dst := c.src.Slice(len(packed), atEnd), c.dst.Slice(room, atEnd)
		copy(src, packed)
		n, ok := f.decode(dst, src)
		if output, accepted = nil, ok; ok {
			output = dst[:n]
		}
	}
	if accepted {
		want, err := f.reference(c.scratch, packed)
		if err != nil || !bytes.Equal(want, output) {
			t.Fatalf("%s with %d bytes of room: the library gives %d bytes and %v, not %d bytes, for %x", f.name, room, len(want), err, len(output), packed)
		}
	}
	return output, accepted
}

func TestWhatEncodersWriteIsDecoded(t *testing.T) {
	c := newChecker(t)
	for _, f := range formats(t) {
		r := rand.New(rand.NewPCG(1, 1))
		for i := range 400 {
			plain := sample(r, 1+r.IntN(1<<r.IntN(20)))
			if i%7 == 0 {
				plain = events(r, len(plain))
			}
			packed := f.encoders[i%len(f.encoders)](plain)
			output, ok := c.agree(t, f, len(plain)+slackBytes, packed)
			require.Equal(t, supported, ok, "%s, sample %d", f.name, i)
			require.True(t, !ok || bytes.Equal(plain, output), "%s, sample %d", f.name, i)
			c.agree(t, f, len(plain)+r.IntN(slackBytes), packed)
			_, ok = c.agree(t, f, r.IntN(len(plain)), packed)
			require.False(t, ok, "%s, sample %d does not fit", f.name, i)
		}
	}
}

func TestEveryFlippedBitAndCutAgreesWithTheLibrary(t *testing.T) {
	c := newChecker(t)
	for _, f := range formats(t) {
		r := rand.New(rand.NewPCG(2, 2))
		samples := 20
		if testing.Short() {
			samples = 10
		}
		for i := range samples {
			plain := append(events(r, i*60), sample(r, 30+i*120)...)
			packed := f.encoders[i%len(f.encoders)](plain)
			for at := range packed {
				c.agree(t, f, len(plain)+slackBytes, packed[:at])
				for bit := range 8 {
					packed[at] ^= 1 << bit
					c.agree(t, f, len(plain)+slackBytes+bit%2*1000, packed)
					packed[at] ^= 1 << bit
				}
			}
			for room := range plain {
				c.agree(t, f, room, packed)
			}
		}
	}
}

func TestNoBuffers(t *testing.T) {
	for _, f := range formats(t) {
		_, ok := f.decode(nil, f.encoders[0](events(rand.New(rand.NewPCG(3, 3)), 2000)))
		require.False(t, ok, f.name)
		_, ok = f.decode(make([]byte, 1000), nil)
		require.False(t, ok, f.name)
	}
}

func FuzzDecode(f *testing.F) {
	c, all := newChecker(f), formats(f)
	r := rand.New(rand.NewPCG(4, 4))
	for i, format := range all {
		for _, encode := range format.encoders {
			for _, plain := range [][]byte{events(r, 3000), sample(r, 300), sample(r, 3000)} {
				f.Add(uint8(i), uint16(len(plain)+slackBytes), encode(plain))
			}
		}
	}
	f.Fuzz(func(t *testing.T, format uint8, room uint16, packed []byte) {
		c.agree(t, all[int(format)%len(all)], int(room), packed[:min(len(packed), checkedBytesMax)])
	})
}

// BenchmarkBesideTheLibrary lets both decoders take turns, and reports the ratio of their times.
func BenchmarkBesideTheLibrary(b *testing.B) {
	if !supported {
		b.Skip("the processor is not amd64 with AVX2 and BMI2")
	}
	for _, f := range formats(b) {
		for _, data := range []struct {
			name string
			make func(*rand.Rand, int) []byte
		}{{"events", events}, {"mixed", sample}} {
			for _, size := range []int{1 << 10, 16 << 10, 256 << 10} {
				b.Run(fmt.Sprintf("%s/%s/%dKiB", f.name, data.name, size>>10), func(b *testing.B) {
					// There are enough different inputs that the processor cannot learn their branches.
					r, inputs := rand.New(rand.NewPCG(5, 5)), make([][]byte, 4<<20/size)
					for i := range inputs {
						inputs[i] = f.encoders[0](data.make(r, size))
					}
					dst := make([]byte, 2*size)
					var ours, theirs time.Duration
					for b.Loop() {
						start := time.Now()
						for _, src := range inputs {
							if _, ok := f.decode(dst, src); !ok {
								b.Fatal("not decoded")
							}
						}
						middle := time.Now()
						for _, src := range inputs {
							_, _ = f.reference(dst, src)
						}
						ours, theirs = ours+middle.Sub(start), theirs+time.Since(middle)
					}
					b.ReportMetric(0, "ns/op")
					b.ReportMetric(float64(ours)/float64(b.N*len(inputs)*size), "s/GB")
					b.ReportMetric(float64(ours)/float64(theirs), "ratio")
				})
			}
		}
	}
}
