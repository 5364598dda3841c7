package columns

import (
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strings"
	"time"
	"uuid"

	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/twmb/avro"

	"strandline/schema/format"
)

// avroShape returns the shape of an Avro schema. See avroTypeBuilder for connectTypes.
func avroShape(schema *avro.Schema, connectTypes bool) *Shape {
	names := &avroTypeBuilder{nodes: map[string]*node{}, budget: shapeBudget(), connectTypes: connectTypes}
	root := names.node(schema.Root(), "")
	shape := &Shape{root: root, avro: schema, decode: func(d *decoding, payload []byte) (value, error) {
		var decoded any
		if _, err := schema.Decode(payload, &decoded, avro.TaggedUnions()); err != nil {
			return value{}, err
		}
		return d.avroValue(root, decoded)
	}}
	return shape.rejectIfOverBudget(&names.budget)
}

var avroKinds = map[string]kind{
	"boolean": kindBool,
	"int":     kindInt,
	"long":    kindLong,
	"float":   kindFloat,
	"double":  kindDouble,
	"string":  kindString,
	"enum":    kindString,
	"null":    kindString,
	"bytes":   kindBinary,
	"fixed":   kindBinary,
	"record":  kindStruct,
	"error":   kindStruct,
	"array":   kindList,
	"map":     kindMap,
	"union":   kindUnion,
}

var avroLogicalKinds = map[string]kind{
	"date":                   kindDate,
	"time-millis":            kindTime,
	"time-micros":            kindTime,
	"uuid":                   kindString,
	"decimal":                kindDecimal,
	"big-decimal":            kindString,
	"timestamp-millis":       kindTimestampTz,
	"timestamp-micros":       kindTimestampTz,
	"timestamp-nanos":        kindTimestampTz,
	"local-timestamp-millis": kindTimestamp,
	"local-timestamp-micros": kindTimestamp,
	"local-timestamp-nanos":  kindTimestamp,
}

// avroTypeBuilder converts Avro types to nodes, and remembers named types by their full names.
type avroTypeBuilder struct {
	nodes  map[string]*node
	budget format.Budget
	// connectTypes gives dates, times and decimals their types by the property connect.name too.
	connectTypes bool
}

func fullName(namespace, name string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}

func (a *avroTypeBuilder) node(s *avro.SchemaNode, namespace string) *node {
	t := a.declaredType(s, namespace)
	name, _ := s.Props["connect.name"].(string)
	if !a.connectTypes || name == "" {
		return t
	}
	derived := connectType(name, t)
	derived.name = t.name // the name of its branch in a union
	if t.named() {
		a.nodes[t.name] = derived
	}
	return derived
}

func (a *avroTypeBuilder) declaredType(s *avro.SchemaNode, namespace string) *node {
	if a.budget.Spend(1, len(namespace)) != nil {
		return scalarTypeNode(kindString)
	}
	k, defined := avroKinds[s.Type]
	if !defined {
		if t := a.nodes[fullName(namespace, s.Type)]; t != nil {
			return t
		}
		if t := a.nodes[s.Type]; t != nil {
			return t
		}
		return scalarTypeNode(kindString) // values of this type then fail to convert
	}
	t := &node{kind: k, name: s.Type, avro: unnamedAvroType, precision: s.Precision, scale: s.Scale}
	if logical, known := avroLogicalKinds[s.LogicalType]; known && s.OkLogicalType() {
		t.kind = logical
	}
	if t.kind == kindDecimal && t.precision > decimal128.MaxPrecision {
		t.kind = kindString
	}
	if k == kindStruct || s.Type == "enum" || s.Type == "fixed" {
		t.name = fullName(s.Namespace, s.Name)
		a.nodes[t.name], t.avro = t, t.name
		for _, alias := range s.Aliases {
			t.aliases = append(t.aliases, shortName(alias))
		}
		namespace = t.name[:max(0, strings.LastIndexByte(t.name, '.'))]
	}
	switch k {
	case kindStruct:
		for i := range s.Fields {
			t.fields = append(t.fields, field{s.Fields[i].Name, a.node(&s.Fields[i].Type, namespace)})
		}
	case kindList:
		t.fields = []field{{node: a.node(s.Items, namespace)}}
	case kindMap:
		t.fields = []field{{node: scalarTypeNode(kindString)}, {node: a.node(s.Values, namespace)}}
	case kindUnion:
		t.index = map[string]int{}
		for i := range s.Branches {
			if s.Branches[i].Type != "null" {
				branch := a.node(&s.Branches[i], namespace)
				t.index[branch.name] = len(t.fields)
				t.fields = append(t.fields, field{branch.name, branch})
			}
		}
		if len(t.fields) == 1 {
			t.optional = t.fields[0].node
		}
	default:
	}
	return t
}

// avroValue converts a value that the Avro library has decoded.
func (d *decoding) avroValue(t *node, decoded any) (value, error) {
	if t.encoded != nil {
		v, err := d.avroValue(t.encoded, decoded)
		return d.derive(t, v, err)
	}
	switch x := decoded.(type) {
	case nil:
		return value{}, nil
	case map[string]any:
		return d.avroMap(t, x)
	case []any:
		v, err := d.newNestedValue(len(x))
		for i := 0; err == nil && i < len(x); i++ {
			v.children[i], err = d.avroValue(t.fields[0].node, x[i])
		}
		return v, err
	}
	return d.nullIfOutOfRange(scalarValue(t, decoded))
}

func (d *decoding) avroMap(t *node, x map[string]any) (v value, err error) {
	switch t.kind {
	case kindStruct:
		v, err = d.newNestedValue(len(t.fields))
		for i := 0; err == nil && i < len(t.fields); i++ {
			f := t.fields[i]
			v.children[i], err = d.avroValue(f.node, x[f.name])
			err = d.attributeToField(f.name, err)
		}
		return v, err
	case kindMap:
		v, err = d.newNestedValue(2 * len(x))
		for i, key := range slices.Sorted(maps.Keys(x)) {
			if err == nil {
				v.children[2*i], err = validUTF8Value(key)
			}
			if err == nil {
				v.children[2*i+1], err = d.avroValue(t.fields[1].node, x[key])
			}
		}
		return v, err
	default:
		for name, inner := range x {
			if i, known := t.index[name]; known {
				if v, err = d.avroValue(t.fields[i].node, inner); err != nil || t.optional != nil {
					return v, err
				}
				return d.unionValue(i, v)
			}
		}
		return value{}, errors.New("the value fits no branch of its union")
	}
}

// unionValue wraps the value of a union's branch.
func (d *decoding) unionValue(branchIndex int, inner value) (value, error) {
	v, err := d.newNestedValue(1)
	if err == nil {
		v.n, v.children[0] = int64(branchIndex), inner
	}
	return v, err
}

// scalarValue converts a Go value, as the libraries for Avro and Protobuf return it.
func scalarValue(t *node, decoded any) (value, error) {
	switch x := decoded.(type) {
	case bool:
		return boolValue(x), nil
	case int32:
		return intValue(int64(x)), nil
	case int64:
		return intValue(x), nil
	case float32:
		return value{set: true, f: float64(x)}, nil
	case float64:
		return value{set: true, f: x}, nil
	case string:
		return validUTF8Value(x)
	case []byte:
		return value{set: true, bytes: x}, nil
	case [16]byte:
		return textValue(uuid.UUID(x).String()), nil
	case avro.Duration:
		bytes := x.Bytes()
		return bytesValue(bytes[:]), nil
	case time.Time:
		if t.kind == kindDate {
			return intValue(x.Unix() / daySeconds), nil
		}
		return timestampValue(x)
	case time.Duration:
		if x < 0 || x >= 24*time.Hour {
			return value{}, errors.New("the time of day is outside a day")
		}
		return intValue(x.Microseconds()), nil
	case *big.Rat:
		return avroDecimal(t, x)
	}
	return value{}, fmt.Errorf("no column holds a %T", decoded)
}

func avroDecimal(t *node, x *big.Rat) (value, error) {
	if t.kind == kindString {
		digits, _ := x.FloatPrec()
		return textValue(x.FloatString(digits)), nil
	}
	if v, ok := decimalOf(x, t.precision, t.scale); ok {
		return v, nil
	}
	return value{}, fmt.Errorf("the decimal has more than %d digits", t.precision)
}
