package columns

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/schema/format"
	"strandline/table/rules"
)

func TestFlattenedJSON(t *testing.T) {
	shape := jsonField(`{"type": "integer"}`, "1").reading(t).Shape
	for text, want := range map[string]Operation{
		`null`:                           Delete,
		`{"x": 1, "__deleted": "true"}`:  Delete,
		`{"x": 1, "__deleted": true}`:    Delete,
		`{"x": 1, "__op": "d"}`:          Delete,
		`{"x": 1, "__deleted": "false"}`: Replace,
		`{"x": 1, "__op": "u"}`:          Replace,
		// These source tables have columns with the names of an envelope's or a wrapper's fields.
		`{"x": 1, "op": "d", "before": "{}", "after": null}`: Replace,
		`{"x": 1, "schema": null, "payload": null}`:          Replace,
		`{"x": 1, "payload": {"a": "b"}}`:                    Replace,
	} {
		const wrapper = `{"schema": {"type": "struct", "fields": [{"field": "x", "type": "int64"}]}, "payload": %s}`
		for _, value := range []EncodedValue{{Shape: shape, Payload: []byte(text)}, {Payload: fmt.Appendf(nil, wrapper, text)}} {
			event, err := new(Events).Open(value, rules.Undecided)
			require.NoError(t, err)
			require.Equal(t, want, event.Operation, text)
			if want == Replace {
				require.Equal(t, rules.Flattened, event.Form, text)
				row, _ := rowOfEvent(t, value, rules.Flattened)
				require.Equal(t, []any{1.0, nil}, []any{row["x"], row["_error"]}, text)
			}
		}
	}
}

func TestFlattenedEventsWithARegisteredSchema(t *testing.T) {
	const record = `{"type": "record", "name": "Value", "fields": [{"name": "text", "type": "string"},
		{"name": "x", "type": {"type": "int", "connect.name": "io.debezium.time.Date"}},
		{"name": "__deleted", "type": ["null", "string"]}]}`
	for _, c := range []struct {
		language       format.Type
		schema, column string
		nullable       bool
	}{
		{format.Avro, record, "date", false},
		{format.Avro, `["null", ` + record + `]`, "date", true},
		{format.Protobuf, `syntax = "proto3"; message Value { string text = 1; int32 x = 2; string __deleted = 3; }`, "int", false},
		{format.JSON, `{"oneOf": [{"type": "null"}, {"type": "object", "properties": {"text": {"type": "string"}, "x": {"type": "integer"}}}]}`, "long", true},
	} {
		value := func(text string) EncodedValue {
			return written{format.Source{Type: c.language, Text: c.schema}, text}.reading(t)
		}
		row, column := rowOfEvent(
			t,
			value(`{"text": "`+DefaultPlaceholder+`", "x": 7, "__deleted": "false"}`),
			rules.Undecided,
		)
		require.Equal(t, []any{c.column, nil}, []any{column, row["text"]})
		require.NotNil(t, row["x"])
		require.Contains(t, row["_error"], "REPLICA IDENTITY FULL")
		deletions := []string{`{"text": "", "x": 7, "__deleted": "true"}`}
		if c.nullable {
			deletions = append(deletions, "null")
		}
		for _, text := range deletions {
			event, err := new(Events).Open(value(text), rules.Flattened)
			require.NoError(t, err)
			require.Equal(t, Delete, event.Operation, "%s in %s", text, c.schema)
		}
	}
}

func TestAFieldOfAWrongTypeCostsOnlyItself(t *testing.T) {
	const event = `{"schema": {"type": "struct", "fields": [{"field": "x", "type": "int64"}, {"field": "y", "type": "string"}]},
		"payload": {"x": %s, "y": "kept"}}`
	for _, x := range []string{`"NaN"`, `{"a": [1]}`, `true`} {
		row, _ := rowOfEvent(t, EncodedValue{Payload: fmt.Appendf(nil, event, x)}, rules.Flattened)
		require.Equal(t, []any{nil, "kept"}, []any{row["x"], row["y"]})
		require.Contains(t, row["_error"], `field "x"`)
	}
}

// Tables store these texts.
func TestTheFormsOfKeys(t *testing.T) {
	for key, want := range map[string]string{
		``:                                 PlainKey,
		`7`:                                PlainKey,
		`Struct{id=7}`:                     PlainKey,
		`{"id":-7}`:                        "JSON with the fields id:number",
		`{"id":"7"}`:                       "JSON with the fields id:string",
		`{"id":7,"live":false}`:            "JSON with the fields id:number live:boolean",
		`{"id":7,"live":true}`:             "JSON with the fields id:number live:boolean",
		`{"id":7,"live":null}`:             "",
		`{"schema":"a","payload":"b"}`:     "JSON with the fields schema:string payload:string",
		`{"schema":{},"payload":{"id":7}}`: "JSON with the schema a3a6bf43",
	} {
		require.Equal(t, want, new(Events).KeyForm([]byte(key)), key)
	}
}
