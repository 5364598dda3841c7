package format

import (
	"fmt"
	"regexp"
	"strings"

	"google.golang.org/protobuf/proto"
	pr "google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// protoToken matches what chargeForParsing counts, and the strings and comments that it skips.
var protoToken = regexp.MustCompile(
	`(?s)"(?:[^"\\\n]|\\.)*"?|'(?:[^'\\\n]|\\.)*'?|//[^\n]*|/\*.*?(?:\*/|$)|[][{}<>.;,:]`)

// chargeForParsing charges the budget for parsing .proto text. The parser uses kilobytes per nesting level, where each
// dot in an option name counts as a level, and it copies the enclosing names for each statement and option value.
//
// It returns the text with very long lines split, because the compiler scans a line from its start to compute each
// column number.
func (c *protoCompiler) chargeForParsing(text string) (string, error) {
	var out strings.Builder
	column, longestGap := 0, 0
	scopes := []int{0} // the bytes of the enclosing names
	head := 0          // the bytes of the current statement
	dots := 0
	for at := protoToken.FindStringIndex(text); at != nil; at = protoToken.FindStringIndex(text) {
		token, scope := text[at[0]:at[1]], scopes[len(scopes)-1]
		head += len(strings.TrimSpace(text[:at[0]]))
		out.WriteString(text[:at[1]])
		if strings.Contains(text[:at[1]], "\n") {
			column = 0
		}
		if column += at[1]; column > 4<<10 && token != "." {
			out.WriteByte('\n')
			column = 0
		}
		text, longestGap = text[at[1]:], max(longestGap, at[0])
		c.spendOnSearch(longestGap / 2)
		c.mustSpend(4, 2*scope)
		switch token {
		case "{", "[", "<":
			scopes, head = append(scopes, scope+head), 0
		case "}", "]", ">":
			scopes, head = scopes[:max(1, len(scopes)-1)], 0
		case ".":
			dots++
		case ";", ",":
			dots, head = 0, 0
		case ":":
			dots = 0
		}
		if len(scopes)-1+dots > MaxDepth/2 {
			return "", fmt.Errorf("nested more than %d levels deep", MaxDepth/2)
		}
	}
	return out.String() + text, nil
}

// chargeForLinking charges the budget for linking file. The linker builds each declaration's full name, and looks up
// each referenced name in every enclosing scope of every visible file.
func (c *protoCompiler) chargeForLinking(file *descriptorpb.FileDescriptorProto) {
	visible := 1 + len(file.Dependency) + c.publicImports
	c.publicImports += len(file.PublicDependency)
	searches := 0 // linear searches through a message's fields or an enum's values
	walkDescriptor(file.ProtoReflect(), len(file.GetPackage()), 1+strings.Count(file.GetPackage(), "."),
		func(part proto.Message, scope, levels int) {
			c.declarations++
			c.mustSpend(4, scope)
			used, uses := "", 1
			switch d := part.(type) {
			case *descriptorpb.FileDescriptorProto:
				c.mustSpend(0, levels*scope)
				c.spendOnSearch(visible * visible)
			case *descriptorpb.FieldDescriptorProto:
				used = d.GetTypeName() + d.GetExtendee()
				searches += min(1, len(d.GetExtendee()+d.GetDefaultValue()))
			case *descriptorpb.MethodDescriptorProto:
				used = d.GetInputType() + d.GetOutputType()
			case *descriptorpb.UninterpretedOption_NamePart:
				used = textIf(d.GetIsExtension(), d.GetNamePart())
			case *descriptorpb.UninterpretedOption:
				searches += 1 + strings.Count(d.GetAggregateValue(), " ")/2
				used, uses = "[", strings.Count(d.GetAggregateValue(), "[")
			case *descriptorpb.DescriptorProto:
				c.widest = max(c.widest, len(d.Field), len(d.ExtensionRange))
				c.spendOnSearch(len(d.Field) * (len(d.OneofDecl) + 16*len(d.NestedType)))
			case *descriptorpb.EnumDescriptorProto:
				c.widest = max(c.widest, len(d.Value))
			}
			if used != "" {
				c.mustSpend(0, uses*levels*(scope+len(used))/2)
				c.spendOnSearch(uses * levels * visible * (16 + (scope+len(used))/16))
			}
		})
	c.spendOnSearch(searches * c.widest / 2)
}

// walkDescriptor visits a descriptor and all within it. scope is the length of a part's full name, and levels is its
// depth.
func walkDescriptor(m pr.Message, scope, levels int, visit func(part proto.Message, scope, levels int)) {
	if named, ok := m.Interface().(interface{ GetName() string }); ok {
		scope, levels = scope+1+len(named.GetName()), levels+1
	}
	visit(m.Interface(), scope, levels)
	for f, v := range m.Range {
		if f.Message() != nil && f.IsList() {
			for _, item := range toSlice(v.List()) {
				walkDescriptor(item.Message(), scope, levels, visit)
			}
		} else if f.Message() != nil {
			walkDescriptor(v.Message(), scope, levels, visit)
		}
	}
}
