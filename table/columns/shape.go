package columns

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/go-json-experiment/json/jsontext"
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
	kindStruct
	kindUnion
	kindList
	kindMap
)

var kindNames = [...]string{
	"JSON", "boolean", "int", "long", "float", "double", "decimal", "date", "time", "timestamp", "timestamptz",
	"string", "binary", "struct", "union", "list", "map",
}

func (k kind) String() string { return kindNames[k] }

// node is a type of a writer's schema. A recursive schema makes a cycle of nodes.
type node struct {
	kind             kind
	name             string // as a branch of a union
	precision, scale int
	// fields are those of a struct, the branches of a union, the element of a list, or the key
	// and value of a map.
	fields []field

	index  map[string]int // of the fields, for JSON objects and Avro unions
	closed bool           // a JSON object that allows no other properties
	// optional is the one branch of an Avro union beside null. Only the decoder sees the union.
	optional *node
}

// plain looks through an optional type.
func (t *node) plain() *node { return cmp.Or(t.optional, t) }

type field struct {
	name string
	*node
}

func leaf(k kind) *node { return &node{kind: k, name: k.String()} }

// value is a decoded value. Its node says which fields count.
type value struct {
	set bool
	// n holds a boolean, an integer, days, microseconds, the low half of a decimal, or the index
	// of a union's branch.
	n, high int64
	f       float64
	bytes   []byte
	kids    []value // a map has keys and values in turn
}

func integer(n int64) value { return value{set: true, n: n} }
func text(s string) value   { return value{set: true, bytes: []byte(s)} }

// blob is null for nil.
func blob(b []byte) value { return value{set: b != nil, bytes: b} }

func boolean(b bool) value {
	if b {
		return integer(1)
	}
	return integer(0)
}

func checkedText(s string) (value, error) {
	if !utf8.ValidString(s) {
		return value{}, errors.New("the string is not UTF-8")
	}
	return text(s), nil
}

func instant(t time.Time) (value, error) {
	if s := t.Unix(); s >= math.MaxInt64/1_000_000 || s <= math.MinInt64/1_000_000 {
		return value{}, errors.New("the time is outside the range of a timestamp")
	}
	return integer(t.UnixMicro()), nil
}

func (v *value) decimal() decimal128.Num { return decimal128.New(v.high, uint64(v.n)) }

// Shape is a writer's schema with its decoder.
type Shape struct {
	root   *node
	decode func(d *decoding, payload []byte) (value, error)
}

// Of returns the shape of a schema. Its decoder takes what Schema.Body returns, as message does.
func Of(schema *format.Schema, message protoreflect.MessageDescriptor) *Shape {
	switch schema.Type() {
	case format.Avro:
		return ofAvro(schema.Avro())
	case format.Protobuf:
		return ofProtobuf(message)
	default:
		return ofJSON(schema.JSON(), schema.Text())
	}
}

// Shapes remembers the shapes of a registry's schemas.
type Shapes map[shapeKey]*Shape

type shapeKey struct {
	schema  *format.Schema
	message protoreflect.MessageDescriptor
}

// Read prepares the payload of a framed value.
func (known Shapes) Read(id int32, schema *format.Schema, payload []byte) Reading {
	message, body, err := schema.Body(payload)
	if err != nil {
		return Reading{SchemaID: id, Err: fmt.Errorf("the value does not fit schema %d: %w", id, err)}
	}
	key := shapeKey{schema, message}
	if known[key] == nil {
		known[key] = Of(schema, message)
	}
	return Reading{SchemaID: id, Shape: known[key], Payload: body}
}

// HasColumns is false for a schema that says nothing about its values.
func (s *Shape) HasColumns() bool { return s.root.kind != kindJSON }

// top returns the struct with the fields that become columns. Any other root is the field "value".
func (s *Shape) top() *node {
	if root := s.root.plain(); root.kind == kindStruct {
		return root
	}
	return &node{kind: kindStruct, fields: []field{{"value", s.root}}}
}

// valuesMax bounds the memory of one decoded record.
const valuesMax = 1 << 20

var errTooManyValues = fmt.Errorf("the record has more than %d values", valuesMax)

// decoding is the state of decoding one record. Its memory serves the next record too.
type decoding struct {
	arena []value
	count int
	// partial says that the record has a field that its schema lacks.
	partial bool
	json    jsonReader
}

func (d *decoding) reset() { d.arena, d.count, d.partial = d.arena[:0], 0, false }

func (d *decoding) spend(values int) error {
	if d.count += values; d.count > valuesMax {
		return errTooManyValues
	}
	return nil
}

// nested returns a value with n null kids.
func (d *decoding) nested(n int) (value, error) {
	if err := d.spend(n); err != nil {
		return value{}, err
	}
	return d.room(n), nil
}

// room is nested without the limit.
func (d *decoding) room(n int) value {
	if len(d.arena)+n > cap(d.arena) {
		d.arena = make([]value, 0, max(n, 4096))
	}
	from := len(d.arena)
	d.arena = d.arena[:from+n]
	clear(d.arena[from:])
	return value{set: true, kids: d.arena[from : from+n : from+n]}
}

// fieldError names the innermost field of a failure.
type fieldError struct{ error }

func inField(name string, err error) error {
	if err == nil || errors.As(err, new(fieldError)) {
		return err
	}
	return fieldError{fmt.Errorf("field %.100q: %w", name, err)}
}

// appendJSON writes a value as JSON, for a column of text.
func appendJSON(out []byte, t *node, v *value) []byte {
	if !v.set {
		return append(out, "null"...)
	}
	switch t = t.plain(); t.kind {
	case kindJSON:
		return append(out, v.bytes...)
	case kindUnion:
		return appendJSON(out, t.fields[v.n].node, &v.kids[0])
	case kindList:
		out = append(out, '[')
		for i := range v.kids {
			out = appendJSON(comma(out, i), t.fields[0].node, &v.kids[i])
		}
		return append(out, ']')
	case kindStruct:
		out = append(out, '{')
		for i, f := range t.fields {
			out = appendJSON(append(quote(comma(out, i), f.name), ':'), f.node, &v.kids[i])
		}
		return append(out, '}')
	case kindMap:
		out = append(out, '{')
		for i := 0; i < len(v.kids); i += 2 {
			key, _ := scalarText(t.fields[0].node, &v.kids[i])
			out = appendJSON(append(quote(comma(out, i), key), ':'), t.fields[1].node, &v.kids[i+1])
		}
		return append(out, '}')
	default:
		s, bare := scalarText(t, v)
		if bare {
			return append(out, s...)
		}
		return quote(out, s)
	}
}

func comma(out []byte, i int) []byte {
	if i > 0 {
		return append(out, ',')
	}
	return out
}

func quote(out []byte, s string) []byte {
	out, _ = jsontext.AppendQuote(out, s) // it replaces what is not UTF-8
	return out
}

// scalarText also reports whether JSON takes the text without quotes.
func scalarText(t *node, v *value) (_ string, bare bool) {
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
		return time.UnixMicro(v.n).UTC().Format("15:04:05.999999"), false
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

const daySeconds = 24 * 60 * 60
