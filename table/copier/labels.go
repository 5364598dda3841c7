package copier

import (
	"context"
	"errors"

	"google.golang.org/protobuf/reflect/protoreflect"

	"strandline/schema/format"
	"strandline/schema/serde"
	"strandline/table/columns"
)

// label shows a table without labels the schemas of its rows, before any new one. Its columns
// alone do not say which Avro record they hold, or whether their text is JSON.
func (s *session) label(ctx context.Context) error {
	if s.table.Labelled() {
		return nil
	}
	var shapes []*columns.Shape
	if plain, err := ParsePlain(s.table.PlainSchema()); err == nil {
		shapes = append(shapes, plain.shape)
	}
	var ids []int
	if err := s.patiently(writing, func() (err error) { ids, err = s.table.SchemaIDs(ctx); return err }); err != nil {
		return err
	}
	for _, id := range ids[:min(len(ids), shapesMax)] {
		err := s.patiently(resolving, func() error {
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
	return s.extend(ctx, shapes, false)
}

// shapesOf returns the shapes that rows of a schema may have. An id does not name a Protobuf
// message, so it takes those for which the table has every column.
func (s *session) shapesOf(schema *format.Schema) (shapes []*columns.Shape) {
	if schema.Type() != format.Protobuf {
		return []*columns.Shape{columns.Of(schema, nil)}
	}
	first, _, err := schema.Body([]byte{0}) // an empty value of the first message
	if err != nil {
		return nil
	}
	left := shapesMax
	for lists := []protoreflect.MessageDescriptors{first.ParentFile().Messages()}; len(lists) > 0; lists = lists[1:] {
		for i := range min(lists[0].Len(), left) {
			message := lists[0].Get(i)
			lists, left = append(lists, message.Messages()), left-1
			if shape := columns.Of(schema, message); !message.IsMapEntry() && s.table.Holds(shape) {
				shapes = append(shapes, shape)
			}
		}
	}
	return shapes
}
