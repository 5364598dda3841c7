package columns

import (
	"cmp"
	"encoding/base64"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/twmb/avro"
	"google.golang.org/protobuf/reflect/protoreflect"

	"strandline/schema/format"
)

type kind uint8

const (
	kindJSON kind = iota // any JSON value, as text
	kindBool
	kindInt
	kindLong
	kindFloat
	kindDouble
	kindDecimal
	kindDate
	kindTime
	kindTimestamp
	kindTimestampTz
	kindString
	kindBinary
	kindForeign // a column type that this package never creates, but another engine may
	kindStruct
	kindUnion
	kindList
	kindMap
)

var kindNames = [...]string{
	"JSON", "boolean", "int", "long", "float", "double", "decimal", "date", "time", "timestamp", "timestamptz",
	"string", "binary", "foreign", "struct", "union", "list", "map",
}

func (k kind) String() string { return kindNames[k] }

func (k kind) numeric() bool { return k >= kindInt && k <= kindDecimal }

// node describes one type in a record's Avro, Protobuf or JSON schema. A recursive schema forms a cycle of nodes.
type node struct {
	kind             kind
	name             string // the type's name when it is a branch of a union
	precision, scale int
	// fields are those of a struct, the branches of a union, the element of a list, or the key
	// and value of a map.
	fields []field

	avro    string         // the name of an Avro record, enum or fixed; the constant unnamed for other Avro types
	aliases []string       // aliases of the Avro name, without namespaces
	json    bool           // the type is from a JSON Schema
	index   map[string]int // positions in fields by name, for JSON objects and Avro unions
	closed  bool           // a JSON object that allows no other properties
	// optional is the non-null branch of an Avro union of null and one other type. Only the decoder treats it as a union.
	optional *node
	// encoded, if set, is the type that the decoder reads. fromEncoded converts its values to this type.
	encoded     *node
	fromEncoded func(value) (value, error)
}

// unwrapOptional returns the non-null branch of an optional type, or else n.
func (n *node) unwrapOptional() *node { return cmp.Or(n.optional, n) }

func (n *node) named() bool { return n.avro != "" && n.avro != unnamedAvroType }

// retainsJSONText reports whether decoded values of this type keep their original JSON text in value.bytes.
func (n *node) retainsJSONText() bool { return n.kind == kindJSON || (n.json && n.kind != kindString) }

// branches returns the branches of a union, or else the type itself.
func (n *node) branches() []field {
	if n.kind == kindUnion {
		return n.fields
	}
	return []field{{n.name, n}}
}

type field struct {
	name string
	*node
}

func scalarTypeNode(k kind) *node { return &node{kind: k, name: k.String()} }

// value is a decoded value. The kind of its type decides which fields are used.
type value struct {
	set  bool
	more bool  // a JSON object has properties that its schema lacks
	at   int32 // after conversion, the index of the value's column within its struct
	// n holds a boolean, an integer, days, microseconds, the low half of a decimal, or the index
	// of a union's branch.
	n, high  int64
	f        float64
	bytes    []byte
	children []value // for a map, keys and values alternate
}

func intValue(n int64) value   { return value{set: true, n: n} }
func textValue(s string) value { return value{set: true, bytes: []byte(s)} }

// bytesValue wraps b as a value, which is null if b is nil.
func bytesValue(b []byte) value { return value{set: b != nil, bytes: b} }

func boolValue(b bool) value {
	if b {
		return intValue(1)
	}
	return intValue(0)
}

func validUTF8Value(s string) (value, error) {
	if !utf8.ValidString(s) {
		return value{}, errors.New("the string is not UTF-8")
	}
	return textValue(s), nil
}

func timestampValue(t time.Time) (value, error) {
	if s := t.Unix(); s >= math.MaxInt64/1_000_000 || s <= math.MinInt64/1_000_000 {
		return value{}, errors.New("the time is outside the range of a timestamp")
	}
	return intValue(t.UnixMicro()), nil
}

func (v *value) decimal() decimal128.Num { return decimal128.New(v.high, uint64(v.n)) }

// Shape is a record schema (Avro, Protobuf or JSON Schema) in a common form, with a decoder for its values.
type Shape struct {
	// Name is that of a Protobuf message, or the title of a JSON Schema. An Avro type has its name in its node.
	Name string
	// Sequence orders the shapes that Events returns by their first use.
	Sequence   int
	fields     *Fields // set by Events
	root       *node
	avro       *avro.Schema
	message    protoreflect.MessageDescriptor
	messages   protoTypes // shared by the shapes of one Protobuf schema
	jsonSchema *format.Schema
	decode     func(d *decoding, payload []byte) (value, error)
	// raw, if set, returns the row's part of a payload that is a whole envelope.
	raw func(payload []byte) []byte
}

// ShapeOf returns the shape of a schema. message, and the payloads to decode, come from Schema.Body.
func ShapeOf(schema *format.Schema, message protoreflect.MessageDescriptor) *Shape {
	switch schema.Type() {
	case format.Avro:
		return avroShape(schema.Avro(), false)
	case format.Protobuf:
		return newProtoTypes(false).shape(message)
	default:
		return jsonShape(schema, false)
	}
}

// MessageShapes returns the shapes of up to maxShapes messages of a Protobuf schema, top-level messages first.
func MessageShapes(schema *format.Schema, maxShapes int) (shapes []*Shape) {
	first, _, err := schema.Body([]byte{0}) // an empty value of the first message
	if err != nil {
		return nil
	}
	names := newProtoTypes(false)
	for lists := []protoreflect.MessageDescriptors{first.ParentFile().Messages()}; len(lists) > 0; lists = lists[1:] {
		for i := range min(lists[0].Len(), maxShapes-len(shapes)) {
			if message := lists[0].Get(i); !message.IsMapEntry() {
				lists, shapes = append(lists, message.Messages()), append(shapes, names.shape(message))
			}
		}
	}
	return shapes
}

// shapeBudget returns the limits on converting one schema to nodes.
func shapeBudget() format.Budget {
	return format.NewBudget(format.MaxValueItems, format.MaxValueBytes, errTooManyColumns)
}

// rejectIfOverBudget returns s, or a shape that refuses every value if reading the schema exceeded its budget.
func (s *Shape) rejectIfOverBudget(budget *format.Budget) *Shape {
	if err := budget.Spend(0, 0); err != nil {
		refusing := refusingShape(err)
		refusing.raw = s.raw
		return refusing
	}
	return s
}

// refusingShape returns a shape without columns, for which every value is bad.
func refusingShape(err error) *Shape {
	return &Shape{
		root:   scalarTypeNode(kindUnion),
		decode: func(*decoding, []byte) (value, error) { return value{}, err },
	}
}

// ShapeCache remembers the shapes of a registry's schemas.
type ShapeCache map[shapeKey]*Shape

type shapeKey struct {
	schema  *format.Schema
	message protoreflect.MessageDescriptor
}

// Read returns an EncodedValue for payload, the bytes after the schema id. It builds the schema's Shape on first use.
func (s ShapeCache) Read(id int32, schema *format.Schema, payload []byte) EncodedValue {
	message, body, err := schema.Body(payload)
	if err != nil {
		return EncodedValue{SchemaID: id, Err: fmt.Errorf("the value does not fit schema %d: %w", id, err)}
	}
	key := shapeKey{schema, message}
	if first := (shapeKey{schema: schema}); s[first] == nil {
		s[first] = ShapeOf(schema, message)
	}
	if s[key] == nil {
		s[key] = s[shapeKey{schema: schema}].messages.shape(message)
	}
	return EncodedValue{SchemaID: id, Shape: s[key], Payload: body}
}

// HasColumns reports whether the schema describes its values well enough to derive columns.
func (s *Shape) HasColumns() bool { return s.root.kind != kindJSON && len(s.root.branches()) > 0 }

// decoding holds the state for decoding one record. Its buffers are reused for the next record.
type decoding struct {
	arena  []value
	budget format.Budget
	size   int // the bytes that the row takes in its columns, roughly
	// partial is true if part of the record is in no column, for example a field that the schema does not declare.
	partial bool
	// lost is the reason why a non-null field of the record had to be stored as null.
	lost error
	json jsonReader
}

func (d *decoding) reset() {
	d.arena = d.arena[:0]
	d.budget = format.ValueBudget()
	d.size = 0
	d.partial = false
	d.lost = nil
}

func (d *decoding) spend(values, bytes int) error {
	d.size += bytes
	return d.budget.Spend(values, bytes)
}

// nullIfOutOfRange charges a scalar to the budget. An out-of-range value becomes null, so the row keeps its other
// fields.
func (d *decoding) nullIfOutOfRange(v value, err error) (value, error) {
	if d.lost == nil {
		d.lost = err
	}
	return v, d.spend(0, len(v.bytes))
}

// attributeToField adds the name of the field just decoded to err, or to d.lost.
func (d *decoding) attributeToField(name string, err error) error {
	if err == nil && d.lost == nil {
		return nil
	}
	d.lost = wrapErrorWithField(name, d.lost)
	return wrapErrorWithField(name, err)
}

// newNestedValue returns a value with n null children.
func (d *decoding) newNestedValue(n int) (value, error) {
	if err := d.spend(n, n*budgetBytesPerCell); err != nil {
		return value{}, err
	}
	return d.allocNested(n), nil
}

// allocNested returns a value with n null children, without charging the budget.
func (d *decoding) allocNested(n int) value {
	if len(d.arena)+n > cap(d.arena) {
		d.arena = make([]value, 0, max(n, 4096))
	}
	from := len(d.arena)
	d.arena = d.arena[:from+n]
	clear(d.arena[from:])
	return value{set: true, children: d.arena[from : from+n : from+n]}
}

// fieldError names the innermost field of a failure.
type fieldError struct{ error }

func (e fieldError) Unwrap() error { return e.error }

func wrapErrorWithField(name string, err error) error {
	if _, named := errors.AsType[fieldError](err); err == nil || named {
		return err
	}
	return fieldError{fmt.Errorf("field %.100q: %w", name, err)}
}

// appendJSON writes a value as JSON, for a column of text. It stops early once the budget has run out.
func (d *decoding) appendJSON(out []byte, t *node, v *value) []byte {
	if !v.set || d.budget.Spend(0, 0) != nil {
		return append(out, "null"...)
	}
	if t = t.unwrapOptional(); t.retainsJSONText() {
		return append(out, v.bytes...)
	}
	switch t.kind {
	case kindUnion:
		d.partial = d.partial || t.fields[v.n].named() // the text does not name the branch
		return d.appendJSON(out, t.fields[v.n].node, &v.children[0])
	case kindList:
		out = append(out, '[')
		for i := range v.children {
			out = d.appendJSON(appendComma(out, i), t.fields[0].node, &v.children[i])
		}
		return append(out, ']')
	case kindStruct:
		out = append(out, '{')
		for i, f := range t.fields {
			if d.spend(0, len(f.name)) != nil {
				break
			}
			out = d.appendJSON(append(appendQuoted(appendComma(out, i), f.name), ':'), f.node, &v.children[i])
		}
		return append(out, '}')
	case kindMap:
		out = append(out, '{')
		for i := 0; i < len(v.children); i += 2 {
			key, _ := scalarText(t.fields[0].node, &v.children[i])
			out = d.appendJSON(append(appendQuoted(appendComma(out, i), key), ':'), t.fields[1].node, &v.children[i+1])
		}
		return append(out, '}')
	default:
		s, bare := scalarText(t, v)
		_ = d.spend(0, len(s))
		if bare {
			return append(out, s...)
		}
		return appendQuoted(out, s)
	}
}

func appendComma(out []byte, i int) []byte {
	if i > 0 {
		return append(out, ',')
	}
	return out
}

func appendQuoted(out []byte, s string) []byte {
	out, _ = jsontext.AppendQuote(out, s) // AppendQuote replaces invalid UTF-8, so its error does not matter
	return out
}

// scalarText formats a scalar, and reports whether JSON takes the text without quotes.
func scalarText(t *node, v *value) (_ string, unquoted bool) {
	switch t.kind {
	case kindBool:
		return strconv.FormatBool(v.n != 0), true
	case kindInt, kindLong:
		return strconv.FormatInt(v.n, 10), true
	case kindFloat, kindDouble:
		return strconv.FormatFloat(v.f, 'g', -1, 64), !math.IsNaN(v.f) && !math.IsInf(v.f, 0)
	case kindDecimal:
		return v.decimal().ToString(int32(t.scale)), true
	case kindDate:
		return time.Unix(v.n*daySeconds, 0).UTC().Format(time.DateOnly), false
	case kindTime:
		return timeText(v.n), false
	case kindTimestamp:
		return time.UnixMicro(v.n).UTC().Format("2006-01-02T15:04:05.999999"), false
	case kindTimestampTz:
		return time.UnixMicro(v.n).UTC().Format(time.RFC3339Nano), false
	case kindBinary:
		return base64.StdEncoding.EncodeToString(v.bytes), false
	default:
		return string(v.bytes), false
	}
}

// timeText formats the microseconds since midnight. PostgreSQL also has 24:00:00, and MySQL has negative times and
// those of several days.
func timeText(micros int64) string {
	sign := ""
	if micros < 0 {
		sign, micros = "-", -micros
	}
	hours := micros / time.Hour.Microseconds()
	return fmt.Sprintf("%s%02d:%s", sign, hours, time.UnixMicro(micros).UTC().Format("04:05.999999"))
}

const daySeconds = 24 * 60 * 60
