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

// choosePlainSchema takes the JSON Schema of --schema. Without that flag, it takes the one that the table has stored.
func (s *session) choosePlainSchema(stored string) (err error) {
	s.plain = s.Plain
	switch {
	case s.mode == rules.Debezium && s.plain.shape != nil && s.plain.shape.DescribesEnvelope():
		return rules.Stopf("--schema describes Debezium's whole envelope; give the schema of its field after")
	case s.plain.shape != nil, stored == "":
		return nil
	case stored == schemaTooLargeMarker:
		return rules.Stopf(
			"the table was written with a --schema of more than %d KiB, which is too large to remember; give --schema again",
			storedSchemaBytesMax>>10)
	}
	if s.plain, err = ParsePlainSchema(stored); err != nil {
		return rules.Stopf("the schema that the table remembers cannot be used: %w; give --schema", err)
	}
	return nil
}

// storePlainSchema chooses the JSON Schema, and gives the table its text and its columns.
func (s *session) storePlainSchema(ctx context.Context) error {
	stored := s.table.PlainSchema()
	if err := s.choosePlainSchema(stored); err != nil || s.plain.shape == nil {
		return err
	}
	if s.events.ConnectDecimals {
		s.plain.shape = s.plain.shape.WithConnectDecimals()
	}
	if s.Plain.shape != nil && s.plain.stored != stored {
		if err := s.retryStep(stepWrite, func() error { return s.table.SetPlainSchema(ctx, s.plain.stored) }); err != nil {
			return err
		}
	}
	return s.extendColumns(ctx, []*columns.Shape{s.plain.shape}, false)
}
