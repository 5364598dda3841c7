package copier

import (
	"context"
	"errors"
	"slices"

	"strandline/schema/format"
	"strandline/schema/serde"
	"strandline/table/columns"
)

// backfillColumnLabels derives missing column labels from the schemas of a table's existing rows. The columns
// alone do not say which Avro record they hold, or whether their text is JSON.
func (s *session) backfillColumnLabels(ctx context.Context) error {
	if s.table.HasColumnLabels() {
		return nil
	}
	var shapes []*columns.Shape
	if plain, err := ParsePlainSchema(s.table.PlainSchema()); err == nil {
		shapes = append(shapes, plain.shape)
	}
	var ids []int
	if err := s.retryStep(stepWrite, func() (err error) { ids, err = s.table.SchemaIDs(ctx); return err }); err != nil {
		return err
	}
	for _, id := range ids[:min(len(ids), shapesMax)] {
		err := s.retryStep(stepResolveSchema, func() error {
			schema, err := s.Codec.Schema(s.signal, id)
			if errors.As(err, new(*serde.UnavailableError)) {
				return err
			}
			if err == nil {
				shapes = append(shapes, s.shapesOf(schema)...)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	if shapes == nil {
		return nil
	}
	return s.extendColumns(ctx, shapes, false)
}

// shapesOf returns the record types that existing rows with this schema may have. A schema id does not identify a
// Protobuf message, so it returns each message whose columns all exist in the table.
func (s *session) shapesOf(schema *format.Schema) []*columns.Shape {
	if schema.Type() != format.Protobuf {
		return []*columns.Shape{columns.ShapeOf(schema, nil)}
	}
	return slices.DeleteFunc(columns.MessageShapes(schema, shapesMax), func(shape *columns.Shape) bool {
		return !s.table.HasColumnsFor(shape)
	})
}
