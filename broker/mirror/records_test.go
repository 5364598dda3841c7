package mirror

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// twoRecords returns a batch at the offsets 10 and 11 that ends with the given record.
func twoRecords(
	codec recordbatch.Codec, timestamp int64, key, value []byte, headers ...recordbatch.Header,
) recordbatch.Batch {
	b := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: 10, Codec: codec})
	b.Add(1, []byte("first"), nil)
	b.Add(timestamp, key, value, headers...)
	return b.Build()
}

func TestFingerprintIgnoresOnlyCompaction(t *testing.T) {
	key, header := []byte("k"), recordbatch.Header{Key: "h", Value: []byte("v")}
	original := twoRecords(recordbatch.Zstd, 5, key, nil, header)
	keeping := func(offset cluster.Offset) []byte {
		filter := recordbatch.Filter{
			Keep:          func(r recordbatch.KeyedRecord) bool { return r.Offset == offset },
			DeleteHorizon: 99,
		}
		b, _, err := new(recordbatch.Decoder).AppendFiltered(nil, original, filter)
		require.NoError(t, err)
		return b
	}
	ours := FingerprintLast(original)
	require.False(t, Fetched{11, original}.LacksOffsets())
	require.True(t, Fetched{9, original}.LacksOffsets())
	for i, compacted := range [][]byte{keeping(10), keeping(11), original.AppendWithoutRecords(nil)} {
		require.Equal(t, i == 1, ours.IsIn(Fetched{11, compacted}))
		require.True(t, Fetched{10, compacted}.LacksOffsets())
	}
	require.True(t, FingerprintLast(keeping(10)).IsIn(Fetched{10, original}))
	require.True(t, ours.IsIn(Fetched{11, twoRecords(recordbatch.Gzip, 5, key, nil, header)}))
	for name, other := range map[string]recordbatch.Batch{
		"timestamp":   twoRecords(recordbatch.Zstd, 6, key, nil, header),
		"key":         twoRecords(recordbatch.Zstd, 5, nil, key, header),
		"empty value": twoRecords(recordbatch.Zstd, 5, key, []byte{}, header),
		"header":      twoRecords(recordbatch.Zstd, 5, key, nil, recordbatch.Header{Key: "hv", Value: []byte{}}),
	} {
		require.False(t, ours.IsIn(Fetched{11, other}), name)
	}
}

func TestParseFetchedSelectsOrderedBatchesFromAnyBytes(t *testing.T) {
	var intact []byte
	b := twoRecords(recordbatch.None, 5, nil, nil)
	for base := range cluster.Offset(4) {
		b.SetBaseOffset(2 * base)
		intact = append(intact, b...)
	}
	f, err := ParseFetched(intact, 3, 6)
	require.NoError(t, err)
	require.Equal(t, intact[len(b):3*len(b)], f.Records)

	random := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		damaged := slices.Clone(intact[:1+random.IntN(len(intact))])
		for range 3 {
			damaged[random.IntN(len(damaged))] = byte(random.Int())
		}
		f, _ := ParseFetched(damaged, 3, 6)
		size, next := 0, cluster.Offset(0)
		for b := range f.Batches {
			require.True(t, next <= b.BaseOffset() && b.BaseOffset() < 6 && b.NextOffset() > 3)
			size, next = size+len(b), b.NextOffset()
		}
		require.Len(t, f.Records, size)
	}
}
