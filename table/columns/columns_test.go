package columns

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/schema/format"
)

// written is a value with its writer's schema. A value that begins with ! is the payload itself.
type written struct {
	source format.Source
	value  string
}

func avroField(typ, value string) written {
	return written{
		format.Source{
			Type: format.Avro,
			Text: `{"type": "record", "name": "R", "namespace": "n", "fields": [{"name": "x", "type": ` + typ + `}]}`,
		}, field1(value),
	}
}

func jsonField(typ, value string) written {
	return written{
		format.Source{Type: format.JSON, Text: `{"type": "object", "properties": {"x": ` + typ + `}}`}, "!" + field1(value),
	}
}

func protobuf(text, value string) written {
	return written{format.Source{Type: format.Protobuf, Text: `syntax = "proto3"; ` + text}, value}
}

func field1(value string) string {
	if strings.HasPrefix(value, "!") {
		return value
	}
	return `{"x": ` + value + `}`
}

func (w written) reading(t testing.TB) EncodedValue {
	schema, err := format.Parse(w.source)
	require.NoError(t, err)
	text, raw := strings.CutPrefix(w.value, "!")
	payload := []byte(text)
	if !raw {
		payload, err = schema.Encode(payload, "")
		require.NoError(t, err)
	}
	reading := ShapeCache{}.Read(1, schema, payload)
	require.NoError(t, reading.Err)
	return reading
}

// stored is what a table keeps of its columns.
type stored struct {
	schemas []*iceberg.Schema
	labels  string
}

func newStored() *stored { return &stored{schemas: []*iceberg.Schema{InitialSchema()}} }

func (s *stored) schema() *iceberg.Schema { return s.schemas[len(s.schemas)-1] }

func (s *stored) open() *Layout {
	return Open(s.schema(), s.schema().HighestFieldID(), s.labels, s.schemas)
}

func (s *stored) extend(shape *Shape) (changed bool) {
	layout := s.open()
	layout.Extend(shape)
	schema, labels := layout.Save()
	changed = labels != s.labels || !schema.Equals(s.schema())
	schema.ID = len(s.schemas)
	s.schemas, s.labels = append(s.schemas, schema), labels
	return changed
}

// row extends the table by a value's schema, and returns the value's row.
func (s *stored) row(t testing.TB, w written) map[string]json.RawMessage {
	reading := w.reading(t)
	extended := s.extend(reading.Shape)
	require.False(t, extended && s.extend(reading.Shape), "a schema extends the table once: %s", w.source.Text)
	rows, err := NewRows(s.open())
	require.NoError(t, err)
	_ = rows.Add(&kgo.Record{Value: reading.Payload, Timestamp: time.UnixMilli(0)}, reading)
	text, err := rows.TakeBatch().MarshalJSON()
	require.NoError(t, err)
	var decoded []map[string]json.RawMessage
	require.NoError(t, json.Unmarshal(text, &decoded))
	return decoded[0]
}

// lastRow writes the values to a new table, and returns the row of the last.
func lastRow(t testing.TB, all ...written) (_ *iceberg.Schema, row map[string]json.RawMessage) {
	s := newStored()
	for _, w := range all {
		row = s.row(t, w)
	}
	return s.schema(), row
}

func TestTypesAndTheirChanges(t *testing.T) {
	const (
		record = `{"type": "record", "name": "A", "fields": [{"name": "a", "type": "int"}]}`
		bad    = "bad"
	)
	for i, c := range []struct {
		want    string // x in the last row, or bad
		written []written
	}{
		{`"B"`, []written{avroField(`{"type": "enum", "name": "E", "symbols": ["A", "B"]}`, `"B"`)}},
		{`{"a":1}`, []written{avroField(`["null", `+record+`]`, `{"a": 1}`)}},
		{`{"int":null,"A":{"a":1}}`, []written{avroField(`["null", "int", `+record+`]`, `{"n.A": {"a": 1}}`)}},
		{`"{\"x\":null}"`, []written{avroField(`["null", "R"]`, `{"x": null}`)}},
		{`"2024-02-29"`, []written{avroField(`{"type": "int", "logicalType": "date"}`, `"2024-02-29"`)}},
		{`"09:30:00"`, []written{avroField(`{"type": "int", "logicalType": "time-millis"}`, `"09:30:00"`)}},
		{
			`"1.5"`,
			[]written{avroField(`{"type": "bytes", "logicalType": "decimal", "precision": 50, "scale": 2}`, `"1.50"`)},
		},
		{`[{"key":"k","value":1}]`, []written{avroField(`{"type": "map", "values": "long"}`, `{"k": 1}`)}},
		{bad, []written{avroField(`"string"`, "!\x02\xff")}},
		{
			bad, []written{
				avroField(`{"type": "bytes", "logicalType": "decimal", "precision": 2, "scale": 0}`, "!\x04\x7f\xff"),
			},
		},
		{
			bad, []written{
				avroField(`{"type": "long", "logicalType": "timestamp-millis"}`, "!\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01"),
			},
		},

		{`5000000000`, []written{avroField(`"int"`, `1`), avroField(`"long"`, `5000000000`)}},
		{`1`, []written{avroField(`"long"`, `1`), avroField(`"int"`, `1`)}},
		{`3`, []written{avroField(`"int"`, `1`), avroField(`"double"`, `3.0`)}},
		{`null`, []written{avroField(`"string"`, `"a"`), avroField(`["null", "int"]`, `null`)}},
		{`"b"`, []written{avroField(`"string"`, `"a"`), avroField(`"bytes"`, "!\x02b")}},
		{`"b"`, []written{avroField(`"string"`, `"a"`), avroField(`["int", "string"]`, `{"string": "b"}`)}},
		{`{"int":2,"string":null}`, []written{avroField(`["int", "string"]`, `{"int": 1}`), avroField(`"int"`, `2`)}},

		{`0`, []written{protobuf(`message M { int32 x = 1; }`, `{}`)}},
		{`null`, []written{protobuf(`message M { optional int32 x = 1; }`, `{}`)}},
		{
			`4294967295`, []written{
				protobuf(`message M { uint32 x = 1; }`, `{}`), protobuf(`message M { uint64 x = 1; }`, `{"x": "4294967295"}`),
			},
		},
		{`"7"`, []written{protobuf(`message M { E x = 1; } enum E { A = 0; }`, "!\x00\x08\x07")}},
		{
			`"{\"y\":1}"`, []written{
				protobuf(`message M { E x = 1; } message E {}`, `{}`),
				protobuf(`message M { E x = 1; } message E { int32 y = 1; }`, `{"x": {"y": 1}}`),
			},
		},
		{
			`"{\"a\":[1]}"`, []written{
				protobuf(`import "google/protobuf/struct.proto"; message M { google.protobuf.Struct x = 1; }`,
					`{"x": {"a": [1]}}`),
			},
		},
		{
			`2`, []written{
				protobuf(`import "google/protobuf/wrappers.proto"; message M { google.protobuf.Int32Value x = 1; }`,
					`{"x": 2}`),
			},
		},

		{`1000`, []written{jsonField(`{"type": "integer"}`, `1e3`)}},
		{bad, []written{jsonField(`{"type": "integer"}`, `9223372036854775808`)}},
		{bad, []written{jsonField(`{"type": "number"}`, `1e999`)}},
		{bad, []written{{jsonField(`{}`, ``).source, "!null"}}},
		{bad, []written{jsonField(`{"type": "string"}`, `"\ud800"`)}},
		{bad, []written{jsonField(`{"type": "string"}`, `"a"} {`)}},
		{bad, []written{jsonField(`{"properties": {"a": {}}, "additionalProperties": false}`, `{"b": 1}`)}},
		{`"é\n"`, []written{jsonField(`{"anyOf": [{"type": "null"}, {"enum": ["a"]}]}`, `"\u00e9\n"`)}},
		{`{"boolean":false,"string":null}`, []written{jsonField(`{"type": ["string", "boolean"]}`, `false`)}},
		{
			`"{\"a\": 1}"`,
			[]written{jsonField(`{"oneOf": [{"properties": {"a": {}}}, {"properties": {"b": {}}}]}`, `{"a": 1}`)},
		},
		{
			`{"a":1,"b":true}`, []written{
				jsonField(`{"allOf": [{"properties": {"a": {"type": "integer"}}}, {"properties": {"b": {"type": "boolean"}}}]}`,
					`{"a": 1, "b": true}`),
			},
		},
		{`["{\"x\": []}"]`, []written{jsonField(`{"type": "array", "items": {"$ref": "#"}}`, `[{"x": []}]`)}},
	} {
		_, row := lastRow(t, c.written...)
		name := fmt.Sprint("case ", i, ": ", string(row["_error"]))
		assert.Equal(t, c.want == bad, string(row["_error"]) != "null", name)
		if c.want == bad {
			assert.NotEqual(t, "null", string(row["_raw"]), name)
			c.want = "null"
		}
		assert.JSONEq(t, c.want, string(row["x"]), name)
	}
}

func TestNamesStayPairedWithTheirFields(t *testing.T) {
	object := func(value string, names ...string) written {
		for i, name := range names {
			names[i] = fmt.Sprintf(`%q: {"type": "integer"}`, name)
		}
		return written{
			format.Source{Type: format.JSON, Text: `{"properties": {` + strings.Join(names, ",") + `}}`}, "!" + value,
		}
	}
	_, row := lastRow(t, object(`{}`, "ID", "_Offset", "a.b"),
		object(`{"id": 1, "ID": 2, "_offset": 3, "_Offset": 4, "a_b": 5, "a.b": 6, "": 7, "_timestamp_day": 8}`,
			"id", "ID", "_offset", "_Offset", "a_b", "a.b", "", "_timestamp_day"))
	for name, want := range map[string]string{
		"id_":             "1",
		"ID":              "2",
		"_offset__":       "3",
		"_Offset_":        "4",
		"a_b_":            "5",
		"a_b":             "6",
		"_":               "7",
		"_timestamp_day_": "8",
		"_offset":         "0",
	} {
		require.Equal(t, want, string(row[name]), name)
	}
}

func TestAValueThatIsNoRecord(t *testing.T) {
	_, row := lastRow(t, written{format.Source{Type: format.Avro, Text: `"string"`}, `"a"`})
	require.Equal(t, `"a"`, string(row["value"]))
}

func TestAvroReferences(t *testing.T) {
	w := avroField(`"other.A"`, `{"a": 1}`)
	w.source.Imports = []format.Import{{
		Name: "other.A", Source: format.Source{
			Type: format.Avro,
			Text: `{"type": "record", "name": "other.A", "fields": [{"name": "a", "type": "int"}]}`,
		},
	}}
	_, row := lastRow(t, w)
	require.JSONEq(t, `{"a":1}`, string(row["x"]))
}

func TestASmallSchemaCannotMakeMillionsOfColumns(t *testing.T) {
	var text strings.Builder
	for i := range 30 {
		fmt.Fprintf(&text, "message M%d { M%d a = 1; M%[2]d b = 2; M%[2]d c = 3; } ", i, i+1)
	}
	schema, _ := lastRow(t, protobuf(text.String()+"message M30 {}", `{}`))
	require.Less(t, schema.HighestFieldID(), 2*columnsMax)
}

func TestMillis(t *testing.T) {
	for millis, want := range map[int64]int64{
		-1:               -1,
		1700000000123:    1700000000123,
		1e14:             1e14,
		1700000000123456: timestampMillisMax,
		1 << 58:          timestampMillisMax,
		-1e15:            timestampMillisMin,
	} {
		require.Equal(t, want, TimestampMillis(&kgo.Record{Timestamp: time.UnixMilli(millis)}), millis)
	}
}

func TestWholeNumbers(t *testing.T) {
	for number, want := range map[string]bool{
		"3.0":                   true,
		"-0.0":                  true,
		"1.5E1":                 true,
		"100e-2":                true,
		"0e-9":                  true,
		"0.5":                   false,
		"10e-2":                 false,
		"1e-400":                false,
		"4503599627370496.5":    false,
		"1.0000000000000000001": false,
	} {
		require.Equal(t, want, isWholeJSONNumber([]byte(number)), number)
	}
}
