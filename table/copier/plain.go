package copier

import (
	"context"
	"errors"
	"fmt"

	"strandline/schema/format"
	"strandline/table/columns"
	"strandline/table/rules"
)

// A JSON Schema longer than storedSchemaBytesMax is stored as the marker schemaTooLargeMarker, because every metadata
// file repeats it.
const storedSchemaBytesMax, schemaTooLargeMarker = 64 << 10, "too large"

// PlainSchema is a JSON Schema for values without a schema id. The zero value means no schema.
type PlainSchema struct {
	shape *columns.Shape
	// stored is the schema text that is kept in the table's properties.
	stored string
}

// ParsePlainSchema refuses a schema that gives no columns.
func ParsePlainSchema(text string) (PlainSchema, error) {
	schema, err := format.Parse(format.Source{Type: format.JSON, Text: text})
	if err != nil {
		return PlainSchema{}, fmt.Errorf("want a JSON Schema: %w", err)
	}
	p := PlainSchema{columns.ShapeOf(schema, nil), schema.Text()}
	if !p.shape.HasColumns() {
		return PlainSchema{}, errors.New(
			`the file describes no columns; want a JSON Schema, such as {"type": "object", "properties": {"id": {"type": "integer"}}}`,
		)
	}
	if len(p.stored) > storedSchemaBytesMax {
		p.stored = schemaTooLargeMarker
	}
	return p, nil
}

// choosePlainSchema saves the --schema JSON Schema in the table. Without that flag, it uses the one saved earlier.
func (s *session) choosePlainSchema(ctx context.Context) (err error) {
	s.plain = s.Plain
	if s.mode == rules.Debezium && s.plain.shape != nil && s.plain.shape.DescribesEnvelope() {
		return rules.Stopf("--schema describes Debezium's whole envelope; give the schema of its field after")
	}
	switch stored := s.table.PlainSchema(); {
	case stored == schemaTooLargeMarker && s.plain.shape == nil:
		return rules.Stopf(
			"the table was written with a --schema of more than %d KiB, which is too large to remember; give --schema again",
			storedSchemaBytesMax>>10)
	case stored == s.plain.stored:
	case s.plain.shape != nil:
		err = s.retryStep(stepWrite, func() error { return s.table.SetPlainSchema(ctx, s.plain.stored) })
	default:
		if s.plain, err = ParsePlainSchema(stored); err != nil {
			return rules.Stopf("the schema that the table remembers cannot be used: %w; give --schema", err)
		}
	}
	if err != nil || s.plain.shape == nil {
		return err
	}
	return s.extendColumns(ctx, []*columns.Shape{s.plain.shape}, false)
}
