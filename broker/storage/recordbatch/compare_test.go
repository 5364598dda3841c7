package recordbatch

import (
	"bytes"
	"context"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

var everyCodec = []Codec{None, Gzip, Snappy, LZ4, Zstd}

// stampedAs builds a batch whose timestamps are step apart.
func stampedAs(c Codec, step int64, records ...Record) Batch {
	b := NewBuilder(Options{Codec: c})
	for i, r := range records {
		b.Add(int64(i+1)*step, r.Key, r.Value, r.Headers...)
	}
	return b.Build()
}

func threeRecords() []Record {
	return []Record{
		{Key: []byte("a"), Value: bytes.Repeat([]byte("v"), 2*streamBufferBytes+1)},
		{Value: []byte{}},
		{Key: []byte("c"), Headers: []Header{{Key: "h", Value: []byte("1")}, {Key: "i"}}},
	}
}

func requireLikeness(t *testing.T, want Likeness, sent, stored Batch, what ...any) {
	t.Helper()
	got, err := Compare(t.Context(), sent, stored)
	require.NoError(t, err, what...)
	require.Equal(t, want, got, what...)
}

func TestTimestampsAndCodecsMakeNoDifference(t *testing.T) {
	for _, sent := range everyCodec {
		for _, stored := range everyCodec {
			original := stampedAs(stored, 1, threeRecords()...)
			original.SetBaseOffset(70)
			original.SetLogAppendTime(5)
			requireLikeness(t, SameRecords, stampedAs(sent, 1, threeRecords()...), original)
			requireLikeness(t, SameRecords, stampedAs(sent, 100_000, threeRecords()...), original)
		}
	}
}

func TestEachFieldMakesADifference(t *testing.T) {
	for name, change := range map[string]func(r []Record) []Record{
		"a key":                  func(r []Record) []Record { r[0].Key[0]++; return r },
		"a value's last byte":    func(r []Record) []Record { r[0].Value[2*streamBufferBytes]++; return r },
		"an empty key for null":  func(r []Record) []Record { r[1].Key = []byte{}; return r },
		"a null value for empty": func(r []Record) []Record { r[1].Value = nil; return r },
		"a key as the value":     func(r []Record) []Record { r[2].Key, r[2].Value = nil, r[2].Key; return r },
		"a header's name":        func(r []Record) []Record { r[2].Headers[1].Key = "j"; return r },
		"a header's value":       func(r []Record) []Record { r[2].Headers[1].Value = []byte{}; return r },
		"a header less":          func(r []Record) []Record { r[2].Headers = r[2].Headers[:1]; return r },
		"the order":              func(r []Record) []Record { slices.Reverse(r); return r },
		"a record less":          func(r []Record) []Record { return r[:2] },
	} {
		for _, c := range everyCodec {
			a, b := stampedAs(c, 1, threeRecords()...), stampedAs(c, 1, change(threeRecords())...)
			requireLikeness(t, OtherRecords, a, b, name)
			requireLikeness(t, OtherRecords, b, a, name)
		}
	}
}

func TestOnlyTheRecordsThatCompactionHasKeptCanDiffer(t *testing.T) {
	whole := stampedAs(Zstd, 1, threeRecords()...)
	for kept := range 3 {
		stored, _, err := new(Decoder).AppendFiltered(nil, whole, Filter{
			Keep:          func(r KeyedRecord) bool { return int(r.Offset) == kept },
			DeleteHorizon: 1e12,
		})
		require.NoError(t, err)
		requireLikeness(t, Undecided, whole, stored)
		for changed := range 3 {
			records, want := threeRecords(), Undecided
			records[changed].Key = []byte("other")
			if changed == kept {
				want = OtherRecords
			}
			requireLikeness(t, want, stampedAs(None, 1, records...), stored, "kept %d, changed %d", kept, changed)
		}
	}
	requireLikeness(t, Undecided, whole, whole.AppendWithoutRecords(nil))
}

func TestAnUnreadableBatchDecidesNothing(t *testing.T) {
	sent := stampedAs(None, 1, threeRecords()...)
	requireLikeness(t, Undecided, sent, withPayload(sent, Gzip, []byte("no gzip")))
	requireLikeness(t, Undecided, sent, withPayload(sent, None, sent.Payload()[:1000]))
}

// endsAfter is a context that ends once it has been asked often enough.
type endsAfter struct {
	context.Context
	left int
}

func (e *endsAfter) Err() error {
	if e.left--; e.left < 0 {
		return context.DeadlineExceeded
	}
	return nil
}

func TestAComparisonOfHugeBatchesIsBounded(t *testing.T) {
	const size = 8 * workspaceBytesMax
	value := make([]byte, size)
	stored := stampedAs(LZ4, 1, Record{Value: value})
	retry := stampedAs(Gzip, 1, Record{Value: value})
	value[size-1]++
	other := stampedAs(LZ4, 1, Record{Value: value})

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	requireLikeness(t, OtherRecords, other, stored)
	runtime.ReadMemStats(&after)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(size/2))
	requireLikeness(t, SameRecords, retry, stored)

	_, err := Compare(&endsAfter{t.Context(), 10}, retry, stored)
	require.ErrorIs(t, err, context.DeadlineExceeded)

	hugeBatchSemaphore <- struct{}{}
	defer func() { <-hugeBatchSemaphore }()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = Compare(ended, retry, stored)
	require.ErrorIs(t, err, context.Canceled, "the wait for a slot ends too")
}
