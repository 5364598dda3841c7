package columns

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/avro"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Operation is what one of Debezium's envelopes does to the row of its key.
type Operation int

const (
	Replace Operation = iota
	Delete
	Truncate // the source table has lost all rows
)

// ErrNoRowSchema says that an envelope is JSON with no schema of any kind.
var ErrNoRowSchema = errors.New("the envelope has no schema")

// These errors quote nothing of a value, because the quote could be from its field before.
var (
	errNoEnvelope = FixedError(
		"the value is not an envelope of Debezium, with the fields op and after; values that are rows need a new table with --latest",
	)
	errBrokenEnvelope = FixedError("the envelope does not fit its schema")
	errNoAfter        = FixedError("the envelope's field after is null")
)

// envelopeSchemasMax bounds the schemas that Envelopes remembers.
const envelopeSchemasMax = 1000

// Envelopes takes the rows out of Debezium's envelopes. Its zero value is ready.
type Envelopes struct {
	registered map[*Shape]envelopeFormat
	wrapped    map[string]*Shape // the row's shape, by the text of a wrapper's schema
	plain      map[*Shape]*Shape
	shapes     int
	json       jsonReader
}

// envelopeFormat reads the envelopes of one registered schema.
type envelopeFormat struct {
	row *Shape // nil if the schema is not that of an envelope
	// split returns the field op, and the payload for row. That is nil if the field after is null.
	split func(payload []byte) (op string, after []byte, _ error)
}

// Open returns the row in an envelope, which is its field after. If the envelope has no schema id, envelope.Shape
// describes the row, unless the value has a schema of its own. A value that cannot be read gives a bad row to Replace
// the old one (table/rules U7). The only error is ErrNoRowSchema.
func (e *Envelopes) Open(envelope EncodedValue) (row EncodedValue, _ Operation, _ error) {
	if e.registered == nil || len(e.registered)+len(e.wrapped) > envelopeSchemasMax {
		e.registered, e.wrapped, e.plain = map[*Shape]envelopeFormat{}, map[string]*Shape{}, map[*Shape]*Shape{}
	}
	open := e.openRegistered
	if envelope.SchemaID == 0 {
		open = e.openJSON
	}
	row = EncodedValue{SchemaID: envelope.SchemaID, Err: envelope.Err, fromEnvelope: true}
	if row.Err != nil {
		return row, Replace, nil
	}
	op, shape, after, err := open(envelope)
	switch {
	case err != nil:
		row.Err = err
	case op == "d":
		return row, Delete, nil
	case op == "t":
		return row, Truncate, nil
	case op != "c" && op != "r" && op != "u":
		row.Err = fmt.Errorf("the envelope has the operation %.20q; want c, r, u or d", op)
	case after == nil:
		row.Err = errNoAfter
	case shape == nil:
		return row, Replace, ErrNoRowSchema
	default:
		row.Shape, row.Payload = shape, after
	}
	return row, Replace, nil
}

func (e *Envelopes) openRegistered(envelope EncodedValue) (op string, _ *Shape, after []byte, err error) {
	format, known := e.registered[envelope.Shape]
	if !known {
		if format = e.formatOf(envelope.Shape); format.row != nil {
			format.row = e.newRowShape(format.row)
		}
		e.registered[envelope.Shape] = format
	}
	if format.row == nil {
		return "", nil, nil, errNoEnvelope
	}
	defer func() {
		if recover() != nil { // as in Rows.decode
			err = errBrokenEnvelope
		}
	}()
	op, after, err = format.split(envelope.Payload)
	return op, format.row, after, err
}

// openJSON reads a value of Connect's JsonConverter, with or without its wrapper of schema and payload.
func (e *Envelopes) openJSON(envelope EncodedValue) (op string, row *Shape, after []byte, _ error) {
	members, err := e.json.envelopeMembers(envelope.Payload)
	schema := members.schema
	if err == nil && members.op == nil && members.payload != nil {
		members, err = e.json.envelopeMembers(members.payload)
	}
	if op, err = members.operation(err); err != nil {
		return "", nil, nil, err
	}
	switch {
	case schema != nil:
		if e.wrapped[string(schema)] == nil {
			e.wrapped[string(schema)] = e.newRowShape(connectRowShape(schema))
		}
		row = e.wrapped[string(schema)]
	case envelope.Shape != nil:
		if e.plain[envelope.Shape] == nil {
			e.plain[envelope.Shape] = e.newRowShape(envelope.Shape)
		}
		row = e.plain[envelope.Shape]
	}
	return op, row, members.after, nil
}

// newRowShape returns a copy of a shape whose decoder knows Debezium's placeholders.
func (e *Envelopes) newRowShape(of *Shape) *Shape {
	e.shapes++
	row := *of
	row.Sequence = e.shapes
	row.decode = func(d *decoding, payload []byte) (value, error) {
		v, err := of.decode(d, payload)
		if err == nil {
			d.removePlaceholders(of.root.unwrapOptional(), &v)
		}
		return v, err
	}
	return &row
}

func fieldNamed(record *node, name string) *node {
	if i := slices.IndexFunc(record.fields, func(f field) bool { return f.name == name }); i >= 0 {
		return record.fields[i].node
	}
	return nil
}

// DescribesEnvelope reports whether a JSON Schema is that of an envelope, with or without Connect's wrapper. A source
// table may have columns named op and after too, but Debezium sends a JSON column as a string.
func (s *Shape) DescribesEnvelope() bool {
	isEnvelope := func(n *node) bool {
		if n == nil || fieldNamed(n, "op") == nil {
			return false
		}
		after := fieldNamed(n, "after")
		return after != nil && slices.Contains([]kind{kindStruct, kindMap, kindUnion, kindJSON}, after.kind)
	}
	return isEnvelope(s.root) || isEnvelope(fieldNamed(s.root, "payload"))
}

func (e *Envelopes) formatOf(envelope *Shape) envelopeFormat {
	root := envelope.root
	if root.kind != kindStruct || fieldNamed(root, "op") == nil || fieldNamed(root, "after") == nil {
		return envelopeFormat{}
	}
	switch {
	case envelope.avro != nil:
		return avroEnvelope(envelope.avro)
	case envelope.message != nil:
		return protobufEnvelope(envelope)
	}
	return envelopeFormat{
		row: jsonRowShape(fieldNamed(root, "after")),
		split: func(payload []byte) (string, []byte, error) {
			members, err := e.json.envelopeMembers(payload)
			op, err := members.operation(err)
			return op, members.after, err
		},
	}
}

// avroEnvelope gives the whole envelope to the row's decoder, because Avro does not say where a field begins.
func avroEnvelope(schema *avro.Schema) envelopeFormat {
	types := &avroTypeBuilder{nodes: map[string]*node{}, budget: shapeBudget(), connectTypes: true}
	root := fieldNamed(types.node(schema.Root(), ""), "after")
	decode := func(payload []byte, options ...avro.Opt) (envelope map[string]any, _ error) {
		if _, err := schema.Decode(payload, &envelope, options...); err != nil {
			return nil, errBrokenEnvelope
		}
		return envelope, nil
	}
	row := &Shape{
		root: root,
		decode: func(d *decoding, payload []byte) (value, error) {
			envelope, err := decode(payload, avro.TaggedUnions())
			if err != nil {
				return value{}, err
			}
			return d.avroValue(root, envelope["after"])
		},
		raw: func(payload []byte) []byte {
			envelope, _ := decode(payload)             // split has decoded the same payload
			text, _ := json.Marshal(envelope["after"]) // JSON has no NaN, and _raw is then null
			return text
		},
	}
	return envelopeFormat{
		row: row.rejectIfOverBudget(&types.budget),
		split: func(payload []byte) (string, []byte, error) {
			envelope, err := decode(payload)
			op, _ := envelope["op"].(string)
			if envelope["after"] == nil {
				return op, nil, err
			}
			return op, payload, nil
		},
	}
}

func protobufEnvelope(envelope *Shape) envelopeFormat {
	fields := envelope.message.Fields()
	opField, afterField := fields.ByName("op"), fields.ByName("after")
	if opField.Kind() != protoreflect.StringKind || afterField.Kind() != protoreflect.MessageKind ||
		afterField.Cardinality() == protoreflect.Repeated {
		return envelopeFormat{}
	}
	return envelopeFormat{
		row: envelope.messages.shape(afterField.Message()),
		split: func(payload []byte) (op string, after []byte, _ error) {
			for len(payload) > 0 {
				number, wireType, length := protowire.ConsumeField(payload)
				if length < 0 {
					return "", nil, errBrokenEnvelope
				}
				if wireType == protowire.BytesType {
					_, _, tagLength := protowire.ConsumeTag(payload)
					content, _ := protowire.ConsumeBytes(payload[tagLength:])
					switch {
					case number == opField.Number():
						op = string(content)
					case number == afterField.Number() && after == nil:
						after = slices.Clip(content)
					case number == afterField.Number(): // Protobuf merges the repeats of a message
						after = append(after, content...)
					}
				}
				payload = payload[length:]
			}
			return op, after, nil
		},
	}
}

// jsonRowShape returns the shape of a row whose payload is one valid JSON value.
func jsonRowShape(root *node) *Shape {
	return &Shape{root: root, decode: func(d *decoding, payload []byte) (value, error) {
		return d.jsonDocument(root, payload)
	}}
}

// envelopeMembers holds the JSON text of the members of an envelope or a wrapper. One that is null or absent is nil.
type envelopeMembers struct{ schema, payload, op, after []byte }

// operation returns the member op. readErr is the error from reading the members.
func (m envelopeMembers) operation(readErr error) (op string, _ error) {
	if cmp.Or(readErr, json.Unmarshal(m.op, &op)) != nil {
		return "", errNoEnvelope
	}
	return op, nil
}

func (r *jsonReader) envelopeMembers(object []byte) (members envelopeMembers, _ error) {
	r.begin(object)
	if token, err := r.ReadToken(); err != nil || token.Kind() != '{' {
		return members, errNoEnvelope
	}
	for r.PeekKind() == '"' {
		name, err := r.text()
		if err != nil {
			return members, err
		}
		text, err := r.raw()
		if err != nil {
			return members, err
		}
		if string(text) == "null" {
			text = nil
		}
		switch string(name) {
		case "schema":
			members.schema = text
		case "payload":
			members.payload = text
		case "op":
			members.op = text
		case "after":
			members.after = text
		}
	}
	_, err := r.ReadToken()
	return members, err
}
