package columns

import (
	"cmp"
	"encoding/json/jsontext"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// protoDepthMax is the maximum message nesting, the same as in Protobuf's Java and C++ libraries.
const protoDepthMax = 100

// shape returns the shape of a Protobuf message.
func (names protoTypes) shape(message protoreflect.MessageDescriptor) *Shape {
	root := names.message(message)
	return &Shape{
		Name:     string(message.FullName()),
		root:     root,
		message:  message,
		messages: names,
		decode: func(d *decoding, payload []byte) (value, error) {
			m := dynamicpb.NewMessage(message)
			if err := (proto.UnmarshalOptions{RecursionLimit: protoDepthMax}).Unmarshal(payload, m); err != nil {
				return value{}, err
			}
			return d.protoMessage(root, m)
		},
	}
}

var protoKinds = map[protoreflect.Kind]kind{
	protoreflect.BoolKind:     kindBool,
	protoreflect.FloatKind:    kindFloat,
	protoreflect.DoubleKind:   kindDouble,
	protoreflect.Int32Kind:    kindInt,
	protoreflect.Sint32Kind:   kindInt,
	protoreflect.Sfixed32Kind: kindInt,
	protoreflect.Int64Kind:    kindLong,
	protoreflect.Sint64Kind:   kindLong,
	protoreflect.Sfixed64Kind: kindLong,
	protoreflect.Uint32Kind:   kindLong,
	protoreflect.Fixed32Kind:  kindLong,
	protoreflect.Uint64Kind:   kindDecimal,
	protoreflect.Fixed64Kind:  kindDecimal,
	protoreflect.StringKind:   kindString,
	protoreflect.EnumKind:     kindString,
	protoreflect.BytesKind:    kindBinary,
}

// protoTypes converts the messages of one schema to nodes.
type protoTypes struct {
	byName          map[protoreflect.FullName]*node
	connectDecimals bool
}

func newProtoTypes(connectDecimals bool) protoTypes {
	return protoTypes{map[protoreflect.FullName]*node{}, connectDecimals}
}

func (names protoTypes) message(m protoreflect.MessageDescriptor) *node {
	if t := names.byName[m.FullName()]; t != nil {
		return t
	}
	fields := m.Fields()
	is := func(i int, k protoreflect.Kind) bool { return fields.Get(i).Kind() == k && !fields.Get(i).IsList() }
	switch name, wellKnown := strings.CutPrefix(string(m.FullName()), "google.protobuf."); {
	case !wellKnown:
	case name == "Timestamp" && fields.Len() == 2 && is(0, protoreflect.Int64Kind) && is(1, protoreflect.Int32Kind):
		return scalarTypeNode(kindTimestampTz)
	case m.ParentFile().Path() == "google/protobuf/struct.proto":
		return scalarTypeNode(kindJSON)
	case strings.HasSuffix(name, "Value") && fields.Len() == 1 && fields.Get(0).Message() == nil &&
		!fields.Get(0).IsList():
		return names.elementNode(fields.Get(0))
	}
	t := scalarTypeNode(kindStruct)
	names.byName[m.FullName()] = t
	for i := range fields.Len() {
		f := fields.Get(i)
		var of *node
		switch {
		case f.IsMap():
			of = &node{
				kind:   kindMap,
				fields: []field{{node: names.elementNode(f.MapKey())}, {node: names.elementNode(f.MapValue())}},
			}
		case f.IsList():
			of = &node{kind: kindList, fields: []field{{node: names.elementNode(f)}}}
		default:
			of = names.elementNode(f)
		}
		t.fields = append(t.fields, field{string(f.Name()), of})
	}
	return t
}

func (names protoTypes) elementNode(f protoreflect.FieldDescriptor) *node {
	if m := f.Message(); m != nil {
		if names.connectDecimals {
			return cmp.Or(protoDecimal(f, names.message(m)), names.message(m))
		}
		return names.message(m)
	}
	t := scalarTypeNode(protoKinds[f.Kind()])
	t.precision = 20 // the digits of a uint64
	return t
}

func (d *decoding) protoMessage(t *node, m protoreflect.Message) (value, error) {
	fields := m.Descriptor().Fields()
	d.partial = d.partial || len(m.GetUnknown()) > 0
	switch t.kind {
	case kindStruct:
		v, err := d.newNestedValue(len(t.fields))
		for i := 0; err == nil && i < len(t.fields); i++ {
			if f := fields.Get(i); !f.HasPresence() || m.Has(f) {
				v.children[i], err = d.protoField(t.fields[i].node, f, m.Get(f))
				err = d.attributeToField(t.fields[i].name, err)
			}
		}
		return v, err
	case kindTimestampTz:
		return d.nullIfOutOfRange(timestampValue(time.Unix(m.Get(fields.Get(0)).Int(), m.Get(fields.Get(1)).Int())))
	case kindJSON:
		encoded, err := protojson.Marshal(m.Interface())
		if err == nil {
			err = (*jsontext.Value)(&encoded).Compact()
		}
		return d.nullIfOutOfRange(bytesValue(encoded), err)
	default: // a wrapper, such as Int64Value
		return d.decodeProtoElement(t, fields.Get(0), m.Get(fields.Get(0)))
	}
}

func (d *decoding) protoField(t *node, f protoreflect.FieldDescriptor, x protoreflect.Value) (value, error) {
	switch {
	case f.IsList():
		list := x.List()
		v, err := d.newNestedValue(list.Len())
		for i := 0; err == nil && i < list.Len(); i++ {
			v.children[i], err = d.decodeProtoElement(t.fields[0].node, f, list.Get(i))
		}
		return v, err
	case f.IsMap():
		var keys []protoreflect.MapKey
		for key := range x.Map().Range {
			keys = append(keys, key)
		}
		slices.SortFunc(keys, func(a, b protoreflect.MapKey) int { return cmp.Compare(a.String(), b.String()) })
		v, err := d.newNestedValue(2 * len(keys))
		for i := 0; err == nil && i < len(keys); i++ {
			if v.children[2*i], err = d.decodeProtoElement(t.fields[0].node, f.MapKey(),
				keys[i].Value()); !v.children[2*i].set {
				return value{}, err // a map has no null key
			} else if err == nil {
				v.children[2*i+1], err = d.decodeProtoElement(t.fields[1].node, f.MapValue(), x.Map().Get(keys[i]))
			}
		}
		return v, err
	}
	return d.decodeProtoElement(t, f, x)
}

func (d *decoding) decodeProtoElement(t *node, f protoreflect.FieldDescriptor, x protoreflect.Value) (value, error) {
	if t.encoded != nil {
		v, err := d.decodeProtoElement(t.encoded, f, x)
		return d.derive(t, v, err)
	}
	switch x := x.Interface().(type) {
	case protoreflect.Message:
		return d.protoMessage(t, x)
	case protoreflect.EnumNumber:
		if symbol := f.Enum().Values().ByNumber(x); symbol != nil {
			return d.nullIfOutOfRange(textValue(string(symbol.Name())), nil)
		}
		return textValue(strconv.Itoa(int(x))), nil
	case uint32:
		return intValue(int64(x)), nil
	case uint64:
		return intValue(int64(x)), nil // the low half of a decimal
	default:
		return d.nullIfOutOfRange(scalarValue(t, x))
	}
}
