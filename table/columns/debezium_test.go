package columns

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/schema/format"
	"strandline/table/rules"
)

func rowOfEnvelope(t *testing.T, envelope EncodedValue) (row map[string]any, xType string) {
	t.Helper()
	return rowOfEvent(t, envelope, rules.AssumedEnvelopes)
}

// rowOfEvent returns an event's row, with _raw as text, and the type of its column x.
func rowOfEvent(t *testing.T, value EncodedValue, expected rules.EventForm) (row map[string]any, xType string) {
	t.Helper()
	return rowOfEventBy(t, new(Events), value, expected)
}

func rowOfEventBy(
	t *testing.T, events *Events, value EncodedValue, expected rules.EventForm,
) (row map[string]any, xType string) {
	t.Helper()
	event, err := events.Open(value, expected)
	require.NoError(t, err)
	require.Equal(t, Replace, event.Operation)
	reading := event.Row
	layout := newStored().open()
	layout.Extend()
	if reading.Shape != nil {
		layout.Extend(reading.Shape)
	}
	schema, labels := layout.Save()
	rows, err := NewRows(Open(schema, schema.HighestFieldID(), labels, nil))
	require.NoError(t, err)
	_ = rows.Add(&kgo.Record{
		Value:   append([]byte("secret"), value.Payload...),
		Headers: []kgo.RecordHeader{{Key: "__debezium.oldkey", Value: []byte("old")}, {Key: "trace"}},
	}, reading)
	text, err := json.Marshal(rows.TakeBatch())
	require.NoError(t, err)
	var all []map[string]any
	require.NoError(t, json.Unmarshal(text, &all))
	row = all[0]
	if encoded, set := row["_raw"].(string); set {
		raw, err := base64.StdEncoding.DecodeString(encoded)
		require.NoError(t, err)
		row["_raw"] = string(raw)
	}
	require.NotContains(t, fmt.Sprint(row), "secret", "the row has a part of the field before")
	if x, found := schema.FindFieldByName("x"); found {
		xType = x.Type.String()
	}
	return row, xType
}

// wrapped is an update with Connect's wrapper. xSchema holds the members of the schema of the row's field x.
func wrapped(xSchema, x string) EncodedValue {
	return EncodedValue{Payload: fmt.Appendf(nil, `{"schema": {"type": "struct", "fields": [
		{"field": "after", "type": "struct", "name": "n.Value", "fields": [{"field": "x", %s}]}]},
		"payload": {"before": {"x": "secret"}, "after": {"x": %s}, "op": "u"}}`, xSchema, x)}
}

func named(connectType, name string) string {
	return fmt.Sprintf(`"type": %q, "name": %q`, connectType, name)
}

func decimalSchema(parameters string) string {
	return named("bytes", "org.apache.kafka.connect.data.Decimal") + `, "parameters": {` + parameters + `}`
}

func TestTheTypesOfConnect(t *testing.T) {
	cents := decimalSchema(`"scale": "2", "connect.decimal.precision": "5"`)
	for _, c := range []struct{ schema, value, column, want string }{
		{`"type": "int16"`, "-7", "int", "-7"},
		{`"type": "float"`, "1.5", "float", "1.5"},
		{`"type": "double"`, `"-Infinity"`, "double", "-Inf"},
		{`"type": "bytes"`, `"AP8="`, "binary", "AP8="},
		{`"type": "string", "default": "a"`, "null", "string", "<nil>"},
		{`"type": "array", "items": {"type": "int32"}`, "[1, null]", "list<int>", "[1 <nil>]"},
		{`"type": "map", "keys": {"type": "string"}, "values": {"type": "int8"}`, `{"a": 1}`, "map<string, int>", "[map[key:a value:1]]"},
		{`"type": "map", "keys": {"type": "int8"}, "values": {"type": "int8"}`, "[[1,2]]", "string", "[[1,2]]"},
		{cents, `"z8c="`, "decimal(5, 2)", "-123.45"},
		{cents, "123.45", "decimal(5, 2)", "123.45"},
		{decimalSchema(`"scale": "1"`), `"AQ=="`, "decimal(38, 1)", "0.1"},
		{decimalSchema(`"scale": "2", "connect.decimal.precision": "50"`), `"ZA=="`, "string", "1.00"},
		{decimalSchema(`"scale": "-2", "connect.decimal.precision": "3"`), `"Aw=="`, "string", "300"},
		{named("struct", "io.debezium.data.VariableScaleDecimal") + `, "fields": [{"field": "scale", "type": "int32"}, {"field": "value", "type": "bytes"}]`, `{"scale": 3, "value": "/w=="}`, "string", "-0.001"},
		{named("int32", "io.debezium.time.Date"), "-1", "date", "1969-12-31"},
		{named("int32", "org.apache.kafka.connect.data.Time"), "1500", "string", "00:00:01.5"},
		{named("int64", "io.debezium.time.MicroTime"), "3600000001", "string", "01:00:00.000001"},
		{named("int64", "io.debezium.time.MicroTime"), "86400000000", "string", "24:00:00"},
		{named("int64", "io.debezium.time.MicroTime"), "-3020399000000", "string", "-838:59:59"},
		{named("int64", "io.debezium.time.MicroTime"), "-500000", "string", "-00:00:00.5"},
		{named("int64", "io.debezium.time.Timestamp"), "1000", "timestamp", "1970-01-01T00:00:01"},
		{named("int64", "io.debezium.time.NanoTimestamp"), "-1", "timestamp", "1969-12-31T23:59:59.999999"},
		{named("string", "io.debezium.time.ZonedTimestamp"), `"2020-01-01T01:00:00.5+01:00"`, "timestamptz", "2020-01-01T00:00:00.5Z"},
	} {
		row, column := rowOfEnvelope(t, wrapped(c.schema, c.value))
		require.Equal(t, []any{c.column, c.want, nil, nil, "n.Value"},
			[]any{column, fmt.Sprint(row["x"]), row["_error"], row["_raw"], row["_message_type"]}, c.schema)
	}
}

func TestFieldsOfAnEnvelopeThatBecomeNull(t *testing.T) {
	const identity = "REPLICA IDENTITY FULL"
	var numbers []int
	for _, b := range []byte(DefaultPlaceholder) {
		numbers = append(numbers, int(b))
	}
	asNumbers, err := json.Marshal(numbers)
	require.NoError(t, err)
	for _, c := range []struct{ schema, value, reason string }{
		{`"type": "string"`, `"__debezium_unavailable_value"`, identity},
		{named("string", "io.debezium.data.Json"), `"{\"__debezium_unavailable_value\":\"__debezium_unavailable_value\"}"`, identity},
		{`"type": "string"`, `"\ud83d"`, "surrogate"},
		{`"type": "bytes"`, `"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="`, identity},
		{`"type": "array", "items": {"type": "string"}`, `["__debezium_unavailable_value"]`, identity},
		{`"type": "array", "items": {"type": "int32"}`, string(asNumbers), identity},
		{named("int64", "io.debezium.time.MicroTimestamp"), "9223372036825200000", "outside the years"},
		{named("int64", "io.debezium.time.Timestamp"), "9223372036825200000", "outside the years"},
		{named("string", "io.debezium.time.ZonedTimestamp"), `"infinity"`, "not a time"},
		{`"type": "int32"`, "3000000000", "does not fit"},
		{`"type": "bytes"`, `"?"`, "base64"},
		{decimalSchema(`"scale": "0", "connect.decimal.precision": "2"`), "100", "does not fit"},
		{decimalSchema(`"scale": "0"`), "1e999999", "more than"},
		{decimalSchema(`"scale": "999999999"`), "1", "more than"},
	} {
		row, _ := rowOfEnvelope(t, wrapped(c.schema, c.value))
		require.Nil(t, row["x"], c.value)
		require.Regexp(t, `^field "x".*`+c.reason, row["_error"])
		require.Equal(t, `{"x": `+c.value+`}`, row["_raw"])
	}
}

var (
	avroEnvelopeSchema = format.Source{Type: format.Avro, Text: `{"type": "record", "name": "Envelope", "fields": [
		{"name": "before", "type": ["null", {"type": "record", "name": "Value", "fields": [{"name": "text", "type": "string"},
			{"name": "x", "type": ["null", {"type": "long", "connect.name": "io.debezium.time.MicroTimestamp"}]}]}]},
		{"name": "after", "type": ["null", "Value"]}, {"name": "op", "type": "string"}]}`}
	protobufEnvelopeSchema = format.Source{Type: format.Protobuf, Text: `syntax = "proto3"; message Envelope {
		Value before = 1; Value after = 2; string op = 4; message Value { string text = 1; int32 x = 2; } }`}
	jsonEnvelopeSchema = format.Source{
		Type: format.JSON,
		Text: `{"type": "object", "properties": {"op": {"type": "string"}, "before": {},
		"after": {"oneOf": [{"type": "null"}, {"type": "object", "properties": {"text": {"type": "string"}, "x": {"type": "integer"}}}]}}}`,
	}
)

func TestEnvelopesWithARegisteredSchema(t *testing.T) {
	for _, c := range []struct {
		source    format.Source
		column, x string
	}{
		{avroEnvelopeSchema, "timestamp", "1970-01-01T00:00:00.000007"},
		{protobufEnvelopeSchema, "int", "7"},
		{jsonEnvelopeSchema, "long", "7"},
	} {
		envelope := func(op, after string) EncodedValue {
			return written{
				c.source, fmt.Sprintf(`{"before": {"text": "secret", "x": 1}, "after": %s, "op": %q}`, after, op),
			}.reading(t)
		}
		for _, op := range []string{"c", "r", "u"} {
			row, column := rowOfEnvelope(t, envelope(op, `{"text": "new", "x": 7}`))
			require.Equal(t, []any{c.column, c.x, "new", nil, nil},
				[]any{column, fmt.Sprint(row["x"]), row["text"], row["_error"], row["_raw"]})
			require.NotContains(t, row, "before")
		}
		for op, want := range map[string]Operation{"d": Delete, "t": Truncate} {
			got, err := new(Events).Open(envelope(op, "null"), rules.Undecided)
			require.NoError(t, err)
			require.Equal(t, want, got.Operation)
		}
		row, _ := rowOfEnvelope(t, envelope("u", `{"text": "__debezium_unavailable_value", "x": 7}`))
		require.Equal(t, []any{c.x, nil}, []any{fmt.Sprint(row["x"]), row["text"]})
		require.Contains(t, row["_raw"], DefaultPlaceholder)
		row, _ = rowOfEnvelope(t, envelope("u", "null"))
		require.Contains(t, row["_error"], "after is null")
		row, _ = rowOfEnvelope(t, envelope("m", "null"))
		require.Contains(t, row["_error"], `operation "m"`)

		cut := envelope("u", `{"text": "new", "x": 7}`)
		for whole := cut.Payload; len(whole) > 1; whole = whole[:len(whole)-1] {
			cut.Payload = whole[:len(whole)-1]
			row, _ = rowOfEnvelope(t, cut)
			require.NotNil(t, row["_error"], "%q", cut.Payload)
		}
	}
}

func TestPlainEnvelopes(t *testing.T) {
	update := []byte(`{"before": {"x": "secret"}, "after": {"x": 1, "y": 2}, "op": "u"}`)
	_, err := new(Events).Open(EncodedValue{Payload: update}, rules.Undecided)
	require.ErrorIs(t, err, ErrNoRowSchema)

	shape := jsonField(`{"type": "integer"}`, "1").reading(t).Shape
	for _, payload := range [][]byte{update, fmt.Appendf(nil, `{"schema": null, "payload": %s}`, update)} {
		row, _ := rowOfEnvelope(t, EncodedValue{Shape: shape, Payload: payload})
		require.Equal(t, []any{1.0, nil, `{"x": 1, "y": 2}`}, []any{row["x"], row["_error"], row["_raw"]})
	}
	for _, other := range []EncodedValue{
		{Payload: []byte(`{"x": "secret"}`)},
		{Payload: []byte(`{"op": "u", "before": secret}`)},
		{Payload: []byte(`{"schema": {}, "payload": "secret"}`)},
		{Payload: []byte{}},
		avroField(`"string"`, `"secret"`).reading(t),
	} {
		row, _ := rowOfEnvelope(t, other)
		require.Contains(t, row["_error"], "an envelope of Debezium")
	}
}

func TestASchemaOfTheEnvelopeIsToldFromOneOfTheRow(t *testing.T) {
	const op = `"op": {"type": "string"}, `
	for properties, want := range map[string]bool{
		op + `"after": {"type": "object", "properties": {"id": {"type": "integer"}}}`: true,
		op + `"after": {"type": ["object", "null"]}`:                                  true,
		op + `"after": {}`: true,
		`"payload": {"type": "object", "properties": {` + op + `"after": {"type": "object"}}}`: true,
		op + `"before": {"type": "string"}, "after": {"type": ["string", "null"]}`:             false,
		op + `"payload": {"type": "string"}`:                                                   false,
		`"after": {"type": "object"}`:                                                          false,
	} {
		schema, err := format.Parse(format.Source{
			Type: format.JSON,
			Text: `{"type": "object", "properties": {` + properties + `}}`,
		})
		require.NoError(t, err)
		require.Equal(t, want, ShapeOf(schema, nil).DescribesEnvelope(), properties)
	}
}

func TestTheCauseForTheLogQuotesNoRecord(t *testing.T) {
	require.Contains(t, CauseForLog(wrapErrorWithField("x", errUnavailableValue)), "REPLICA IDENTITY FULL")
	event, err := new(Events).Open(EncodedValue{Payload: []byte(`{"op": "secret"}`)}, rules.Envelopes)
	require.NoError(t, err)
	require.ErrorContains(t, event.Row.Err, "secret")
	require.NotContains(t, CauseForLog(event.Row.Err), "secret")
}

func TestARowLacksTheOldPrimaryKey(t *testing.T) {
	row, _ := rowOfEnvelope(t, wrapped(`"type": "int32"`, "1"))
	require.Equal(t, []any{map[string]any{"key": "trace", "value": nil}}, row["_headers"])
}
