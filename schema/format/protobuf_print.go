package format

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	pr "google.golang.org/protobuf/reflect/protoreflect"
)

// protoPrinter writes a descriptor as a .proto file, in the layout of Confluent's
// registry. It keeps the order of messages, because records name a message by its index.
type protoPrinter struct {
	strings.Builder
	*Budget
	file      linker.Result
	symbols   map[pr.FullName]bool // packages and declarations, which can hide a relative name
	normalize bool
	indent    int
}

func printProto(s *protoSchema, normalize bool, b *Budget) string {
	p := &protoPrinter{Budget: b, file: s.file, normalize: normalize, symbols: map[pr.FullName]bool{}}
	for _, file := range s.files {
		for name := file.Package(); name != ""; name = name.Parent() {
			p.symbols[name] = true
		}
		_ = walk.Descriptors(file, func(d pr.Descriptor) error {
			p.symbols[d.FullName()] = true
			return nil
		})
	}
	descriptor := s.file.FileDescriptorProto()
	if s.file.Syntax() == pr.Editions {
		p.line("edition = %q;", strings.TrimPrefix(descriptor.GetEdition().String(), "EDITION_"))
	} else {
		p.line("syntax = %q;", s.file.Syntax())
	}
	if s.file.Package() != "" {
		p.line("package %s;", s.file.Package())
	}
	var imports []string
	for _, i := range toSlice(s.file.Imports()) {
		imports = append(imports, "import "+textIf(i.IsPublic, "public ")+quoteProto(i.Path())+";")
	}
	if normalize {
		slices.Sort(imports)
	}
	printSection(p, imports, func(text string) { p.line("%s", text) })
	printSection(p, p.options(s.file), p.option)
	p.printDeclarations(s.file, standaloneMessages(s.file.Messages(), s.file.Extensions()))
	printSection(p, toSlice(s.file.Services()), p.service)
	return p.String()
}

// toSlice copies one of protoreflect's lists.
func toSlice[T any](list interface {
	Len() int
	Get(int) T
},
) []T {
	items := make([]T, list.Len())
	for i := range items {
		items[i] = list.Get(i)
	}
	return items
}

func textIf(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

func (p *protoPrinter) line(format string, args ...any) {
	before := p.Len()
	p.WriteString(strings.Repeat("  ", p.indent))
	fmt.Fprintf(p, format+"\n", args...)
	p.mustSpend(1, 8*(p.Len()-before)) // charge for the output, which can repeat long names many times
}

// printSection prints items after an empty line.
func printSection[T any](p *protoPrinter, items []T, print func(T)) {
	if len(items) > 0 && !strings.HasSuffix(p.String(), "{\n") {
		p.WriteByte('\n')
	}
	for _, item := range items {
		print(item)
	}
}

func (p *protoPrinter) block(head string, d pr.Descriptor, body func()) {
	p.line("%s {", head)
	p.indent++
	if d != nil {
		printSection(p, p.options(d), p.option)
	}
	body()
	p.indent--
	p.line("}")
}

func (p *protoPrinter) option(text string) { p.line("option %s;", text) }

// mapOrGroupMessage returns the message that a map or a group declares, or nil.
func mapOrGroupMessage(f pr.FieldDescriptor) pr.MessageDescriptor {
	if f.IsMap() || (f.Kind() == pr.GroupKind && f.Syntax() == pr.Proto2) {
		return f.Message()
	}
	return nil
}

// standaloneMessages returns the messages that are not declared implicitly by a map or group field.
func standaloneMessages(
	messages pr.MessageDescriptors, extensions pr.ExtensionDescriptors, fields ...pr.FieldDescriptor,
) []pr.MessageDescriptor {
	inlined := map[pr.MessageDescriptor]bool{}
	for _, f := range append(toSlice(extensions), fields...) {
		inlined[mapOrGroupMessage(f)] = true
	}
	return slices.DeleteFunc(toSlice(messages), func(m pr.MessageDescriptor) bool { return inlined[m] })
}

// scope is a file or a message.
type scope interface {
	Enums() pr.EnumDescriptors
	Extensions() pr.ExtensionDescriptors
}

func (p *protoPrinter) printDeclarations(s scope, messages []pr.MessageDescriptor) {
	if len(messages) > 0 {
		printSection(p, messages, p.message)
		for _, e := range toSlice(s.Enums()) {
			p.enum(e)
		}
	} else {
		printSection(p, toSlice(s.Enums()), p.enum)
	}
	printSection(p, toSlice(s.Extensions()), func(f pr.FieldDescriptor) {
		p.block("extend "+p.relativeName(f.ContainingMessage(), f), nil, func() { p.field(f) })
	})
}

func (p *protoPrinter) message(m pr.MessageDescriptor) {
	p.block("message "+string(m.Name()), m, func() { p.printMessageBody(m) })
}

func (p *protoPrinter) printMessageBody(m pr.MessageDescriptor) {
	var ranges []string
	for _, r := range toSlice(m.ReservedRanges()) {
		ranges = append(ranges, formatRange(int(r[0]), int(r[1]-1), int(protowire.MaxValidNumber)))
	}
	p.printReserved(ranges, m.ReservedNames())
	fields := toSlice(m.Fields())
	nested := standaloneMessages(m.Messages(), m.Extensions(), fields...)
	// Keep map and group fields in place among nested messages: they declare messages, so moving them changes message
	// indexes.
	movable := len(nested) == m.Messages().Len() ||
		(len(nested) == 0 &&
			!slices.ContainsFunc(fields, func(f pr.FieldDescriptor) bool { return f.Kind() == pr.GroupKind }))
	if p.normalize && movable {
		slices.SortFunc(fields, func(a, b pr.FieldDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
	}
	members := map[pr.OneofDescriptor][]pr.FieldDescriptor{}
	for _, f := range fields {
		members[oneofOf(f)] = append(members[oneofOf(f)], f)
	}
	if len(fields) > 0 && !strings.HasSuffix(p.String(), "{\n") {
		p.WriteByte('\n')
	}
	for _, f := range fields {
		for own := mapOrGroupMessage(f); own != nil && len(nested) > 0 &&
			nested[0].Index() < own.Index(); nested = nested[1:] {
			p.message(nested[0])
		}
		if oneof := oneofOf(f); oneof == nil {
			p.field(f)
		} else if members[oneof][0] == f {
			p.block("oneof "+string(oneof.Name()), oneof, func() { printSection(p, members[oneof], p.field) })
		}
	}
	printSection(p, toSlice(m.ExtensionRanges()), func(r [2]pr.FieldNumber) {
		p.line("extensions %s;", formatRange(int(r[0]), int(r[1]-1), int(protowire.MaxValidNumber)))
	})
	p.printDeclarations(m, nested)
}

// oneofOf returns the oneof that contains f, or nil. It ignores the synthetic oneof of a proto3 optional field.
func oneofOf(f pr.FieldDescriptor) pr.OneofDescriptor {
	if oneof := f.ContainingOneof(); oneof != nil && !oneof.IsSynthetic() {
		return oneof
	}
	return nil
}

func formatRange(first, last, maxAllowed int) string {
	switch {
	case first == last:
		return strconv.Itoa(first)
	case last >= maxAllowed:
		return fmt.Sprintf("%d to max", first)
	}
	return fmt.Sprintf("%d to %d", first, last)
}

func (p *protoPrinter) printReserved(items []string, names pr.Names) {
	for _, name := range toSlice(names) {
		if p.file.Syntax() == pr.Editions {
			items = append(items, string(name))
		} else {
			items = append(items, quoteProto(string(name)))
		}
	}
	if p.normalize {
		slices.Sort(items)
	}
	printSection(p, items, func(item string) { p.line("reserved %s;", item) })
}

func (p *protoPrinter) field(f pr.FieldDescriptor) {
	label := ""
	if f.IsList() || f.HasOptionalKeyword() || (f.Syntax() == pr.Proto2 && !f.IsMap() && oneofOf(f) == nil) {
		label = f.Cardinality().String() + " "
	}
	var options []string
	if f.HasDefault() {
		value := f.Default()
		if f.Kind() == pr.EnumKind {
			value = pr.ValueOfEnum(f.DefaultEnumValue().Number())
		}
		options = append(options, "default = "+p.value(f, value))
	}
	if !f.IsExtension() && f.HasJSONName() && f.JSONName() != camelCase(string(f.Name())) {
		options = append(options, "json_name = "+quoteProto(f.JSONName()))
	}
	tail := fmt.Sprintf(" = %d%s", f.Number(), formatBracketedOptions(append(options, p.options(f)...)))
	if group := mapOrGroupMessage(f); group != nil && !f.IsMap() {
		p.block(label+"group "+string(group.Name())+tail, group, func() { p.printMessageBody(group) })
		return
	}
	p.line("%s%s %s%s;", label, p.typeOf(f, f), f.Name(), tail)
}

// camelCase returns the JSON name that a field has by default.
func camelCase(name string) string {
	words := strings.Split(name, "_")
	for i, word := range words[1:] {
		if word != "" {
			words[i+1] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

func formatBracketedOptions(options []string) string {
	return textIf(len(options) > 0, " ["+strings.Join(options, ", ")+"]")
}

func (p *protoPrinter) typeOf(f, referrer pr.FieldDescriptor) string {
	switch {
	case f.IsMap():
		return "map<" + p.typeOf(f.MapKey(), referrer) + ", " + p.typeOf(f.MapValue(), f.MapValue()) + ">"
	case f.Message() != nil:
		return p.relativeName(f.Message(), referrer)
	case f.Enum() != nil:
		return p.relativeName(f.Enum(), referrer)
	}
	return f.Kind().String()
}

// relativeName returns target's name relative to the scope that it shares with referrer. It returns the absolute name
// if a nearer declaration would shadow the relative name, or if that could be read as a keyword.
func (p *protoPrinter) relativeName(target, referrer pr.Descriptor) string {
	full := string(target.FullName())
	var passed []pr.FullName
	for s := referrer.FullName().Parent(); !p.normalize; s = s.Parent() {
		rest, inside := strings.CutPrefix(full, string(s)+".")
		if s == "" {
			rest, inside = full, true
		}
		// A type of another package keeps its whole package, as people write it.
		if inside && (s == "" || len(s) >= len(target.ParentFile().Package())) {
			first, _, _ := strings.Cut(rest, ".")
			hidden := slices.ContainsFunc(passed, func(nearer pr.FullName) bool {
				return p.symbols[nearer.Append(pr.Name(first))]
			})
			if !hidden && !slices.Contains(protoKeywords, first) {
				return rest
			}
			break
		}
		passed = append(passed, s)
	}
	return "." + full
}

var protoKeywords = strings.Fields(
	`double float int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 bool string
	bytes group map message enum oneof reserved extensions extend option optional required repeated stream`,
)

func (p *protoPrinter) enum(e pr.EnumDescriptor) {
	p.block("enum "+string(e.Name()), e, func() {
		var ranges []string
		for _, r := range toSlice(e.ReservedRanges()) {
			ranges = append(ranges, formatRange(int(r[0]), int(r[1]), math.MaxInt32))
		}
		p.printReserved(ranges, e.ReservedNames())
		values := toSlice(e.Values())
		if p.normalize { // keep the first value (the default) first, and aliases in order (JSON uses the first)
			slices.SortStableFunc(values[1:], func(a, b pr.EnumValueDescriptor) int {
				return cmp.Compare(a.Number(), b.Number())
			})
		}
		printSection(p, values, func(v pr.EnumValueDescriptor) {
			p.line("%s = %d%s;", v.Name(), v.Number(), formatBracketedOptions(p.options(v)))
		})
	})
}

func (p *protoPrinter) service(s pr.ServiceDescriptor) {
	p.block("service "+string(s.Name()), s, func() {
		printSection(p, toSlice(s.Methods()), func(m pr.MethodDescriptor) {
			head := fmt.Sprintf("rpc %s (%s%s) returns (%s%s)", m.Name(),
				textIf(m.IsStreamingClient(), "stream "), p.relativeName(m.Input(), m),
				textIf(m.IsStreamingServer(), "stream "), p.relativeName(m.Output(), m))
			if len(p.options(m)) == 0 {
				p.line("%s;", head)
			} else {
				p.block(head, m, func() {})
			}
		})
	})
}

// options returns "name = value" for each option of d, by field number.
func (p *protoPrinter) options(d pr.Descriptor) []string {
	raw, err := proto.MarshalOptions{AllowPartial: true}.Marshal(d.Options())
	if len(raw) == 0 {
		return nil
	}
	p.spendOnSearch(len(raw) * (64 + len(p.symbols)/16)) // decoding each field searches the symbols
	// A descriptor holds custom options as unknown fields, until it is read with the file's extensions.
	known := d.Options().ProtoReflect().New()
	if err == nil {
		err = proto.UnmarshalOptions{
			Resolver:       linker.ResolverFromFile(p.file),
			AllowPartial:   true,
			RecursionLimit: MaxDepth,
		}.Unmarshal(raw, known.Interface())
	}
	if err != nil {
		panic(abortPanic{fmt.Errorf("the options of %s: %w", d.FullName(), err)})
	}
	return p.formatFieldAssignments(known, " = ", func(f pr.FieldDescriptor) string {
		return "(" + p.relativeName(f, d) + ")"
	})
}

func (p *protoPrinter) formatFieldAssignments(
	m pr.Message, separator string, extensionName func(pr.FieldDescriptor) string,
) (list []string) {
	var fields []pr.FieldDescriptor
	for f := range m.Range {
		fields = append(fields, f)
	}
	slices.SortFunc(fields, func(a, b pr.FieldDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
	for _, f := range fields {
		name := f.TextName()
		if f.IsExtension() {
			name = extensionName(f)
		}
		var values []string
		switch v := m.Get(f); {
		case f.IsMap():
			for key, value := range v.Map().Range {
				values = append(values,
					"{ key: "+p.value(f.MapKey(), key.Value())+", value: "+p.value(f.MapValue(), value)+" }")
			}
			slices.Sort(values)
		case f.IsList():
			for _, item := range toSlice(v.List()) {
				values = append(values, p.value(f, item))
			}
		default:
			values = []string{p.value(f, v)}
		}
		for _, value := range values {
			list = append(list, p.spendOnMapKey(name+separator+value))
		}
	}
	return list
}

// value formats an option's value. It avoids package prototext, whose output is deliberately unstable.
func (p *protoPrinter) value(f pr.FieldDescriptor, value pr.Value) string {
	switch v := value.Interface().(type) {
	case string:
		return quoteProto(v)
	case []byte:
		return quoteProto(string(v))
	case float32, float64:
		return strings.TrimPrefix(strings.ToLower(fmt.Sprint(v)), "+")
	case pr.EnumNumber:
		p.spendOnSearch(f.Enum().Values().Len())
		if named := f.Enum().Values().ByNumber(v); named != nil {
			return p.spendOnMapKey(string(named.Name()))
		}
	case pr.Message:
		return "{ " + strings.Join(p.formatFieldAssignments(v, ": ", pr.FieldDescriptor.TextName), ", ") + " }"
	}
	return value.String()
}

func quoteProto(text string) string {
	out := []byte{'"'}
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == '"' || r == '\\':
			out = append(out, '\\', byte(r))
		case r == utf8.RuneError || !unicode.IsPrint(r):
			out, size = fmt.Appendf(out, `\%03o`, text[0]), 1
		default:
			out = append(out, text[:size]...)
		}
		text = text[size:]
	}
	return string(append(out, '"'))
}
