package columns

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/schema/format"
	"strandline/table/rules"
)

func connectArray(items string) string { return `"type": "array", "items": {` + items + `}` }

func TestEachFormOfAChangedPlaceholder(t *testing.T) {
	const text, hstore = `"type": "string"`, `"type": "map", "keys": {"type": "string"}, "values": {"type": "string"}`
	variable := named("struct", variableDecimalName) +
		`, "fields": [{"field": "scale", "type": "int32"}, {"field": "value", "type": "bytes"}]`
	entries := protobuf(`message Envelope { Value after = 2; string op = 4;
		message Value { repeated Entry x = 1; } message Entry { string key = 1; string value = 2; } }`,
		`{"op": "u", "after": {"x": [{"key": "n/a", "value": "n/a"}]}}`).reading(t)
	for setting, events := range map[string][]EncodedValue{
		"n/a": {
			wrapped(text, `"n/a"`),
			wrapped(`"type": "bytes"`, `"bi9h"`),
			wrapped(text, `"{\"n/a\":\"n/a\"}"`),
			wrapped(hstore, `{"n/a": "n/a"}`),
			entries,
			wrapped(connectArray(text), `["n/a"]`),
			wrapped(connectArray(`"type": "bytes"`), `["bi9h"]`),
			wrapped(connectArray(text), `["274b6819-2b05-3e26-8f12-8ff63bfcd4a4"]`),
			wrapped(connectArray(`"type": "int64"`), `[110, 47, 97]`),
			wrapped(connectArray(`"type": "double"`), `[110.0, 47.0, 97.0]`),
			wrapped(connectArray(decimalSchema(`"scale": "1"`)), `["BEw=", "AdY=", "A8o="]`),
			wrapped(connectArray(variable), `[{"scale": 0, "value": "bg=="}, {"scale": 0, "value": "Lw=="}, {"scale": 0, "value": "YQ=="}]`),
			wrapped(connectArray(named("int32", "io.debezium.time.Date")), `[110, 47, 97]`),
			wrapped(connectArray(named("int64", "io.debezium.time.Timestamp")), `[110, 47, 97]`),
			wrapped(`"type": "unknown"`, `[110, 47, 97]`),
			wrapped(`"type": "unknown"`, `["n/a"]`),
		},
		`a"b`: {wrapped(text, `"{\"a\\\"b\":\"a\\\"b\"}"`)},
		"x":   {wrapped(connectArray(`"type": "int32"`), `[120]`)},
		"hex:5f00ff": {
			wrapped(text, `"_\u0000\ufffd"`),
			wrapped(`"type": "bytes"`, `"XwD/"`),
			wrapped(connectArray(`"type": "int16"`), `[95, 0, -1]`),
		},
	} {
		placeholder, err := ParsePlaceholder(setting)
		require.NoError(t, err)
		for _, event := range events {
			row, _ := rowOfEventBy(t, &Events{Placeholder: placeholder}, event, rules.Envelopes)
			require.Nil(t, row["x"], "%s", event.Payload)
			require.Contains(t, row["_error"], "REPLICA IDENTITY FULL")
			row, _ = rowOfEnvelope(t, event)
			require.NotNil(t, row["x"], "it is a value unless the table was told: %s", event.Payload)
		}
	}
}

func TestValuesThatResembleAPlaceholderStay(t *testing.T) {
	placeholder, err := ParsePlaceholder("n/a")
	require.NoError(t, err)
	for _, event := range []EncodedValue{
		wrapped(`"type": "string"`, `"n/a "`),
		wrapped(`"type": "string"`, `"{\"n/a\":\"1\"}"`),
		wrapped(`"type": "map", "keys": {"type": "string"}, "values": {"type": "string"}`, `{"n/a": "1"}`),
		wrapped(connectArray(`"type": "string"`), `["n/a", "n/a"]`),
		wrapped(connectArray(`"type": "string"`), `["110", "47", "97"]`),
		wrapped(connectArray(`"type": "int32"`), `[110, 47, 98]`),
		wrapped(connectArray(`"type": "int32"`), `[]`),
	} {
		row, _ := rowOfEventBy(t, &Events{Placeholder: placeholder}, event, rules.Envelopes)
		require.Nil(t, row["_error"], "%s", event.Payload)
	}
	require.Contains(t, defaultPlaceholder.texts, "b68a35a7-17ad-35b3-af2a-ae46edb4545a")
	for _, bad := range []string{"", "hex:", "hex:5", "hex:zz"} {
		_, err := ParsePlaceholder(bad)
		require.Error(t, err, bad)
	}
}

func TestAnEnvelopeShowsItsOldRowAndTheSizesOfItsValues(t *testing.T) {
	for _, source := range []format.Source{avroEnvelopeSchema, protobufEnvelopeSchema, jsonEnvelopeSchema} {
		for before, hasOldRow := range map[string]bool{"null": false, `{"text": "old", "x": 1}`: true} {
			text := fmt.Sprintf(`{"before": %s, "after": {"text": %q, "x": 7}, "op": "u"}`, before, strings.Repeat("x", 300))
			events := new(Events)
			event, err := events.Open(written{source, text}.reading(t), rules.Envelopes)
			require.NoError(t, err)
			require.Equal(t, []bool{true, hasOldRow}, []bool{event.Update, event.HasOldRow})
			require.Contains(t, events.ValueSizes(event.Row), rules.ValueSize{Column: "text", Bytes: 300})
		}
	}
	events := new(Events)
	event, err := events.Open(wrapped(`"type": "string"`, `"`+DefaultPlaceholder+`"`), rules.Envelopes)
	require.NoError(t, err)
	require.Empty(t, events.ValueSizes(event.Row))
}
