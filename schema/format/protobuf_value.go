package format

import (
	"bytes"
	"encoding/binary"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	pr "google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// readMessageIndexes decodes the Confluent message indexes that start a payload. It returns their message and the
// remaining bytes.
func (p *protoSchema) readMessageIndexes(payload []byte) (pr.MessageDescriptor, []byte, error) {
	count, n := binary.Varint(payload)
	if n <= 0 || count < 0 || count > MaxDepth {
		return nil, nil, errors.New("the payload does not start with message indexes")
	}
	payload = payload[n:]
	var message pr.MessageDescriptor
	messages := p.file.Messages()
	for range max(count, 1) { // an empty list of indexes means the first message
		var index int64
		if count > 0 {
			if index, n = binary.Varint(payload); n <= 0 {
				return nil, nil, errTruncatedPayload
			}
			payload = payload[n:]
		}
		if index < 0 || index >= int64(messages.Len()) {
			return nil, nil, fmt.Errorf("the schema has no message with the index %d", index)
		}
		message = messages.Get(int(index))
		if message.IsMapEntry() {
			// Confluent's Java serializer does not count maps when it works from .proto text.
			if others := slices.DeleteFunc(toSlice(messages), pr.MessageDescriptor.IsMapEntry); index < int64(len(others)) {
				message = others[index]
			}
		}
		messages = message.Messages()
	}
	return message, payload, nil
}

func appendMessageIndexes(out []byte, message pr.Descriptor) []byte {
	var indexes []int
	for d := message; d.Parent() != nil; d = d.Parent() {
		indexes = append(indexes, d.Index())
	}
	if slices.Equal(indexes, []int{0}) {
		return append(out, 0)
	}
	out = binary.AppendVarint(out, int64(len(indexes)))
	for _, index := range slices.Backward(indexes) {
		out = binary.AppendVarint(out, int64(index))
	}
	return out
}

// Message returns the Protobuf message with a name, which may leave out the package.
// The name "" is the file's first message.
func (s *Schema) Message(name string) (pr.MessageDescriptor, error) {
	p, ok := s.language.(*protoSchema)
	if !ok {
		return nil, fmt.Errorf("only Protobuf schemas have messages, and this schema is %s", s.kind)
	}
	return p.message(name)
}

// MessageNameOf returns the full name of a Protobuf payload's message, and "" for any other payload.
func (s *Schema) MessageNameOf(payload []byte) string {
	if p, ok := s.language.(*protoSchema); ok {
		if message, _, err := p.readMessageIndexes(payload); err == nil {
			return string(message.FullName())
		}
	}
	return ""
}

func (p *protoSchema) message(name string) (pr.MessageDescriptor, error) {
	if p.file.Messages().Len() == 0 {
		return nil, errors.New("the schema has no message")
	}
	if name == "" {
		return p.file.Messages().Get(0), nil
	}
	for _, full := range []string{strings.TrimPrefix(name, "."), joinPath(string(p.file.Package()), name)} {
		if m, ok := p.file.FindDescriptorByName(pr.FullName(full)).(pr.MessageDescriptor); ok && !m.IsMapEntry() {
			return m, nil
		}
	}
	var names []string
	for _, m := range toSlice(p.file.Messages()) {
		names = append(names, string(m.Name()))
	}
	return nil, fmt.Errorf("the schema has no message %s: it has %s", name, strings.Join(names, ", "))
}

// protoSizeChecker walks a payload and counts its values before the Protobuf library allocates them. It also descends
// into google.protobuf.Any values, which the library's own depth limit does not cover.
type protoSizeChecker struct {
	Budget
	schema *protoSchema
	opaque bool // the caller leaves the content of an Any as bytes
	merges bool // a singular message has occurred twice, so the library merges the two
}

func (p *protoSizeChecker) checkMessage(d pr.MessageDescriptor, payload []byte, depth int) error {
	if err := p.spendOnItem(depth, 0); err != nil {
		return err
	}
	if err := p.chargeDeclaredFields(d, depth); err != nil {
		return err
	}
	seen := map[pr.FieldNumber]bool{}
	var anyParts [3][]byte
	for len(payload) > 0 {
		number, kind, tag := protowire.ConsumeTag(payload)
		if tag < 0 {
			return errTruncatedPayload
		}
		size := protowire.ConsumeFieldValue(number, kind, payload[tag:])
		if size < 0 {
			return errTruncatedPayload
		}
		value := payload[tag : tag+size]
		payload = payload[tag+size:]
		switch kind {
		case protowire.BytesType:
			value, _ = protowire.ConsumeBytes(value)
		case protowire.StartGroupType:
			p.spendOnSearch(2 * size)
			value, _ = protowire.ConsumeGroup(number, value)
		}
		if int(number) < len(anyParts) && kind == protowire.BytesType {
			anyParts[number] = value
		}
		if err := p.checkField(p.findField(d, number), kind, value, seen[number], depth); err != nil {
			return err
		}
		seen[number] = true
	}
	if d.FullName() == "google.protobuf.Any" && !p.opaque {
		if p.merges && (anyParts[1] == nil) != (anyParts[2] == nil) {
			return errors.New("an Any has its type and its value in different parts of the payload")
		}
		p.spendOnSearch(16 * len(p.schema.files))
		if inner, err := p.schema.files.AsResolver().FindMessageByURL(string(anyParts[1])); err == nil {
			return p.checkMessage(inner.Descriptor(), anyParts[2], depth+1)
		}
	}
	return nil
}

// chargeDeclaredFields charges for unset fields too, because the JSON output shows their defaults.
func (p *protoSizeChecker) chargeDeclaredFields(d pr.MessageDescriptor, depth int) error {
	fields := d.Fields()
	for i := range fields.Len() {
		if f := fields.Get(i); f.HasPresence() && !d.IsMapEntry() {
			p.spendOnSearch(96)
		} else {
			p.mustSpend(1, len(f.Name()))
			if f.Enum() != nil && !f.IsList() {
				p.chargeEnumValue(f.Enum(), f.Default().Enum())
			} else if d.IsMapEntry() && f.Message() != nil {
				if err := p.checkMessage(f.Message(), nil, depth+1); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// findField returns the field with that number, or nil. The lookup is a linear search in the compiler's descriptors.
func (p *protoSizeChecker) findField(d pr.MessageDescriptor, number pr.FieldNumber) pr.FieldDescriptor {
	p.spendOnSearch(d.Fields().Len())
	if f := d.Fields().ByNumber(number); f != nil || d.ExtensionRanges().Len() == 0 {
		return f
	}
	p.spendOnSearch(16 * p.schema.declarations)
	extension, err := p.schema.files.AsResolver().FindExtensionByNumber(d.FullName(), number)
	if err != nil {
		return nil
	}
	p.mustSpend(0, len(extension.TypeDescriptor().FullName()))
	return extension.TypeDescriptor()
}

func (p *protoSizeChecker) chargeEnumValue(enum pr.EnumDescriptor, number pr.EnumNumber) {
	p.spendOnSearch(enum.Values().Len())
	if value := enum.Values().ByNumber(number); value != nil {
		p.mustSpend(0, len(value.Name()))
	}
}

func (p *protoSizeChecker) checkField(
	f pr.FieldDescriptor, kind protowire.Type, value []byte, seenBefore bool, depth int,
) error {
	if f == nil {
		return p.spendOnItem(depth, 0)
	}
	p.mustSpend(0, len(f.Name()))
	if oneof := f.ContainingOneof(); oneof != nil { // setting a member clears the others
		p.spendOnSearch(4 * oneof.Fields().Len())
	}
	items := 0 // elements of a packed list
	switch k := f.Kind(); {
	case f.Message() != nil && (kind == protowire.BytesType || kind == protowire.StartGroupType):
		p.merges = p.merges || (seenBefore && f.Cardinality() != pr.Repeated)
		return p.checkMessage(f.Message(), value, depth+1)
	case k == pr.StringKind:
		p.mustSpend(0, quotedSize(value, false))
	case k == pr.BytesKind:
		p.mustSpend(0, len(value)*4/3)
	case k == pr.DoubleKind || k == pr.Fixed64Kind || k == pr.Sfixed64Kind:
		items = len(value) / 8
	case k == pr.FloatKind || k == pr.Fixed32Kind || k == pr.Sfixed32Kind:
		items = len(value) / 4
	default:
		for number, n := binary.Uvarint(value); n > 0; number, n = binary.Uvarint(value) {
			value, items = value[n:], items+1
			if k == pr.EnumKind {
				p.chargeEnumValue(f.Enum(), pr.EnumNumber(number))
			}
		}
	}
	return p.Spend(max(1, items), 0)
}

func (p *protoSchema) decode(payload []byte) ([]byte, error) {
	descriptor, payload, err := p.readMessageIndexes(payload)
	if err != nil {
		return nil, err
	}
	m := &protoSizeChecker{Budget: ValueBudget(), schema: p}
	if err := m.checkMessage(descriptor, payload, 1); err != nil {
		return nil, err
	}
	message := dynamicpb.NewMessage(descriptor)
	if err := (proto.UnmarshalOptions{Resolver: p.files.AsResolver()}).Unmarshal(payload, message); err != nil {
		return nil, err
	}
	text, err := protojson.MarshalOptions{
		UseProtoNames:     true,
		EmitDefaultValues: true,
		Resolver:          p.files.AsResolver(),
	}.MarshalAppend(m.newOutputBuffer(), message)
	if err != nil {
		return nil, err
	}
	return compactJSON(text)
}

func (p *protoSchema) encode(text []byte, messageName string) ([]byte, error) {
	descriptor, err := p.message(messageName)
	if err != nil {
		return nil, err
	}
	if text, err = compactJSON(text); err != nil {
		return nil, err
	}
	message := dynamicpb.NewMessage(descriptor)
	if err := (protojson.UnmarshalOptions{Resolver: p.files.AsResolver()}).Unmarshal(text, message); err != nil {
		return nil, addFieldToError(text, err)
	}
	if bytes.Contains(text, []byte(`"NaN"`)) {
		canonicalizeNaNs(message)
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(appendMessageIndexes(nil, descriptor), message)
}

func canonicalizeNaNs(m pr.Message) {
	replace := func(v pr.Value) pr.Value {
		if inner, ok := v.Interface().(pr.Message); ok {
			canonicalizeNaNs(inner)
		} else if number, ok := v.Interface().(float64); ok && math.IsNaN(number) {
			return pr.ValueOfFloat64(canonicalNaN)
		}
		return v
	}
	for f, v := range m.Range {
		switch {
		case f.IsMap():
			for key, item := range v.Map().Range {
				v.Map().Set(key, replace(item))
			}
		case f.IsList():
			for i, item := range toSlice(v.List()) {
				v.List().Set(i, replace(item))
			}
		default:
			m.Set(f, replace(v))
		}
	}
}

var protojsonErrorPositionRegexp = regexp.MustCompile(`\(line 1:(\d+)\): (.*)`)

// addFieldToError replaces the column in an error of protojson with the field at that column.
// The library gives the position only as text. An error without one stays as it is.
func addFieldToError(text []byte, err error) error {
	match := protojsonErrorPositionRegexp.FindStringSubmatch(err.Error())
	if match == nil {
		return err
	}
	column, _ := strconv.Atoi(match[1])
	runes := bytes.Runes(text)
	offset := int64(len(string(runes[:min(column, len(runes))])))
	d := jsontext.NewDecoder(bytes.NewBuffer(text))
	for d.InputOffset() < offset {
		if _, err := d.ReadToken(); err != nil {
			break
		}
	}
	return prefixFieldPath(jsonPointerToPath(slices.Collect(d.StackPointer().Tokens())), fieldErrorf("%s", match[2]))
}
