package format

import (
	"errors"
	"fmt"
	"slices"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/parser"
	"google.golang.org/protobuf/proto"
	pr "google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// relaxForLinking edits a file that the compiler has rejected so that it links, because Confluent's parser checks
// little more than syntax and type names. fileSerial must be unique per file. Call restore after linking.
func relaxForLinking(parsed parser.Result, fileSerial int) (restore func(), err error) {
	file := parsed.FileDescriptorProto()
	names := map[*descriptorpb.EnumValueDescriptorProto]*string{}
	walkDescriptor(file.ProtoReflect(), 0, 0, func(part proto.Message, _, _ int) {
		switch d := part.(type) {
		case *descriptorpb.EnumValueDescriptorProto:
			// rename temporarily, since two enums in a scope may share a value name
			names[d], d.Name = d.Name, new(fmt.Sprint(d.GetName(), "__", fileSerial, "_", len(names)))
		case *descriptorpb.EnumDescriptorProto:
			if len(d.Value) == 0 {
				err = errors.New("an enum has no values")
			}
		case *descriptorpb.DescriptorProto:
			taken := map[int32]bool{0: true}
			for _, f := range d.Field {
				node, plain := parsed.FieldNode(f).(*ast.FieldNode)
				proto2 := file.GetSyntax() == ""
				if taken[f.GetNumber()] || (plain && hasWrongLabel(f, node, proto2)) {
					err = errors.New("a field has a wrong number or label")
				}
				taken[f.GetNumber()] = true
			}
		case hasOptions: // drop custom options: they may be undeclared, and do not affect records
			m := part.ProtoReflect()
			all, list := slices.Clone(d.GetUninterpretedOption()),
				m.Mutable(m.Descriptor().Fields().ByName("uninterpreted_option")).List()
			list.Truncate(0)
			for _, o := range all {
				if !slices.ContainsFunc(o.Name, (*descriptorpb.UninterpretedOption_NamePart).GetIsExtension) &&
					slices.Contains([]string{"features", "json_name", "packed", textIf(file.GetSyntax() != "proto3", "default")},
						o.Name[0].GetNamePart()) {
					list.Append(pr.ValueOfMessage(o.ProtoReflect()))
				}
			}
		}
	})
	return func() {
		for d, name := range names {
			d.Name = name
		}
	}, err
}

// hasWrongLabel reports whether a proto2 field outside a oneof has no label, or a field of a later syntax is required.
func hasWrongLabel(f *descriptorpb.FieldDescriptorProto, node *ast.FieldNode, proto2 bool) bool {
	if proto2 {
		return f.OneofIndex == nil && !node.Label.IsPresent()
	}
	return node.Label.Required
}

type hasOptions interface {
	GetUninterpretedOption() []*descriptorpb.UninterpretedOption
}
