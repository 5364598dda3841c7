package columns

import (
	"encoding/json"
	"maps"
	"slices"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/schema/format"
)

func avroRoot(text, value string) written {
	return written{format.Source{Type: format.Avro, Text: text}, value}
}

func jsonRoot(text, value string) written {
	return written{format.Source{Type: format.JSON, Text: text}, "!" + value}
}

func cents(name string) string {
	return `{"type": "record", "name": "` + name + `", "fields": [{"name": "cents", "type": "int"}]}`
}

func arrayOf(items string) string { return `{"type": "array", "items": ` + items + `}` }

// filled returns the fields of a row that are not null, and its _error.
func filled(t testing.TB, row map[string]json.RawMessage) string {
	row = maps.Clone(row)
	maps.DeleteFunc(row, func(name string, v json.RawMessage) bool {
		return (name[0] == '_' && name != Error) || string(v) == "null"
	})
	text, err := json.Marshal(row)
	require.NoError(t, err)
	return string(text)
}

func TestWhereAValueGoesAfterAChange(t *testing.T) {
	const object = `{"properties": {"a": {"type": "integer"}}}`
	paid, both := avroField(cents("Paid"), `{"cents": 1}`), `[`+cents("Back")+`,`+cents("Paid")+`]`
	one := avroField(`"int"`, `1`)
	decimal := func(scale, value string) written {
		return avroField(`{"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": `+scale+`}`, value)
	}
	check := func(want string, all ...written) {
		t.Helper()
		_, row := lastRow(t, all...)
		assert.JSONEq(t, want, filled(t, row))
	}
	check(`{"x_double": 3.5}`, one, avroField(`"double"`, `3.5`))
	check(`{"x_double": 5000000000}`, one, avroField(`"double"`, `5e9`), avroField(`"long"`, `5000000000`))
	check(`{"x_date": "1970-01-02"}`, one, avroField(`{"type": "int", "logicalType": "date"}`, `"1970-01-02"`))
	check(`{"x": "1.5"}`, decimal("1", `"1.5"`), decimal("2", `"1.50"`))
	check(`{"x_decimal": "1.25"}`, decimal("1", `"1.5"`), decimal("2", `"1.25"`))
	check(`{"x_binary": "/w=="}`, avroField(`"string"`, `"a"`), avroField(`"bytes"`, "!\x02\xff"))
	check(`{"x_Paid": {"cents": 1}}`, avroField(`"string"`, `"a"`), paid)
	check(`{"x_list": [1, 1.5]}`, avroField(arrayOf(`"int"`), `[1]`), avroField(arrayOf(`"double"`), `[1, 1.5]`))
	check(`{"x": {"int": 1, "string": null}}`, avroField(`["int", "string"]`, `1`), avroField(`["string", "long"]`, `1`))

	check(`{"x": {"cents": 5}}`, paid, avroField(both, `{"n.Paid": {"cents": 5}}`))
	check(`{"x_Back": {"cents": 5}}`, paid, avroField(both, `{"n.Back": {"cents": 5}}`))
	check(`{"x": {"cents": 5}}`, paid, avroField(cents("other.Paid"), `{"cents": 5}`))
	check(`{"x_Paid": {"cents": 5}}`,
		paid, avroField(`[`+cents("other.Paid")+`,`+cents("Paid")+`]`, `{"other.Paid": {"cents": 5}}`))
	check(`{"x": {"cents": 5}}`, paid, avroField(`{"aliases": ["Paid"], `+cents("Settled")[1:], `{"cents": 5}`))
	check(`{"cents": 5}`, avroRoot(cents("Paid"), `{"cents": 1}`), avroRoot(both, `{"Paid": {"cents": 5}}`))
	check(`{"value": {"Back": null, "Paid": {"cents": 1}}}`,
		avroRoot(both, `{"Paid": {"cents": 5}}`), avroRoot(cents("Paid"), `{"cents": 1}`))

	check(`{"x_list": ["a"]}`,
		protobuf(`message M { string x = 1; }`, `{}`), protobuf(`message M { repeated string x = 1; }`, `{"x": ["a"]}`))
	check(`{"x_int": -1}`, protobuf(`message M { bool x = 1; }`, `{}`),
		protobuf(`message M { int32 x = 1; }`, `{"x": -1}`))

	check(`{"x": "a"}`, jsonField(`{"type": "string"}`, `"a"`), jsonField(`{}`, `"a"`))
	check(`{"x_JSON": "1"}`, jsonField(`{"type": "string"}`, `"1"`), jsonField(`{}`, `1`))
	check(`{"x": "\"a\""}`, jsonField(`{}`, `"a"`), jsonField(`{"type": "string"}`, `"a"`))
	check(`{"x_JSON": "{\"a\": 1, \"b\": 2}"}`, jsonField(object, `{}`), jsonField(`{}`, `{"a": 1, "b": 2}`))
	check(`{"a": 1, "b": "2"}`, jsonRoot(object, `{}`), jsonRoot(`{"properties": {"b": {}}}`, `{"a": 1, "b": 2, "c": 3}`))
	check(`{"a": 1}`, jsonRoot(object, `{}`), jsonRoot(`{}`, `{"a": 1}`))
	check(`{"a": 1, "value": "{\"a\": 1, \"b\": 2}"}`, jsonRoot(object, `{}`), jsonRoot(`{}`, `{"a": 1, "b": 2}`))
	check(`{"x": [{"a": null}, {"a": 1}], "_error": "field \"a\": 1e30 does not fit a long"}`,
		jsonField(arrayOf(object), `[{"a": 1e30}, {"a": 1}]`))
}

func TestRowsNameTheirType(t *testing.T) {
	const messages = `package p; message A { int32 x = 1; } message B { int32 x = 1; }`
	for want, w := range map[string]written{
		`"p.A"`:  protobuf(messages, "!\x00"),
		`"p.B"`:  protobuf(messages, "!\x02\x02"),
		`"n.R"`:  avroField(`"int"`, `1`),
		`"Paid"`: avroRoot(`[`+cents("Back")+`,`+cents("Paid")+`]`, `{"Paid": {"cents": 5}}`),
		`"T"`:    jsonRoot(`{"title": "T"}`, `1`),
		`null`:   jsonRoot(`{}`, `1`),
	} {
		_, row := lastRow(t, w)
		require.Equal(t, want, string(row["_message_type"]))
	}
}

// unlabelled returns a table as a writer without labels has left it.
func unlabelled(t *testing.T, columns string) *stored {
	var more []iceberg.NestedField
	require.NoError(t, json.Unmarshal([]byte(columns), &more))
	fields := InitialSchema().Fields()
	fields[0].Name = legacyPartitionColumn
	return &stored{schemas: []*iceberg.Schema{iceberg.NewSchema(0, append(fields, more...)...)}}
}

func (s *stored) rename(from, to string) {
	fields := s.schema().Fields()
	fields[slices.IndexFunc(fields, func(f iceberg.NestedField) bool { return f.Name == from })].Name = to
	s.schemas = append(s.schemas, iceberg.NewSchema(len(s.schemas), fields...))
}

func TestATableWithoutLabels(t *testing.T) {
	s := unlabelled(
		t,
		`[{"id": 20, "required": false, "name": "x", "type": "time"}, {"id": 21, "required": false, "name": "_pos", "type": "long"}, {"id": 22, "required": false, "name": "_message_type", "type": "string"},
		{"id": 23, "required": false, "name": "a_b", "doc": "holds the field \"a.b\"", "type": "long"}]`,
	)
	var refused []string
	for _, r := range s.open().SparkRefusals() {
		refused = append(refused, r.Column)
	}
	require.Equal(t, []string{"_partition", "x", "_pos"}, refused)
	s.rename("_pos", "place")
	s.rename("_offset", "at")
	w := jsonRoot(
		`{"title": "T", "properties": {"_pos": {"type": "integer"}, "a.b": {"type": "integer"}, "_message_type": {}, "_file": {}}}`,
		`{"_pos": 7, "a.b": 8, "_message_type": "m", "_file": 1}`,
	)
	for range 2 {
		row := s.row(t, w)
		for name, want := range map[string]string{
			"place":          "7",
			"at":             "0",
			"a_b":            "8",
			"_partition":     "0",
			"_message_type":  `"\"m\""`,
			"_message_type_": `"T"`,
			"_file_":         `"1"`,
			Partition:        "",
		} {
			require.Equal(t, want, string(row[name]), name)
		}
		s.schemas = []*iceberg.Schema{s.schema()} // another engine may expire old schemas
	}
	require.Contains(t, string(s.row(t, avroField(`{"type": "int", "logicalType": "time-millis"}`, `"09:30:00"`))["x"]),
		"09:30:00")
	require.Equal(t, "9",
		string(s.row(t, jsonRoot(`{"properties": {"place": {"type": "integer"}}}`, `{"place": 9}`))["place"]))
}

func TestARecordOfUnknownNameIsNotGuessed(t *testing.T) {
	for other, want := range map[string]string{
		cents("Back"): `{"x_Paid": {"cents": 5}}`,
		`{"type": "record", "name": "Sent", "fields": [{"name": "by", "type": "int"}]}`: `{"x": {"cents": 5}}`,
	} {
		s := unlabelled(
			t,
			`[{"id": 20, "required": false, "name": "x", "type": {"type": "struct", "fields": [{"id": 21, "required": false, "name": "cents", "type": "int"}]}}]`,
		)
		require.JSONEq(t, want, filled(t, s.row(t, avroField(`[`+other+`,`+cents("Paid")+`]`, `{"n.Paid": {"cents": 5}}`))))
	}
}

func TestMessagesIncludeNestedOnes(t *testing.T) {
	schema, err := format.Parse(protobuf(`message M { message Inner {} map<string, int32> x = 1; } message N {}`,
		`{}`).source)
	require.NoError(t, err)
	shapes := MessageShapes(schema, 9)
	require.Len(t, shapes, 3)
	require.Contains(t, shapes[2].Name, "M.Inner")
	require.Len(t, MessageShapes(schema, 2), 2)
}
