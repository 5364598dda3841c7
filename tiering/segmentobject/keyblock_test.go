package segmentobject_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

func scratch(t testing.TB) *os.File {
	f, err := os.Create(filepath.Join(t.TempDir(), "keys"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// everyKind is a rewritten object with an entry of each kind, and those entries
// without their sizes.
func everyKind(t testing.TB) (segmentobject.Source, []string) {
	value := bytes.Repeat([]byte("v"), 200)
	txn := func(base cluster.Offset) recordbatch.Options {
		return recordbatch.Options{
			BaseOffset:    base,
			LeaderEpoch:   3,
			Transactional: true,
			Producer:      &recordbatch.Producer{ID: 7},
		}
	}
	one := func(o recordbatch.Options, key string) recordbatch.Batch {
		b := recordbatch.NewBuilder(o)
		b.Add(1_600_000_000_000, []byte(key), value)
		return b.Build()
	}
	plain := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: 42, LeaderEpoch: 3})
	plain.Add(1_600_000_000_000, []byte("key"), value)
	plain.Add(1_600_000_000_001, []byte{}, value)
	plain.Add(1_600_000_000_002, []byte("gone"), nil)
	plain.Add(1_600_000_000_003, nil, value)
	unreadable := one(recordbatch.Options{BaseOffset: 60, LeaderEpoch: 3}, "claims gzip")
	unreadable[22] |= byte(recordbatch.Gzip)
	binary.BigEndian.PutUint32(unreadable[17:], unreadable.ComputeCRC())
	src := sample{
		base: 40,
		end:  70,
		bytes: slices.Concat(
			plain.Build(),
			one(txn(50), "aborted"),
			recordbatch.NewMarkerBatch(txn(51), 1_600_000_000_000, recordbatch.Marker{Type: recordbatch.ControlAbort}),
			one(txn(52), "committed"),
			recordbatch.NewMarkerBatch(txn(53), 1_600_000_000_000, recordbatch.Marker{Type: recordbatch.ControlCommit}),
			unreadable, one(recordbatch.Options{BaseOffset: 69, LeaderEpoch: 3}, "emptied").AppendWithoutRecords(nil),
		),
	}.source()
	src.Aborted = []producerstate.AbortedTxn{
		{ProducerID: 8, First: 41, Last: 68, LastStableOffset: 69},
		{ProducerID: 7, First: 55, Last: 56, LastStableOffset: 41},
		{ProducerID: 7, First: 50, Last: 51, LastStableOffset: 41},
	}
	src.Rewritten, src.FirstEpoch, src.LastEpoch, src.KeyScratch = true, 1, 4, scratch(t)
	return src, []string{
		`42 1 "key"`, `43 1 ""`, `44 2 "gone"`, `45 3 ""`, `50 4 ""`, `51 5 ""`, `52 1 "committed"`, `53 5 ""`,
		`60 7 ""`, `69 6 ""`,
	}
}

func collect(entries iter.Seq2[segmentobject.KeyEntry, error]) (all []segmentobject.KeyEntry, _ error) {
	for e, err := range entries {
		if err != nil {
			return all, err
		}
		e.Key = bytes.Clone(e.Key)
		all = append(all, e)
	}
	return all, nil
}

func keysOf(t testing.TB, body []byte) []segmentobject.KeyEntry {
	t.Helper()
	store := storeBytes(t, body)
	x, err := segmentobject.Verify(t.Context(), store, "k.seg", -1)
	require.NoError(t, err)
	all, err := collect(x.Keys(t.Context(), store))
	require.NoError(t, err)
	return all
}

func outline(entries []segmentobject.KeyEntry) (lines []string) {
	for _, e := range entries {
		lines = append(lines, fmt.Sprintf("%d %d %q", e.Offset, e.Kind, e.Key))
	}
	return lines
}

func TestKeysAreTheSameWithAndWithoutABlock(t *testing.T) {
	src, want := everyKind(t)
	o := build(t, src)
	require.True(t, mustIndex(t, o).HasKeyBlock())
	got := keysOf(t, readBody(t, o))
	require.Equal(t, want, outline(got))
	require.NotNil(t, got[1].Key, "an empty key is a key")
	require.Equal(t, recordbatch.HeaderBytes, got[len(got)-1].Bytes)

	src.KeyScratch = nil
	o = build(t, src)
	require.False(t, mustIndex(t, o).HasKeyBlock())
	require.Equal(t, got, keysOf(t, readBody(t, o)))
}

// TestGoldenObjectOfVersion2: stored objects stay readable. The bytes are not compared
// with those of Build, since another release of the compressor may give others.
func TestGoldenObjectOfVersion2(t *testing.T) {
	src, want := everyKind(t)
	src.Imported = true
	name := filepath.Join("testdata", "object_v2.seg")
	if *rewrite {
		require.NoError(t, os.WriteFile(name, readBody(t, build(t, src)), 0o644))
	}
	golden, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, want, outline(keysOf(t, golden)))
	x, err := open(t, golden)
	require.NoError(t, err)
	sum := x.Summary()
	require.EqualValues(t, 2, sum.FormatVersion)
	require.True(t, sum.Rewritten && sum.Imported && x.Footer().Sparse && x.HasKeyBlock())
	require.EqualValues(t, 1, sum.FirstEpoch)
	require.EqualValues(t, 4, sum.LastEpoch)
}

func TestImportedObjectTakesItsEpochsFromTheList(t *testing.T) {
	src := sample{base: 0, end: 30, bytes: batchOf(15, 4, 10, 1, 5)}.source()
	src.Imported, src.Epochs = true, []leaderepoch.Entry{
		{Epoch: 2}, {Epoch: 4, Start: 10}, {Epoch: 6, Start: 20}, {Epoch: 7, Start: 30},
	}
	o := build(t, src)
	require.EqualValues(t, 2, o.Summary().FirstEpoch)
	require.EqualValues(t, 6, o.Summary().LastEpoch)
	require.True(t, o.Summary().Imported && !o.Summary().Rewritten)
	require.Len(t, keysOf(t, readBody(t, o)), 1)
}

// randomKeys is a segment of batches with 100 records each, whose keys do not compress.
func randomKeys(batches, keyBytes, valueBytes int) sample {
	r := rand.NewChaCha8([32]byte{})
	key, value := make([]byte, keyBytes), make([]byte, valueBytes)
	var s sample
	for range batches {
		b := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: s.end, LeaderEpoch: 3})
		for range 100 {
			_, _ = r.Read(key)
			b.Add(1000, key, value)
		}
		s.bytes, s.end = b.AppendTo(s.bytes), s.end+100
	}
	return s
}

type fullDisk struct{ io.ReaderAt }

func (fullDisk) WriteAt([]byte, int64) (int, error) { return 0, errors.New("no space") }

func TestWithoutAKeyBlockTheBytesAreThoseOfVersion1(t *testing.T) {
	for name, c := range map[string]struct {
		s  sample
		to segmentobject.Scratch
	}{
		"above a fifth": {randomKeys(5, 30, 90), scratch(t)},
		"a huge key":    {sample{end: 1, bytes: hugeKey()}, scratch(t)},
		"a full disk":   {randomKeys(5, 10, 200), fullDisk{}},
	} {
		src := c.s.source()
		plain := readBody(t, build(t, src))
		src.KeyScratch = c.to
		require.True(t, bytes.Equal(plain, readBody(t, build(t, src))), name)
	}
}

func hugeKey() []byte {
	b := recordbatch.NewBuilder(recordbatch.Options{})
	b.Add(1000, make([]byte, 1<<20+1), []byte("v"))
	return b.Build()
}

// heapProbe records the memory that is in use at some of the writes.
type heapProbe struct {
	*os.File
	writes int
	heap   []int64
}

func heapBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func (p *heapProbe) WriteAt(b []byte, off int64) (int, error) {
	if p.writes++; p.writes%16 == 0 {
		p.heap = append(p.heap, heapBytes())
	}
	return p.File.WriteAt(b, off)
}

// repeated is a long segment that takes no memory: one batch at rising offsets.
type repeated struct{ batch recordbatch.Batch }

func (r repeated) ReadAt(p []byte, off int64) (int, error) {
	size := int64(len(r.batch))
	for n := 0; n < len(p); {
		at := off + int64(n)
		r.batch.SetBaseOffset(cluster.Offset(at / size * int64(r.batch.RecordCount())))
		n += copy(p[n:], r.batch[at%size:])
	}
	return len(p), nil
}

func TestALargeKeyBlockIsStreamed(t *testing.T) {
	b := recordbatch.NewBuilder(recordbatch.Options{})
	r, key := rand.NewChaCha8([32]byte{}), make([]byte, 1000)
	const records, batches = 300, 100 // a batch has more keys than a frame
	for range records {
		_, _ = r.Read(key)
		b.Add(1000, key, make([]byte, 4500))
	}
	batch, probe := b.Build(), &heapProbe{File: scratch(t)}
	src := sample{end: records * batches}.source()
	src.Batches, src.Bytes, src.KeyScratch = repeated{batch}, int64(len(batch))*batches, probe
	o := build(t, src)
	block := o.Summary().IndexPosition - o.Summary().SegmentBytes
	require.Greater(t, block, int64(28<<20))
	require.Less(t, slices.Max(probe.heap)-probe.heap[0], block/2, "growth while the block is written")
	store := bodyStore{body: o}
	x, err := segmentobject.ReadIndex(t.Context(), store, "k.seg", o.Summary())
	require.NoError(t, err)
	before := heapBytes()
	var next cluster.Offset
	for e, err := range x.Keys(t.Context(), store) {
		if err != nil || e.Offset != next {
			t.Fatalf("entry %d is at offset %d: %v", next, e.Offset, err)
		}
		if next++; next == src.End {
			require.Less(t, heapBytes()-before, block/2, "memory while the block is read")
		}
	}
	require.Equal(t, src.End, next)
}

func TestStreamsReadOnlyTheirPart(t *testing.T) {
	s := randomKeys(400, 10, 250)
	src := s.source()
	src.KeyScratch = scratch(t)
	o := build(t, src)
	sum, store, body := o.Summary(), stored(t, o), readBody(t, o)
	require.Equal(t, objstore.CRC32C(body), sum.CRC32C)
	for _, r := range [][2]int64{
		{0, o.Size()}, {1 << 20, sum.IndexPosition}, {sum.IndexPosition + 3, o.Size()}, {0, sum.SegmentBytes},
	} {
		crc, ok := o.RangeCRC32C(r[0], r[1]-r[0])
		require.True(t, ok, "%v", r)
		require.Equal(t, objstore.CRC32C(body[r[0]:r[1]]), crc, "%v", r)
	}
	_, ok := o.RangeCRC32C(0, sum.IndexPosition-1)
	require.False(t, ok, "a range that cuts the key block")

	x, err := segmentobject.ReadIndex(t.Context(), store, "a/b.seg", sum)
	require.NoError(t, err)
	require.Less(t, x.Bytes(), (sum.IndexPosition-sum.SegmentBytes)/10, "the index does not hold the key block")
	all, err := collect(x.Keys(t.Context(), store))
	require.NoError(t, err)
	require.Len(t, all, int(s.end))
	require.EqualValues(t, 2, store.gets.Load())
	var batches []byte
	for b, err := range x.Batches(t.Context(), store) {
		require.NoError(t, err)
		batches = append(batches, b...)
	}
	require.True(t, bytes.Equal(s.bytes, batches))
	require.EqualValues(t, 4, store.gets.Load(), "10 MiB take two GETs")
	for range x.Batches(t.Context(), store) {
		break
	}
	require.EqualValues(t, 5, store.gets.Load(), "a reader that stops fetches no more")
}

// TestStreamsYieldNothingWrong: S3 for the streaming readers.
func TestStreamsYieldNothingWrong(t *testing.T) {
	src, _ := everyKind(t)
	o := build(t, src)
	x, sum, body := mustIndex(t, o), o.Summary(), readBody(t, o)
	for i := range sum.IndexPosition {
		bad := bytes.Clone(body)
		bad[i] ^= 1 << (i % 8)
		store := storeBytes(t, bad)
		_, err := store.Put(t.Context(), "k", objstore.NewBytesBody(bad), objstore.PutOptions{})
		require.NoError(t, err)
		if i >= sum.SegmentBytes {
			got, err := collect(x.Keys(t.Context(), store))
			require.ErrorIs(t, err, segmentobject.ErrCorrupt, "byte %d", i)
			require.Empty(t, got)
			_, err = segmentobject.Verify(t.Context(), store, "k.seg", -1)
			requireDetected(t, err, int(i))
			continue
		}
		pairs := 0
		for _, err := range x.Batches(t.Context(), store) {
			require.ErrorIs(t, err, segmentobject.ErrCorrupt, "byte %d", i)
			pairs++
		}
		require.Equal(t, 1, pairs)
	}
}

// withKeyBlock is everyKind's object with another key block, and right checksums.
func withKeyBlock(t testing.TB) func(block []byte, entries uint32) []byte {
	src, _ := everyKind(t)
	o := build(t, src)
	body := readBody(t, o)
	return func(block []byte, entries uint32) []byte {
		p := &parts{batches: body[:src.Bytes], footer: *o.Footer(), sections: [][]byte{block}}
		p.footer.Sections = slices.Clone(p.footer.Sections)
		p.footer.Sections[0].Count = entries
		for _, s := range p.footer.Sections[1:] {
			p.sections = append(p.sections, body[s.Position:][:s.Bytes])
		}
		return p.together()
	}
}

func frame(entries []byte) []byte {
	packed := recordbatch.Zstd.Compress(nil, entries)
	b := binary.BigEndian.AppendUint32(nil, uint32(len(packed)))
	return append(binary.BigEndian.AppendUint32(b, objstore.CRC32C(packed)), packed...)
}

func TestKeyBlocksThatContradictTheirObject(t *testing.T) {
	object := withKeyBlock(t)
	for text, block := range map[string][]byte{
		"entry of kind 8":          frame([]byte{8, 0, 1}),
		"ends at 70":               frame([]byte{3, 30, 1}),
		"cut off":                  frame([]byte{1, 0, 1, 2, 'k'}),
		"2 entries":                frame([]byte{3, 0, 1, 3, 0, 1}),
		"within a frame's header":  append(frame([]byte{3, 0, 1}), 0),
		"are left":                 frame([]byte{3, 0, 1})[:12],
		"size exceeds":             frame(make([]byte, 2<<20+1)),
		"differs from the batches": frame([]byte{1, 2, 1, 1, 'k'}),
	} {
		store := storeBytes(t, object(block, 1))
		x, err := segmentobject.OpenIndex(t.Context(), store, "k.seg", -1)
		require.NoError(t, err)
		if _, err = collect(x.Keys(t.Context(), store)); err == nil {
			_, err = segmentobject.Verify(t.Context(), store, "k.seg", -1)
		}
		require.ErrorIs(t, err, segmentobject.ErrCorrupt, text)
		require.ErrorContains(t, err, text)
	}
}

// FuzzKeyBlock: no block makes the reader panic, and what it yields lies in order
// within the object. With framed, the input is the inside of a valid frame.
func FuzzKeyBlock(f *testing.F) {
	object := withKeyBlock(f)
	entries := []byte{1, 2, 9, 3, 'k', 'e', 'y', 2, 0, 7, 0, 5, 3, 78, 6, 20, 61}
	f.Add(entries, uint32(4), true)
	f.Add(slices.Concat(frame(entries[:7]), frame(entries[7:])), uint32(4), false)
	f.Fuzz(func(t *testing.T, block []byte, count uint32, framed bool) {
		if framed {
			block = frame(block)
		}
		store := storeBytes(t, object(block, count))
		x, err := segmentobject.OpenIndex(context.Background(), store, "k.seg", -1)
		require.NoError(t, err)
		all, err := collect(x.Keys(context.Background(), store))
		if err != nil {
			require.ErrorIs(t, err, segmentobject.ErrCorrupt)
		} else {
			require.Len(t, all, int(count))
		}
		next := x.Footer().Base
		for _, e := range all {
			require.True(t, e.Offset >= next && e.Offset < x.Footer().End && e.Bytes >= 0, "%+v", e)
			next = e.Offset + 1
		}
	})
}

// bodyStore serves one object without a copy of it in memory.
type bodyStore struct {
	objstore.Store
	body objstore.Body
}

func (s bodyStore) Get(_ context.Context, _ string, position, n int64) (io.ReadCloser, error) {
	return io.NopCloser(io.NewSectionReader(s.body, position, n)), nil
}
