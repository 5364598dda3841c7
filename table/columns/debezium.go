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

	"strandline/table/rules"
)

// Operation is what one of Debezium's events does to the row of its key.
type Operation int

const (
	Replace Operation = iota
	Delete
	Truncate // the source table has lost all rows
)

// ErrNoRowSchema says that an event is JSON with no schema of any kind.
var ErrNoRowSchema = errors.New("the event has no schema")

// These errors quote nothing of a value, because the quote could be from its field before.
var (
	errNoEvent = FixedError(
		"the value is neither an envelope of Debezium, with the fields op and after, nor a flattened row",
	)
	errNoEnvelope = FixedError(
		"the value is not an envelope of Debezium, with the fields op and after; flattened events need a new table with --debezium",
	)
	errBrokenEvent = FixedError("the event does not fit its schema")
	errNoAfter     = FixedError("the envelope's field after is null")
)

// eventSchemasMax bounds the schemas that Events remembers.
const eventSchemasMax = 1000

// Events takes the rows out of Debezium's change events, which are envelopes or flattened. Its zero value is ready.
type Events struct {
	// Set these before the first call. Placeholder is known besides the default one. For ConnectDecimals, see
	// Shape.WithConnectDecimals.
	Placeholder     *Placeholder
	ConnectDecimals bool

	registered map[*Shape]eventFormat
	// envelopes and flattened have the row's shape, by the text of a wrapper's schema.
	envelopes, flattened map[string]*Shape
	plain                map[*Shape]*Shape
	named                map[string]*Fields // by the names of a row's members
	shapes               int
	json                 jsonReader
	marks                decoding
}

// Event is one change of a source table.
type Event struct {
	Operation Operation
	Row       EncodedValue
	// Form is Undecided for a value that is null or cannot be read.
	Form rules.EventForm
	// Fields is nil unless the event has a row.
	Fields *Fields
	// Snapshot is true for a row of a snapshot. Unmarked is true for a flattened row that names no operation.
	Snapshot, Unmarked bool
	// Update is true for a row with the operation u. HasOldRow says that the envelope has the field before too.
	Update, HasOldRow bool
}

// change is an event whose row is not decoded yet.
type change struct {
	op        string
	row       []byte // the payload for shape, or nil
	shape     *Shape
	fields    *Fields
	flattened bool
	unmarked  bool
	hasOldRow bool
	null      bool
}

// nullChange is a null value that a converter has written as bytes. It deletes a row, as a tombstone does.
var nullChange = change{op: "d", null: true}

// eventFormat reads the events of one registered schema.
type eventFormat struct {
	row   *Shape // nil if the schema is not that of an event
	split func(payload []byte) (change, error)
}

// Open reads an event for a table whose events have had the form expected. If the value has no schema id, value.Shape
// describes the row, unless the value has a schema of its own. A value that cannot be read gives a bad row to Replace
// the old one (table/rules U7). The only error is ErrNoRowSchema.
func (e *Events) Open(value EncodedValue, expected rules.EventForm) (Event, error) {
	if e.registered == nil || len(e.registered)+len(e.envelopes)+len(e.flattened)+len(e.named) > eventSchemasMax {
		e.registered = map[*Shape]eventFormat{}
		e.envelopes = map[string]*Shape{}
		e.flattened = map[string]*Shape{}
		e.plain = map[*Shape]*Shape{}
		e.named = map[string]*Fields{}
	}
	event := Event{Row: EncodedValue{SchemaID: value.SchemaID, fromEvent: true}, Form: rules.Undecided}
	var c change
	switch {
	case value.Err != nil:
		event.Row.Err = value.Err
	case value.SchemaID == 0:
		c, event.Row.Err = e.openJSON(value, expected)
	default:
		c, event.Row.Err = e.openRegistered(value)
	}
	switch {
	case event.Row.Err != nil, c.null:
	case !c.flattened:
		event.Form = rules.Envelopes
	case expected == rules.AssumedEnvelopes:
		event.Row.Err = errNoEnvelope
	default:
		event.Form = rules.Flattened
	}
	switch {
	case event.Row.Err != nil:
	case c.op == "d":
		event.Operation = Delete
	case c.op == "t":
		event.Operation = Truncate
	case c.op != "c" && c.op != "r" && c.op != "u":
		event.Row.Err = fmt.Errorf("the event has the operation %.20q; want c, r, u or d", c.op)
	case c.row == nil:
		event.Row.Err = errNoAfter
	case c.shape == nil && c.flattened && expected == rules.Envelopes:
		// This is more likely a stray record than the connector's, and no --schema would suit it.
		event.Form = rules.Undecided
		event.Row.Err = errNoEnvelope
	case c.shape == nil:
		return event, ErrNoRowSchema
	default:
		event.Row.Shape, event.Row.Payload = c.shape, c.row
		event.Fields = cmp.Or(c.fields, c.shape.fields)
		event.Snapshot = c.op == "r"
		event.Unmarked = c.unmarked
		event.Update = c.op == "u"
		event.HasOldRow = c.hasOldRow
	}
	return event, nil
}

func (e *Events) openRegistered(value EncodedValue) (c change, err error) {
	format, known := e.registered[value.Shape]
	if !known {
		if format = e.formatOf(value.Shape); format.row != nil {
			format.row = e.newRowShape(format.row)
		}
		e.registered[value.Shape] = format
	}
	if format.row == nil {
		return change{}, errNoEvent
	}
	defer func() {
		if recover() != nil { // as in Rows.decode
			err = errBrokenEvent
		}
	}()
	c, err = format.split(value.Payload)
	c.shape = format.row
	return c, err
}

// openJSON reads a value of Connect's JsonConverter, with or without its wrapper of schema and payload.
func (e *Events) openJSON(value EncodedValue, expected rules.EventForm) (change, error) {
	text := value.Payload
	if isNull(text) {
		return nullChange, nil
	}
	expectsEnvelope := expected == rules.Envelopes || expected == rules.AssumedEnvelopes
	members, err := e.json.eventMembers(text)
	var schema []byte
	// Some producers leave out the wrapper's schema, or add members. A row may have a column named payload, though.
	loose := members.op == nil && isObject(members.payload) &&
		(expectsEnvelope || members.all == 1 || isObject(members.schema))
	if err == nil && (members.isWrapper() || loose) {
		if members.payload == nil {
			return nullChange, nil
		}
		schema, text = members.schema, members.payload
		members, err = e.json.eventMembers(text)
	}
	if err != nil {
		return change{}, err
	}
	c, shapes := members.flattened(text), e.flattened
	if members.isEnvelope() || (expectsEnvelope && members.op != nil) {
		if c, err = members.envelope(); err != nil {
			return change{}, err
		}
		shapes = e.envelopes
	}
	switch {
	case schema != nil:
		if shapes[string(schema)] == nil {
			shapes[string(schema)] = e.newRowShape(connectRowShape(schema, c.flattened))
		}
		c.shape = shapes[string(schema)]
	case value.Shape != nil:
		if e.plain[value.Shape] == nil {
			e.plain[value.Shape] = e.newRowShape(value.Shape)
		}
		c.shape = e.plain[value.Shape]
		c.fields = e.fieldsOfJSON(c.row)
	}
	return c, nil
}

// newRowShape returns a copy of a shape whose decoder knows Debezium's placeholders.
func (e *Events) newRowShape(of *Shape) *Shape {
	e.shapes++
	row := *of
	row.Sequence = e.shapes
	row.fields = fieldsOf(of.root.unwrapOptional())
	row.decode = func(d *decoding, payload []byte) (value, error) {
		v, err := of.decode(d, payload)
		if err == nil {
			d.removePlaceholders(of.root.unwrapOptional(), &v, e.Placeholder)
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
		return n != nil && fieldNamed(n, "op") != nil && mayBeObject(fieldNamed(n, "after"))
	}
	return isEnvelope(s.root) || isEnvelope(fieldNamed(s.root, "payload"))
}

func (e *Events) formatOf(event *Shape) eventFormat {
	if e.ConnectDecimals {
		event = event.WithConnectDecimals()
	}
	root := event.root
	after := fieldNamed(root, "after")
	switch {
	case root.kind != kindStruct, fieldNamed(root, "op") == nil, after == nil,
		!mayBeObject(after) && !mayBeObject(fieldNamed(root, "source")):
		return e.flattenedFormat(event)
	case event.avro != nil:
		return avroEnvelope(event.avro)
	case event.message != nil:
		return protobufEnvelope(event)
	}
	return eventFormat{
		row: jsonRowShape(after),
		split: func(payload []byte) (change, error) {
			members, err := e.json.eventMembers(payload)
			if err != nil {
				return change{}, err
			}
			return members.envelope()
		},
	}
}

func mayBeObject(t *node) bool {
	return t != nil && slices.Contains([]kind{kindStruct, kindMap, kindUnion, kindJSON}, t.unwrapOptional().kind)
}

// avroEnvelope gives the whole envelope to the row's decoder, because Avro does not say where a field begins.
func avroEnvelope(schema *avro.Schema) eventFormat {
	types := &avroTypeBuilder{nodes: map[string]*node{}, budget: shapeBudget(), connectTypes: true}
	root := fieldNamed(types.node(schema.Root(), ""), "after")
	decode := func(payload []byte, options ...avro.Opt) (envelope map[string]any, _ error) {
		if _, err := schema.Decode(payload, &envelope, options...); err != nil {
			return nil, errBrokenEvent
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
	return eventFormat{
		row: row.rejectIfOverBudget(&types.budget),
		split: func(payload []byte) (change, error) {
			envelope, err := decode(payload)
			op, _ := envelope["op"].(string)
			if envelope["after"] == nil {
				return change{op: op}, err
			}
			return change{op: op, row: payload, hasOldRow: envelope["before"] != nil}, nil
		},
	}
}

func protobufEnvelope(envelope *Shape) eventFormat {
	fields := envelope.message.Fields()
	opField, afterField := fields.ByName("op"), fields.ByName("after")
	beforeField := fields.ByName("before")
	if opField.Kind() != protoreflect.StringKind || afterField.Kind() != protoreflect.MessageKind ||
		afterField.Cardinality() == protoreflect.Repeated {
		return eventFormat{}
	}
	return eventFormat{
		row: envelope.messages.shape(afterField.Message()),
		split: func(payload []byte) (change, error) {
			var op string
			var after []byte
			hasOldRow := false
			for len(payload) > 0 {
				number, wireType, length := protowire.ConsumeField(payload)
				if length < 0 {
					return change{}, errBrokenEvent
				}
				if wireType == protowire.BytesType {
					_, _, tagLength := protowire.ConsumeTag(payload)
					content, _ := protowire.ConsumeBytes(payload[tagLength:])
					switch {
					case number == opField.Number():
						op = string(content)
					case beforeField != nil && number == beforeField.Number():
						hasOldRow = true
					case number == afterField.Number() && after == nil:
						after = slices.Clip(content)
					case number == afterField.Number(): // Protobuf merges the repeats of a message
						after = append(after, content...)
					}
				}
				payload = payload[length:]
			}
			return change{op: op, row: after, hasOldRow: hasOldRow}, nil
		},
	}
}

// jsonRowShape returns the shape of a row whose payload is one valid JSON value.
func jsonRowShape(root *node) *Shape {
	return &Shape{root: root, decode: func(d *decoding, payload []byte) (value, error) {
		return d.jsonDocument(root, payload)
	}}
}
