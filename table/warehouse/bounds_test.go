package warehouse

import (
	"encoding/binary"
	"maps"
	"math"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/schema/format"
	"strandline/table/columns"
)

// addColumns gives the table the double x and the string s. It returns their ids and a reader of Avro values.
func (w writer) addColumns() (x, s int, read func([]byte) columns.EncodedValue) {
	schema, err := format.Parse(format.Source{
		Type: format.Avro,
		Text: `{"type":"record","name":"r","fields":[{"name":"x","type":"double"},{"name":"s","type":"string"}]}`,
	})
	require.NoError(w.t, err)
	shape := columns.ShapeOf(schema, nil)
	for _, want := range []bool{false, true} {
		require.Equal(w.t, want, w.HasColumnsFor(shape))
		had, err := w.Extend(w.t.Context(), []*columns.Shape{shape}, true, "")
		w.must(err)
		require.Equal(w.t, want, had)
	}
	double, _ := w.Schema().FindFieldByName("x")
	text, _ := w.Schema().FindFieldByName("s")
	return double.ID, text.ID, func(value []byte) columns.EncodedValue {
		return columns.EncodedValue{SchemaID: 1, Shape: shape, Payload: value}
	}
}

func doubleBytes(x float64) []byte { return binary.LittleEndian.AppendUint64(nil, math.Float64bits(x)) }

// table/rules T10.
func TestABoundCoversAllValuesOrIsAbsent(t *testing.T) {
	w := newTable(t)
	x, s, read := w.addColumns()
	row := func(x float64, s string) *kgo.Record {
		return &kgo.Record{
			Timestamp: firstDay.Start(),
			Value:     append(binary.AppendVarint(doubleBytes(x), int64(len(s))), s...),
		}
	}
	f := w.upload(read, row(1, "a"), row(math.NaN(), "b"))
	require.NotContains(t, f.UpperBoundValues(), x)
	require.EqualValues(t, 1, f.NaNValueCounts()[x])
	require.Equal(t, []byte("b"), f.UpperBoundValues()[s])

	f = w.upload(read, row(1, "a"), row(2, strings.Repeat("z", 5000)))
	require.Equal(t, doubleBytes(2), f.UpperBoundValues()[x])
	require.NotContains(t, f.UpperBoundValues(), s)
}

func TestOnlyTheUnsafeBoundsOfAnEarlierReleaseAreRemoved(t *testing.T) {
	w := newTable(t)
	x, s, _ := w.addColumns()
	want := map[string][]int{}
	file := func(name string, rowGroups []int64, kept ...int) iceberg.DataFile {
		want[name] = kept
		return w.describe(firstDay, name).UpperBoundValues(map[int][]byte{x: doubleBytes(1), s: []byte("a")}).
			SplitOffsets(rowGroups).Build()
	}
	w.must(w.add(
		file(w.uniqueFileName(".parquet"), []int64{4}, s),
		file(w.uniqueFileName(".parquet"), []int64{4, 50}),
		file(w.uniqueFileName(verifiedDataFileSuffix), []int64{4, 50}, x, s),
		file("another-engine.parquet", []int64{4, 50}, x, s),
	))
	for _, files := range []int{2, 0} {
		repaired, err := w.RepairBounds(t.Context())
		w.must(err)
		require.Equal(t, files, repaired)
	}
	manifests, err := w.currentManifests(t.Context())
	require.NoError(t, err)
	require.Len(t, manifests, 1)
	got := map[string][]int{}
	for e, err := range manifests[0].Entries(reader{t.Context(), w.files}, true) {
		require.NoError(t, err)
		require.EqualValues(t, 1, e.SequenceNum(), "other engines' delete files must still apply")
		got[path.Base(e.DataFile().FilePath())] = slices.Sorted(maps.Keys(e.DataFile().UpperBoundValues()))
	}
	require.Equal(t, want, got)
}
