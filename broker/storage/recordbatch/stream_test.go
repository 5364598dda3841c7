package recordbatch

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

var compressing = []Codec{Gzip, Snappy, LZ4, Zstd}

// withPayload is b with other bytes behind its header, and a right checksum.
func withPayload(b Batch, c Codec, payload []byte) Batch {
	out := Batch(slices.Concat(b[:HeaderBytes], payload))
	out.setCodec(c)
	return out
}

func batchAt(c Codec, value []byte, timestamps ...int64) Batch {
	b := NewBuilder(Options{Codec: c})
	for _, ts := range timestamps {
		b.Add(ts, []byte("key"), value)
	}
	return b.Build()
}

func TestStreamAndMemoryGiveTheSameVerdict(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 600 {
		b, codec := randomBatch(r), compressing[i%4]
		records, err := new(Decoder).Payload(b)
		require.NoError(t, err)
		if len(records) > 0 && i%5 > 0 {
			records[r.IntN(len(records))] ^= 1 << r.IntN(8)
		}
		b = withPayload(b, codec, codec.Compress(nil, records))
		memory := validator{times: recordTimesOf(b), keysRequired: true}
		stream := memory
		require.Equal(t, memory.checkInMemory(b), streamRecords(b, streamedBatchBytesMax, stream.checkRecord))
		require.Equal(t, memory, stream)
	}
}

// A workspace that is new from the pool has no buffer yet.
func TestStreamFromANewWorkspace(t *testing.T) {
	for _, codec := range compressing {
		b := batchAt(codec, make([]byte, 100), 1, 2, 3, 4, 5, 6, 7, 8)
		want, err := new(Decoder).Payload(b)
		require.NoError(t, err)
		r, err := new(workspace).reader(codec, b.Payload())
		require.NoError(t, err)
		got, err := io.ReadAll(r)
		require.NoError(t, err)
		require.NoError(t, r.Close())
		require.Equal(t, want, got, codec)
	}
}

// Damaged framings cause no panic, and the broker can read what it accepts.
func TestEveryFlippedBitAndCutOfAFraming(t *testing.T) {
	for _, codec := range compressing {
		good := batchAt(codec, bytes.Repeat([]byte("tide "), 30), 1, 2, 3)
		for bit := range 8 * len(good.Payload()) {
			require.ErrorIs(t, withPayload(good, codec, good.Payload()[:bit/8]).VerifyProduced(), ErrInvalid)
			payload := bytes.Clone(good.Payload())
			payload[bit/8] ^= 1 << (bit % 8)
			b := withPayload(good, codec, payload)
			found, err := b.ValidateProduced(ValidationRules{})
			if err != nil {
				continue
			}
			if found.Irregular || found.Misnumbered {
				b, err = b.AppendRecompressed(nil, found, codec, codec.DefaultLevel())
				require.NoError(t, err)
			}
			require.Len(t, recordsOf(t, b), 3)
		}
	}
}

func TestWorkspaceGrowsAndThenAllocatesNothing(t *testing.T) {
	for _, codec := range compressing {
		for _, size := range []int{
			100, workspaceBytesMin - 15, workspaceBytesMin - 14, workspaceBytesMin - 13, 5 * workspaceBytesMin,
		} {
			value := bytes.Repeat([]byte("the tide "), size)[:size]
			b, w := batchAt(codec, value, 1), new(workspace)
			records, _, err := w.records(b, workspaceBytesMax)
			require.NoError(t, err)
			require.True(t, bytes.Equal(batchAt(None, value, 1).Payload(), records), "%v, %d bytes", codec, size)
			if codec == Gzip {
				continue // the library allocates tables for long codes
			}
			// The race detector empties zstd's pools at random, so the best run counts.
			allocations := 1.0
			for try := 0; try < 200 && allocations > 0; try++ {
				allocations = testing.AllocsPerRun(1, func() { _, _, _ = w.records(b, workspaceBytesMax) })
			}
			require.Zero(t, allocations, "%v, %d bytes", codec, size)
		}
	}
}

func TestHugeBatchIsCheckedInBoundedMemory(t *testing.T) {
	const count = 512
	frame := Zstd.Compress(nil, appendRecord(nil, 0, 0, []byte("key"), make([]byte, 1<<20), nil))
	b := withPayload(batchAt(None, nil, make([]int64, count)...), Zstd, bytes.Repeat(frame, count))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	found, err := b.ValidateProduced(ValidationRules{})
	runtime.ReadMemStats(&after)
	require.NoError(t, err)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(5*workspaceBytesMax))

	_, err = b.ValidateProduced(ValidationRules{KeysRequired: true})
	require.ErrorIs(t, err, ErrTooLarge, "compaction could not read it")
	out, err := b.AppendRecompressed([]byte("head"), found, None, 0)
	require.ErrorIs(t, err, ErrTooLarge)
	require.Equal(t, "head", string(out))
}

func TestLookupInABatchThatWasStoredUnchecked(t *testing.T) {
	for _, codec := range compressing {
		good := batchAt(None, nil, 10, 20, 30)
		var sameDelta []byte
		for delta := range int64(3) {
			sameDelta = appendRecord(sameDelta, 10*delta, 0, nil, nil, nil)
		}
		for name, c := range map[string]struct {
			payload []byte
			limit   int
			found   bool
		}{
			"junk":         {payload: []byte("not compressed at all")},
			"too few":      {payload: codec.Compress(nil, batchAt(None, nil, 10, 20).Payload())},
			"too many":     {payload: codec.Compress(nil, batchAt(None, nil, 10, 20, 30, 30).Payload())},
			"wrong deltas": {payload: codec.Compress(nil, sameDelta), found: true},
			"too large":    {payload: codec.Compress(nil, good.Payload()), limit: 5, found: true},
		} {
			b := withPayload(good, codec, c.payload)
			o, ts, ok, err := OffsetForTimestamp(b, 15, NewDecoder(c.limit))
			require.NoError(t, err, "%v, %s", codec, name)
			require.Equal(t, c.found, ok, "%v, %s", codec, name)
			require.Equal(t, c.found, o == 1 && ts == 20, "%v, %s", codec, name)

			binary.BigEndian.PutUint32(b[posCRC:], ^b.CRC())
			_, _, _, err = OffsetForTimestamp(b, 15, NewDecoder(c.limit))
			require.ErrorIs(t, err, ErrCorrupt, "damage by the disk is not skipped")
		}
	}
}
