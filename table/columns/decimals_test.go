package columns

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/schema/format"
	"strandline/table/rules"
)

// The schemas have the forms that Confluent's converters give them.
func TestDecimalsOfProtobufAndJSONSchema(t *testing.T) {
	inProtobuf := func(field string) func(value string, flattened bool) written {
		return func(value string, flattened bool) written {
			const imports = `import "confluent/meta.proto"; import "confluent/type/decimal.proto";`
			row := `message Value { ` + field + `; message VariableScaleDecimal { int32 scale = 1; bytes value = 2; } }`
			if flattened {
				return protobuf(imports+row, field1(value))
			}
			return protobuf(imports+`message Envelope { Value after = 2; string op = 4; `+row+` }`,
				`{"op": "c", "after": `+field1(value)+`}`)
		}
	}
	inJSON := func(typ string) func(value string, flattened bool) written {
		return func(value string, flattened bool) written {
			row := jsonField(`{"oneOf": [{"type": "null"}, `+typ+`]}`, value)
			if flattened {
				return row
			}
			text := `{"$id": "urn:shop", "type": "object", "properties": {"op": {"type": "string"},
				"after": {"$ref": "#/definitions/a%20~1b"}}, "definitions": {"a /b": ` + row.source.Text + `}}`
			return written{format.Source{Type: format.JSON, Text: text}, `!{"op": "c", "after": ` + field1(value) + `}`}
		}
	}
	const meta = ` [(confluent.field_meta) = { params: [{key: "precision", value: "5"}, {key: "scale", value: "2"}] }]`
	cents := inProtobuf("confluent.type.Decimal x = 1" + meta)
	number := func(parameters string) string {
		return `{"type": "number", "title": "org.apache.kafka.connect.data.Decimal", "connect.type": "bytes",
			"connect.parameters": {` + parameters + `}}`
	}
	jsonCents := inJSON(number(`"scale": "2", "connect.decimal.precision": "5"`))
	for _, c := range []struct {
		schema              func(string, bool) written
		value, column, want string
	}{
		{cents, `{"value": "z8c=", "precision": 5, "scale": 2}`, "decimal(5, 2)", "-123.45"},
		{cents, `{"value": "Bw=="}`, "decimal(5, 2)", "7"},
		{cents, `{"value": "Bw==", "scale": 3}`, "decimal(5, 2)", "does not fit"},
		{cents, `{"value": "Bw==", "scale": 999999999}`, "decimal(5, 2)", "more than"},
		{cents, "null", "decimal(5, 2)", "<nil>"},
		{inProtobuf("repeated confluent.type.Decimal x = 1" + meta), `[{"value": "Bw==", "scale": 2}]`, "list<decimal(5, 2)>", "[0.07]"},
		{inProtobuf("confluent.type.Decimal x = 1"), `{"value": "Bw==", "scale": 3}`, "string", "0.007"},
		{inProtobuf("VariableScaleDecimal x = 1"), `{"value": "/w==", "scale": 3}`, "string", "-0.001"},
		{jsonCents, `"z8c="`, "decimal(5, 2)", "-123.45"},
		{jsonCents, "123.45", "decimal(5, 2)", "123.45"},
		{jsonCents, "1234.5", "decimal(5, 2)", "does not fit"},
		{jsonCents, "null", "decimal(5, 2)", "<nil>"},
		{inJSON(number(`"scale": "1"`)), "0.1", "decimal(38, 1)", "0.1"},
		{inJSON(number(`"scale": "2", "connect.decimal.precision": "50"`)), `"ZA=="`, "string", "1.00"},
		{inJSON(`{"type": "object", "title": "io.debezium.data.VariableScaleDecimal"}`), `{"scale": 3, "value": "/w=="}`, "string", "-0.001"},
	} {
		for _, flattened := range []bool{false, true} {
			event := c.schema(c.value, flattened).reading(t)
			row, column := rowOfEventBy(t, &Events{ConnectDecimals: true}, event, rules.Undecided)
			require.Equal(t, c.column, column, c.value)
			if row["_error"] != nil {
				require.Nil(t, row["x"])
				require.Contains(t, row["_error"], c.want)
			} else {
				require.Equal(t, c.want, fmt.Sprint(row["x"]))
			}
			_, column = rowOfEvent(t, event, rules.Undecided)
			require.NotContains(t, column, "decimal", "an older table keeps its types")
		}
	}
}
