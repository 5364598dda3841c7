package integration

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"
	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/table/warehouse"
)

// sample is a value in Avro's encoding, and in SQL that both DuckDB and Spark read.
type sample struct {
	avro []byte
	sql  string
}

func avroLong(n int64) []byte   { return binary.AppendVarint(nil, n) }
func avroBytes(s string) []byte { return append(avroLong(int64(len(s))), s...) }

func samples[T any](of func(T) sample, values ...T) (all []sample) {
	for _, v := range values {
		all = append(all, of(v))
	}
	return all
}

func integer(n int64) sample { return sample{avroLong(n), fmt.Sprint(n)} }
func str(s string) sample    { return sample{avroBytes(s), "'" + s + "'"} }
func blob(s string) sample   { return sample{avroBytes(s), fmt.Sprintf("unhex('%x')", s)} }

func double(f float64) sample {
	return sample{binary.LittleEndian.AppendUint64(nil, math.Float64bits(f)), fmt.Sprintf("CAST('%v' AS DOUBLE)", f)}
}

func float(f float64) sample {
	return sample{
		binary.LittleEndian.AppendUint32(nil, math.Float32bits(float32(f))), fmt.Sprintf("CAST('%v' AS FLOAT)", f),
	}
}

func cents(n int64) sample {
	return sample{avroBytes(string(binary.BigEndian.AppendUint64(nil, uint64(n)))), fmt.Sprintf("%.2f", float64(n)/100)}
}

var floats = []float64{math.Inf(-1), -1.5, 0, 2.5, math.Inf(1), math.NaN()}

// everyType has an SQL expression that begins with a field's name, its Avro type, and values in
// ascending order.
var everyType = []struct {
	expression, avro string
	values           []sample
}{
	{
		"words", `"string"`,
		samples(str, "", strings.Repeat("a", 5000), "b", strings.Repeat("m", 17), "yes", strings.Repeat("z", 4097)),
	},
	{
		"symbols", `"string"`,
		samples(str, "", "é", strings.Repeat("\ud7ff", 17), "\uffee", "😀", strings.Repeat("\U0010ffff", 17)),
	},
	{
		"bytes", `"bytes"`, samples(blob, "", strings.Repeat("\x00", 5000), "\x7f", "\x80", strings.Repeat("\xff", 17),
			strings.Repeat("\xff", 5000)),
	},
	{
		"pair", `{"type": "fixed", "name": "P", "size": 2}`,
		[]sample{{[]byte{0, 1}, "unhex('0001')"}, {[]byte{255, 0}, "unhex('ff00')"}},
	},
	{"flag", `"boolean"`, []sample{{[]byte{0}, "false"}, {[]byte{1}, "true"}}},
	{"small", `"int"`, samples(integer, math.MinInt32, -1, 0, math.MaxInt32)},
	{"big", `"long"`, samples(integer, math.MinInt64, -1, 0, math.MaxInt64)},
	{"rough", `"float"`, samples(float, floats...)},
	{"fine", `"double"`, samples(double, floats...)},
	{
		"price", `{"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}`,
		samples(cents, -32769, -128, 0, 128, 999999999),
	},
	{
		"total", `{"type": "bytes", "logicalType": "decimal", "precision": 38, "scale": 2}`,
		samples(cents, -1e14, -255, 1, 1e14),
	},
	{
		"born", `{"type": "int", "logicalType": "date"}`,
		[]sample{{avroLong(-1), "DATE '1969-12-31'"}, {avroLong(365), "DATE '1971-01-01'"}},
	},
	{"seen", `{"type": "long", "logicalType": "timestamp-micros"}`, moments},
	{"wall", `{"type": "long", "logicalType": "local-timestamp-micros"}`, moments},
	{
		"color", `{"type": "enum", "name": "C", "symbols": ["BLUE", "RED"]}`,
		[]sample{{avroLong(0), "'BLUE'"}, {avroLong(1), "'RED'"}},
	},
	{
		"id", `{"type": "string", "logicalType": "uuid"}`,
		samples(str, "00000000-0000-4000-8000-000000000001", "ffffffff-0000-4000-8000-000000000001"),
	},
	{
		"spot.x", `{"type": "record", "name": "S", "fields": [{"name": "x", "type": "double"}]}`,
		samples(double, floats...),
	},
	{"twins[1]", `{"type": "array", "items": "int"}`, []sample{{[]byte{4, 2, 2, 0}, "1"}, {[]byte{4, 6, 6, 0}, "3"}}},
	{
		"sums['k']", `{"type": "map", "values": "int"}`,
		[]sample{{[]byte{2, 2, 'k', 2, 0}, "1"}, {[]byte{2, 2, 'k', 6, 0}, "3"}},
	},
}

var moments = []sample{{avroLong(-1), "'1969-12-31 23:59:59.999999'"}, {avroLong(1e6), "'1970-01-01 00:00:01'"}}

// typedRows holds, by offset and field, the index of a value of everyType, or -1 for null.
type typedRows [][]int

// writeEveryType fills the table "types". One file has all values in one row group, and middle
// ones in a second. The other files have a few random rows.
func (s *site) writeEveryType(random *rand.Rand) (rows typedRows) {
	fields := []string{`{"name": "clock", "type": {"type": "int", "logicalType": "time-millis"}}`}
	for _, c := range everyType {
		name := c.expression[:strings.IndexAny(c.expression+".", ".[")]
		fields = append(fields, fmt.Sprintf(`{"name": %q, "type": ["null", %s]}`, name, c.avro))
	}
	s.cli("", "topic", "create", "types")
	s.register("types-value", "avro", `{"type": "record", "name": "T", "fields": [`+strings.Join(fields, ",")+`]}`)
	var records []*kgo.Record
	add := func(day int, key []byte, choose func(values int) int) {
		value, chosen := append([]byte{0, 0, 0, 0, 1}, avroLong(1000)...), []int{}
		for _, c := range everyType {
			i := choose(len(c.values))
			chosen = append(chosen, i)
			if i < 0 {
				value = append(value, 0)
			} else {
				value = append(append(value, 2), c.values[i].avro...)
			}
		}
		rows, records = append(rows, chosen),
			append(records, &kgo.Record{Topic: "types", Key: key, Value: value, Timestamp: yesterday.AddDate(0, 0, -day)})
	}
	for range 16 {
		add(1+random.IntN(6), nil, func(n int) int { return random.IntN(n+1) - 1 })
	}
	add(7, nil, func(n int) int { return n - 1 }) // a file with only NaN
	for i := range 6 {
		add(0, nil, func(n int) int { return i % n })
	}
	for range 45 {
		add(0, make([]byte, 900_000), func(n int) int { return n / 2 })
	}
	s.produce(records...)
	require.Contains(s.t, s.copyAll("types"), " 0 of them bad")
	return rows
}

// filters returns conditions and the offsets that match each. Every value is asked for at least once.
func (rows typedRows) filters(random *rand.Rand, each int) (conditions []string, matches [][]int) {
	operators := []string{"<", "=", "<=", ">", "<>", ">="} // the bits of 1 to 6 are less, equal and greater
	add := func(condition string, field int, match func(int) bool) {
		offsets := []int{}
		for offset, chosen := range rows {
			if match(chosen[field]) {
				offsets = append(offsets, offset)
			}
		}
		conditions, matches = append(conditions, everyType[field].expression+" "+condition), append(matches, offsets)
	}
	for field, c := range everyType {
		add("IS NULL", field, func(j int) bool { return j < 0 })
		for i, v := range c.values {
			for _, op := range random.Perm(len(operators))[:each] {
				add(operators[op]+" "+v.sql, field, func(j int) bool {
					return j >= 0 && (op+1)>>(1+min(max(j-i, -1), 1))&1 == 1
				})
			}
		}
	}
	return conditions, matches
}

func dataFiles(t testing.TB, metadata string) (_ *iceberg.Schema, files []iceberg.DataFile) {
	loaded, err := table.NewFromLocation(t.Context(), nil, metadata, iceio.LoadFSFunc(nil, metadata), nil)
	require.NoError(t, err)
	tasks, err := loaded.Scan().PlanFiles(t.Context())
	require.NoError(t, err)
	for _, task := range tasks {
		files = append(files, task.File)
	}
	return loaded.Schema(), files
}

func TestFiltersFindEveryRow(t *testing.T) {
	t.Parallel()
	s := newSite(t, map[string]string{"schema.registry.listeners": "http://" + kit.FreeAddr(t)})
	random := rand.New(rand.NewPCG(1, 2))
	rows := s.writeEveryType(random)
	conditions, want := rows.filters(random, size(2, 6))
	var got [][]int
	s.engines(&got, append([]string{"filter", s.location("types")}, conditions...)...)
	for i, condition := range conditions {
		require.Equal(t, want[i], got[i], "%.60s", condition)
	}

	schema, files := dataFiles(t, s.status("types").Metadata)
	large := slices.IndexFunc(files, func(f iceberg.DataFile) bool { return len(f.SplitOffsets()) > 1 })
	require.NotEqual(t, -1, large)
	id := func(name string) int { field, _ := schema.FindFieldByName(name); return field.ID }
	require.Equal(t, map[int]int64{id("rough"): 1, id("fine"): 1, id("spot.x"): 1}, files[large].NaNValueCounts())
	for name, bounded := range map[string]bool{
		"words": false,
		"bytes": false,
		"fine":  false,
		"color": true,
		"big":   true,
	} {
		require.Equal(t, bounded, files[large].UpperBoundValues()[id(name)] != nil, name)
	}
}

func TestTheBoundsOfAnEarlierReleaseAreRepaired(t *testing.T) {
	t.Parallel()
	s, store := newSite(t, nil), openDirectory(t)
	s.warehouse = store.Location().String()
	s.cli("yes", "produce", "events")
	s.copyAll("events")

	// The table gets a copy of its file, named and described as an earlier release did.
	schema, files := dataFiles(t, s.status("events").Metadata)
	f, name := files[0], strings.Replace(files[0].FilePath(), "-v2.", ".", 1)
	require.NoError(t, os.Link(strings.TrimPrefix(f.FilePath(), "file://"), strings.TrimPrefix(name, "file://")))
	spec := iceberg.NewPartitionSpec(iceberg.PartitionField{
		SourceIDs: []int{3},
		FieldID:   iceberg.PartitionDataIDStart,
		Name:      "day",
		Transform: iceberg.DayTransform{},
	})
	old, err := iceberg.NewDataFileBuilder(spec, f.ContentType(), name, f.FileFormat(), f.Partition(), nil, nil,
		f.Count(), f.FileSizeBytes())
	require.NoError(t, err)
	value, _ := schema.FindFieldByName("_value")
	bounds := f.UpperBoundValues()
	bounds[value.ID] = []byte("m")
	h := newHand(t, &warehouse.Warehouse{Store: store}, origin)
	require.NoError(t, h.Append(t.Context(), []iceberg.DataFile{
		old.LowerBoundValues(bounds).UpperBoundValues(bounds).SplitOffsets([]int64{4, 5}).Build(),
	}, h.Position(), nil))

	found := func() int {
		var got [][]int
		s.engines(&got, "filter", s.location("events"), "_value = 'yes'")
		return len(got[0])
	}
	require.Equal(t, 1, found())
	require.Regexp(t, "mended the table's manifests.* files=1",
		s.fails(0, "run", "events", "--exit-at-end", "--no-maintenance"))
	require.Equal(t, 2, found())
	require.Empty(t, s.fails(0, "run", "events", "--exit-at-end"))
}
