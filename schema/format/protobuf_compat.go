package format

import (
	"fmt"
	"strings"

	pr "google.golang.org/protobuf/reflect/protoreflect"
)

// protoDiff compares messages by name and fields by number, with the same results as Confluent's registry.
type protoDiff struct {
	*Budget
	seen  map[[2]pr.MessageDescriptor]bool
	found []Problem
}

func (p *protoSchema) problems(writer language, b *Budget) []Problem {
	d := protoDiff{Budget: b, seen: map[[2]pr.MessageDescriptor]bool{}}
	w := writer.(*protoSchema).file
	if p.file.Package() != w.Package() {
		d.found = []Problem{{Reason: fmt.Sprintf("the reader's package is %q, and the writer's is %q", p.file.Package(), w.Package())}}
	}
	d.messages(p.file.Messages(), w.Messages())
	return d.found
}

func localName(d pr.Descriptor) string {
	return strings.TrimPrefix(string(d.FullName()), string(d.ParentFile().Package())+".")
}

func (d *protoDiff) add(at pr.Descriptor, reason string, args ...any) {
	d.found = merge(d.found, Problem{brief(localName(at)), brief(d.key(fmt.Sprintf(reason, args...)))})
}

func (d *protoDiff) messages(readers, writers pr.MessageDescriptors) {
	byName := map[pr.Name]pr.MessageDescriptor{}
	for _, r := range all(readers) {
		byName[r.Name()] = r
	}
	for _, w := range all(writers) {
		switch r := byName[w.Name()]; {
		case w.IsMapEntry():
		case r == nil:
			d.add(w, "the reader lacks this message")
		default:
			d.message(r, w)
		}
	}
}

func byNumber(m pr.MessageDescriptor) map[pr.FieldNumber]pr.FieldDescriptor {
	fields := map[pr.FieldNumber]pr.FieldDescriptor{}
	for _, f := range all(m.Fields()) {
		fields[f.Number()] = f
	}
	return fields
}

func (d *protoDiff) message(r, w pr.MessageDescriptor) {
	if d.seen[[2]pr.MessageDescriptor{r, w}] {
		return
	}
	d.seen[[2]pr.MessageDescriptor{r, w}] = true
	d.need(1+r.Fields().Len()+w.Fields().Len()+r.Messages().Len()+w.Messages().Len(), 1024)
	d.scan(r.Oneofs().Len() * w.Fields().Len())
	read, written := byNumber(r), byNumber(w)
	// first holds, for each oneof of the reader, the writer's form of its first old member.
	first := map[pr.OneofDescriptor]pr.FieldDescriptor{}
	kept := map[pr.OneofDescriptor]bool{} // the writer's oneofs of which the reader has a member
	for _, rf := range all(r.Fields()) {
		wf := written[rf.Number()]
		if wf == nil {
			if rf.Cardinality() == pr.Required {
				d.add(rf, "the reader requires it, and the writer lacks it")
			}
			continue
		}
		d.field(rf, rf, wf)
		kept[oneofOf(wf)] = true
		switch oneof := oneofOf(rf); {
		case oneof == nil:
		case first[oneof] == nil:
			first[oneof] = wf
		case oneofOf(wf) == nil || oneofOf(wf) != oneofOf(first[oneof]):
			d.add(rf, "the reader has it in oneof %s with %s, and the writer can set both", oneof.Name(), first[oneof].Name())
		}
	}
	for _, wf := range all(w.Fields()) {
		switch oneof := oneofOf(wf); {
		case read[wf.Number()] != nil:
		case wf.Cardinality() == pr.Required:
			d.add(wf, "the writer requires it, and the reader lacks it")
		case oneof != nil && (kept[oneof] || r.Oneofs().ByName(oneof.Name()) != nil):
			d.add(wf, "the reader lacks this member of oneof %s", oneof.Name())
		}
	}
	d.messages(r.Messages(), w.Messages())
}

// wireClass is equal for scalar types that can read each other's bytes.
func wireClass(f pr.FieldDescriptor) string {
	switch f.Kind() {
	case pr.Int32Kind, pr.Int64Kind, pr.Uint32Kind, pr.Uint64Kind, pr.BoolKind, pr.EnumKind:
		return "varint"
	case pr.Sint32Kind, pr.Sint64Kind:
		return "zigzag"
	case pr.StringKind, pr.BytesKind:
		return "bytes"
	case pr.Sfixed32Kind:
		return "fixed32"
	case pr.Sfixed64Kind:
		return "fixed64"
	}
	if f.IsMap() {
		return "map"
	}
	if f.Message() != nil {
		return f.Kind().String() + " " + localName(f.Message())
	}
	return f.Kind().String()
}

func typeName(f pr.FieldDescriptor) string {
	if f.Message() != nil {
		return wireClass(f)
	}
	return f.Kind().String()
}

// label is the word before a field's type, or "".
func label(f pr.FieldDescriptor) string {
	return when(f.Cardinality() != pr.Optional || f.HasOptionalKeyword(), f.Cardinality().String())
}

func (d *protoDiff) field(at, r, w pr.FieldDescriptor) {
	switch {
	case d.key(wireClass(r)) != d.key(wireClass(w)):
		d.add(at, "number %d is %s for the reader, and %s for the writer", at.Number(), typeName(r), typeName(w))
	case r.IsMap():
		d.field(at, r.MapKey(), w.MapKey())
		d.field(at, r.MapValue(), w.MapValue())
	case r.Message() != nil:
		d.message(r.Message(), w.Message())
	case at == r && wireClass(r) != "bytes" && label(r) != "" && label(w) != "" && label(r) != label(w):
		d.add(at, "number %d is %s for the reader, and %s for the writer", at.Number(), label(r), label(w))
	}
}
