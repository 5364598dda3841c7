package segmentobject_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
	"strandline/internal/cluster"
	"strandline/internal/keyhash"
	"strandline/metadata/request"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

// withKeys appends one batch.
func (s sample) withKeys(codec recordbatch.Codec, value []byte, keys ...[]byte) sample {
	b := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: s.end, LeaderEpoch: 5, Codec: codec})
	for _, key := range keys {
		b.Add(1000, key, value)
	}
	batch := b.Build()
	s.bytes, s.batches, s.end = append(s.bytes, batch...), append(s.batches, batch), batch.NextOffset()
	return s
}

func orderKey(n cluster.Offset) []byte { return fmt.Appendf(nil, "order-%d", n) }

// withOrders appends records whose keys name their offsets.
func (s sample) withOrders(records, valueBytes int) sample {
	for ; records > 0; records -= 100 {
		var keys [][]byte
		for i := range cluster.Offset(min(records, 100)) {
			keys = append(keys, orderKey(s.end+i))
		}
		s = s.withKeys(recordbatch.None, make([]byte, valueBytes), keys...)
	}
	return s
}

func (s sample) indexed() segmentobject.Source {
	src := s.source()
	src.KeyIndex, src.Sparse, src.Aborted = true, true, nil
	return src
}

// oneObject is a store with one object. It counts what is read.
type oneObject struct {
	objstore.Store
	data        []byte
	span        request.SegmentSpan
	sum         request.ObjectSummary
	gets, bytes int64
}

func storeOf(t testing.TB, o *segmentobject.Object) *oneObject {
	span := request.SegmentSpan{Base: o.Footer().Base, End: o.Footer().End}
	return &oneObject{data: readBody(t, o), span: span, sum: o.Summary()}
}

func (o *oneObject) Get(_ context.Context, _ string, off, n int64) (io.ReadCloser, error) {
	o.gets, o.bytes = o.gets+1, o.bytes+n
	return io.NopCloser(bytes.NewReader(o.data[off:][:n])), nil
}

func (o *oneObject) verify(t testing.TB) error {
	_, err := segmentobject.Verify(t.Context(), o, "k", int64(len(o.data)))
	return err
}

type offsetRanges []segmentobject.OffsetRange

func (o *oneObject) find(t testing.TB, classes keyhash.Classes, keys ...[]byte) offsetRanges {
	probe := keyhash.Probe{Classes: classes}
	for _, key := range keys {
		hash, _ := keyhash.Of(key)
		probe.Hashes = append(probe.Hashes, hash)
	}
	slices.Sort(probe.Hashes)
	o.gets, o.bytes = 0, 0
	lookup, ok := segmentobject.NewKeyLookup(o.span, o.sum, probe)
	if !ok {
		return offsetRanges{{From: o.span.Base, End: o.span.End}}
	}
	ranges, err := lookup.Run(t.Context(), o)
	require.NoError(t, err)
	require.Equal(t, lookup.Bytes(), o.bytes)
	return ranges
}

func (r offsetRanges) has(offset cluster.Offset) bool {
	return slices.ContainsFunc(r, func(r segmentobject.OffsetRange) bool { return r.From <= offset && offset < r.End })
}

func (r offsetRanges) count() (n int) {
	for _, one := range r {
		n += int(one.End - one.From)
	}
	return n
}

func TestALookupNamesEveryRecordThatAFullReadFinds(t *testing.T) {
	indexed := 0
	for seed := range uint64(24) {
		random := rand.New(rand.NewPCG(seed, 11))
		distinct, value := 1<<random.IntN(16), make([]byte, 1<<random.IntN(11))
		someKey := func() []byte {
			switch n := random.IntN(distinct); random.IntN(2000) {
			case 0:
				return binary.BigEndian.AppendUint64(nil, uint64(n))
			case 1:
				return fmt.Appendf(nil, `{"id": "\u00fc%d"}`, n)
			case 2:
				return nil
			default:
				return orderKey(cluster.Offset(n))
			}
		}
		s := sample{base: 77, end: 77}
		for range 1 + random.IntN(120) {
			keys := make([][]byte, 1+random.IntN(200))
			for i := range keys {
				keys[i] = someKey()
			}
			s = s.withKeys(recordbatch.Codec(4*(random.IntN(8)/7)), value, keys...)
			if seed%8 == 0 && random.IntN(40) == 0 {
				s.end += 3 << 20 // a gap, which leads to several parts
			}
		}
		if seed%8 == 0 {
			s = s.withKeys(recordbatch.None, make([]byte, 16<<20), someKey()) // so that their pages fit
		}
		object := build(t, s.indexed()).WithID(cluster.SegmentID{1})
		if smaller, err := object.Compress(&memorySpool{}, always); err == nil && seed%2 == 1 {
			object = smaller
		}
		o := storeOf(t, object)
		require.NoError(t, o.verify(t), "seed %d", seed)
		size := o.sum.KeyIndexBytes()
		require.LessOrEqual(t, 20*size, o.sum.SegmentBytes-o.sum.SavedBytes)
		if size > 0 {
			indexed++
		}
		for round := range 6 {
			if round >= 3 && size > 0 {
				o.data[o.sum.IndexPosition-1-random.Int64N(size)] ^= 1 << random.IntN(8)
			}
			wanted, keys, classes := map[string]bool{}, [][]byte{}, keyhash.Classes(random.IntN(8))
			for range 1 << random.IntN(8) {
				key := someKey()
				wanted[string(key)], keys = true, append(keys, key)
			}
			found := o.find(t, classes, keys...)
			require.LessOrEqual(t, o.bytes, size)
			var decoder recordbatch.Decoder
			for _, b := range s.batches {
				for r := range decoder.Views(b) {
					if _, has := keyhash.Of(r.Key); (wanted[string(r.Key)] || has&classes != 0) && r.Key != nil &&
						!found.has(r.Offset) {
						t.Fatalf("seed %d: the lookup misses %q at offset %d", seed, r.Key, r.Offset)
					}
				}
			}
		}
		if size > 0 {
			require.ErrorIs(t, o.verify(t), segmentobject.ErrKeyIndexDamaged, "seed %d", seed)
		}
	}
	require.Greater(t, indexed, 15)
}

func TestOneKeyCostsOnePageAndOneSlice(t *testing.T) {
	s := sample{}.withOrders(15_000, 300).withKeys(recordbatch.None, nil, []byte{0, 1}).withOrders(15_000, 300)
	noise := make([]byte, 1<<20) // without it, the compressed object would be too small for an index
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	compressible := s.withKeys(recordbatch.None, noise, nil).indexed()
	for _, object := range []*segmentobject.Object{build(t, s.indexed()), compress(t, compressible)} {
		o := storeOf(t, object)
		require.LessOrEqual(t, 20*o.sum.KeyIndexBytes(), o.sum.SegmentBytes-o.sum.SavedBytes)
		require.NoError(t, o.verify(t))
		found := o.find(t, 0, orderKey(20_007))
		require.True(t, found.has(20_007))
		require.Less(t, found.count(), 7000)
		require.EqualValues(t, 1, o.gets)
		require.Less(t, o.bytes, int64(2048))
	}
	o := storeOf(t, build(t, s.indexed()))
	require.Empty(t, o.find(t, keyhash.Encoded, []byte("none")))
	odd := o.find(t, keyhash.Binary, []byte("none"))
	require.True(t, odd.has(15_000))
	require.Less(t, odd.count(), 3500, "one binary key costs only its slice")

	var many [][]byte
	for n := range cluster.Offset(5000) {
		many = append(many, orderKey(n))
	}
	require.Less(t, o.find(t, 0, many...).count(), 7000)
	require.EqualValues(t, 1, o.gets)

	o.span.End++ // as after a recovery that has lost offsets
	require.Equal(t, 30_002, o.find(t, 0, []byte("none")).count())
}

func TestABatchThatCannotBeDecodedIsNeverRuledOut(t *testing.T) {
	s := sample{}.withOrders(5000, 300).withKeys(recordbatch.Zstd, nil, []byte("hidden"))
	bad := s.bytes[len(s.bytes)-len(s.batches[len(s.batches)-1]):]
	bad[recordbatch.HeaderBytes] ^= 0xff
	binary.BigEndian.PutUint32(bad[17:], objstore.CRC32C(bad[21:]))
	o := storeOf(t, build(t, s.withOrders(10_000, 300).indexed()))
	found := o.find(t, 0, []byte("none"))
	require.True(t, found.has(5000))
	require.Less(t, found.count(), 4000)
	require.NoError(t, o.verify(t))
}

func TestTinyRecordsGetACoarseIndex(t *testing.T) {
	o := storeOf(t, build(t, sample{}.withOrders(200_000, 0).indexed()))
	require.LessOrEqual(t, 20*o.sum.KeyIndexBytes(), o.sum.SegmentBytes)
	read := 0
	for n := range cluster.Offset(200) {
		read += o.find(t, 0, orderKey(-1-n)).count()
	}
	require.Less(t, read/200, 200_000/20)
}

func TestAnObjectHasAKeyBlockOrAKeyIndex(t *testing.T) {
	src := sample{}.withOrders(500, 300).indexed()
	o := storeOf(t, build(t, src))
	x, err := segmentobject.ReadIndex(t.Context(), o, "k", o.sum)
	require.NoError(t, err)
	require.False(t, x.HasKeyBlock())
	require.Zero(t, o.sum.KeyBlockBytes())
	keys := 0
	for _, err := range x.Keys(t.Context(), o) { // as after a switch to compaction
		require.NoError(t, err)
		keys++
	}
	require.Equal(t, 500, keys)

	file, err := os.Create(t.TempDir() + "/keys")
	require.NoError(t, err)
	defer func() { _ = file.Close() }()
	src.KeyScratch = file
	require.EqualValues(t, 2, build(t, src).Summary().FormatVersion)
	require.EqualValues(t, 1, build(t, sample{}.withOrders(1, 10).indexed()).Summary().FormatVersion, "it is too small")
}

// Verify builds the index again, so this also keeps the writer from changing.
func TestGoldenObjectOfVersion4(t *testing.T) {
	data, err := os.ReadFile("testdata/object_v4.seg")
	require.NoError(t, err)
	o := &oneObject{data: data, span: request.SegmentSpan{Base: 100, End: 702}}
	x, err := segmentobject.Verify(t.Context(), o, "k", int64(len(data)))
	require.NoError(t, err)
	o.sum = x.Summary()
	require.True(t, o.sum.HasKeyIndex() && o.sum.Compressed())
	require.Equal(t, offsetRanges{{From: 100, End: 401}}, o.find(t, 0, orderKey(200)))
	require.Equal(t, offsetRanges{{From: 401, End: 702}}, o.find(t, keyhash.Binary, []byte("none")))
}

// repeatedBatch is a segment of copies of one batch, with rising offsets. It notes the largest heap that it sees.
type repeatedBatch struct {
	batch   recordbatch.Batch
	heapMax uint64
}

func (r *repeatedBatch) ReadAt(p []byte, off int64) (n int, _ error) {
	if size := int64(len(r.batch)); off%(32<<20) == 0 && size > 0 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		r.heapMax = max(r.heapMax, stats.HeapAlloc)
	}
	for size := int64(len(r.batch)); n < len(p); {
		at := off + int64(n)
		binary.BigEndian.PutUint64(r.batch, uint64(at/size*int64(r.batch.RecordCount())))
		n += copy(p[n:], r.batch[at%size:])
	}
	return n, nil
}

func TestAGibibyteOfTinyRecordsTakesBoundedMemory(t *testing.T) {
	kit.OnlyLong(t)
	var keys [][]byte
	for n := range 200_000 {
		keys = append(keys, binary.BigEndian.AppendUint32(nil, uint32(n))[1:])
	}
	segment := &repeatedBatch{batch: sample{}.withKeys(recordbatch.None, nil, keys...).batches[0]}
	copies := int64(1 << 30 / len(segment.batch))
	src := sample{end: cluster.Offset(copies * 200_000)}.indexed()
	src.Batches, src.Bytes = segment, copies*int64(len(segment.batch))
	sum := build(t, src).Summary()
	t.Logf("%d records, an index of %d bytes, a heap of %d", sum.RecordCount, sum.KeyIndexBytes(), segment.heapMax)
	require.True(t, sum.HasKeyIndex())
	require.LessOrEqual(t, 20*sum.KeyIndexBytes(), sum.SegmentBytes)
	require.Less(t, segment.heapMax, uint64(100<<20))
}

// BenchmarkKeyIndex reports the CPU time of Build for records of 300 bytes with distinct keys, and the index's share.
func BenchmarkKeyIndex(b *testing.B) {
	cpuSeconds := func() float64 {
		var usage syscall.Rusage
		require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
		return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
	}
	for _, codec := range []recordbatch.Codec{recordbatch.None, recordbatch.Zstd} {
		random, s := rand.New(rand.NewPCG(1, 1)), sample{}
		for len(s.bytes) < 32<<20 {
			batch := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: s.end, Codec: codec})
			for range 200 {
				value := fmt.Appendf(nil, `{"customer":"%016x","item":%d,"price":%d,"trace":"%016x%016x","note":"%s"}`,
					random.Uint64(), random.IntN(1e6), random.IntN(1e4), random.Uint64(), random.Uint64(),
					bytes.Repeat([]byte("leave it at the door "), 8))
				batch.Add(1000, orderKey(s.end), value)
				s.end++
			}
			s.bytes = append(s.bytes, batch.Build()...)
		}
		for _, withIndex := range []bool{false, true} {
			b.Run(fmt.Sprintf("%v/index=%v", codec, withIndex), func(b *testing.B) {
				src := s.indexed()
				src.KeyIndex, src.LowestTimestamp = withIndex, new(int64(1000))
				var sum request.ObjectSummary
				began := cpuSeconds()
				for b.Loop() {
					sum = build(b, src).Summary()
				}
				each := (cpuSeconds() - began) / float64(b.N)
				b.ReportMetric(each/float64(src.Bytes)*1e9, "CPU-s/GB")
				b.ReportMetric(each/float64(sum.RecordCount)*1e9, "CPU-ns/record")
				b.ReportMetric(100*float64(sum.KeyIndexBytes())/float64(sum.ObjectBytes), "%index")
			})
		}
	}
}

func TestVerifyTellsADamagedKeyIndexFromDamagedRecords(t *testing.T) {
	o := storeOf(t, build(t, sample{}.withOrders(2000, 300).indexed()))
	start := o.sum.IndexPosition - o.sum.KeyIndexBytes()
	for at, want := range map[int64]error{
		start - 1:               segmentobject.ErrCorrupt,
		start:                   segmentobject.ErrKeyIndexDamaged,
		o.sum.IndexPosition - 1: segmentobject.ErrKeyIndexDamaged,
	} {
		o.data[at] ^= 1
		err := o.verify(t)
		require.ErrorIs(t, err, want, at)
		require.Equal(t, at < start, errors.Is(err, segmentobject.ErrCorrupt), at)
		o.data[at] ^= 1
	}
}
