package format

import (
	"fmt"
	"strings"

	pr "google.golang.org/protobuf/reflect/protoreflect"
)

// protoCompatChecker compares messages by name and fields by number, with the same results as Confluent's registry.
type protoCompatChecker struct {
	*Budget
	seen  map[[2]pr.MessageDescriptor]bool
	found []Problem
}

func (p *protoSchema) incompatibilities(writer language, b *Budget) []Problem {
	d := protoCompatChecker{Budget: b, seen: map[[2]pr.MessageDescriptor]bool{}}
	w := writer.(*protoSchema).file
	if p.file.Package() != w.Package() {
		d.found = []Problem{{
			Reason: fmt.Sprintf("the reader's package is %q, and the writer's is %q", p.file.Package(), w.Package()),
		}}
	}
	d.compareMessages(p.file.Messages(), w.Messages())
	return d.found
}

func localName(d pr.Descriptor) string {
	return strings.TrimPrefix(string(d.FullName()), string(d.ParentFile().Package())+".")
}

func (p *protoCompatChecker) addProblem(at pr.Descriptor, reason string, args ...any) {
	p.found = mergeProblems(p.found, Problem{
		abbreviate(localName(at)), abbreviate(p.spendOnMapKey(fmt.Sprintf(reason, args...))),
	})
}

func (p *protoCompatChecker) compareMessages(readers, writers pr.MessageDescriptors) {
	byName := map[pr.Name]pr.MessageDescriptor{}
	for _, r := range toSlice(readers) {
		byName[r.Name()] = r
	}
	for _, w := range toSlice(writers) {
		switch r := byName[w.Name()]; {
		case w.IsMapEntry():
		case r == nil:
			p.addProblem(w, "the reader lacks this message")
		default:
			p.compareMessage(r, w)
		}
	}
}

func fieldsByNumber(m pr.MessageDescriptor) map[pr.FieldNumber]pr.FieldDescriptor {
	fields := map[pr.FieldNumber]pr.FieldDescriptor{}
	for _, f := range toSlice(m.Fields()) {
		fields[f.Number()] = f
	}
	return fields
}

func (p *protoCompatChecker) compareMessage(r, w pr.MessageDescriptor) {
	if p.seen[[2]pr.MessageDescriptor{r, w}] {
		return
	}
	p.seen[[2]pr.MessageDescriptor{r, w}] = true
	p.mustSpend(1+r.Fields().Len()+w.Fields().Len()+r.Messages().Len()+w.Messages().Len(), 1024)
	p.spendOnSearch(r.Oneofs().Len() * w.Fields().Len())
	read, written := fieldsByNumber(r), fieldsByNumber(w)
	// first maps each oneof of the reader to the writer's field for the first member that both schemas have.
	first := map[pr.OneofDescriptor]pr.FieldDescriptor{}
	kept := map[pr.OneofDescriptor]bool{} // the writer's oneofs of which the reader has a member
	for _, rf := range toSlice(r.Fields()) {
		wf := written[rf.Number()]
		if wf == nil {
			if rf.Cardinality() == pr.Required {
				p.addProblem(rf, "the reader requires it, and the writer lacks it")
			}
			continue
		}
		p.compareField(rf, rf, wf)
		kept[oneofOf(wf)] = true
		switch oneof := oneofOf(rf); {
		case oneof == nil:
		case first[oneof] == nil:
			first[oneof] = wf
		case oneofOf(wf) == nil || oneofOf(wf) != oneofOf(first[oneof]):
			p.addProblem(rf, "the reader has it in oneof %s with %s, and the writer can set both",
				oneof.Name(), first[oneof].Name())
		}
	}
	for _, wf := range toSlice(w.Fields()) {
		switch oneof := oneofOf(wf); {
		case read[wf.Number()] != nil:
		case wf.Cardinality() == pr.Required:
			p.addProblem(wf, "the writer requires it, and the reader lacks it")
		case oneof != nil && (kept[oneof] || r.Oneofs().ByName(oneof.Name()) != nil):
			p.addProblem(wf, "the reader lacks this member of oneof %s", oneof.Name())
		}
	}
	p.compareMessages(r.Messages(), w.Messages())
}

// wireCompatibilityClass returns the same string for scalar types that are wire-compatible with each other.
func wireCompatibilityClass(f pr.FieldDescriptor) string {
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
		return wireCompatibilityClass(f)
	}
	return f.Kind().String()
}

// label returns a field's declared label ("optional", "required" or "repeated"), or "".
func label(f pr.FieldDescriptor) string {
	return textIf(f.Cardinality() != pr.Optional || f.HasOptionalKeyword(), f.Cardinality().String())
}

func (p *protoCompatChecker) compareField(reportAt, r, w pr.FieldDescriptor) {
	switch {
	case p.spendOnMapKey(wireCompatibilityClass(r)) != p.spendOnMapKey(wireCompatibilityClass(w)):
		p.addProblem(reportAt, "number %d is %s for the reader, and %s for the writer",
			reportAt.Number(), typeName(r), typeName(w))
	case r.IsMap():
		p.compareField(reportAt, r.MapKey(), w.MapKey())
		p.compareField(reportAt, r.MapValue(), w.MapValue())
	case r.Message() != nil:
		p.compareMessage(r.Message(), w.Message())
	case reportAt == r && wireCompatibilityClass(r) != "bytes" && label(r) != "" && label(w) != "" &&
		label(r) != label(w):
		p.addProblem(reportAt, "number %d is %s for the reader, and %s for the writer",
			reportAt.Number(), label(r), label(w))
	}
}
