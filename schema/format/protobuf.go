package format

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// rootProtoFileName is the name that Confluent's registry gives to a schema's own file.
const rootProtoFileName = "default"

type protoSchema struct {
	file  linker.Result
	files linker.Files // with all direct and indirect imports
	// verbatim is the original text of a schema that compiled only after relaxForLinking. It is used instead of printing
	// the descriptor, which has lost options.
	verbatim     string
	declarations int // the number of declarations in all files
}

func parseProtobuf(text string, imports []Import, b *Budget) (language, string, error) {
	c := &protoCompiler{Budget: b, sources: map[string]string{}, done: map[string]linker.File{rootProtoFileName: nil}}
	for _, i := range imports {
		c.sources[i.Name] = i.Source.Text
	}
	file, err := c.compile(rootProtoFileName, text)
	if err != nil {
		c = &protoCompiler{
			Budget:  b,
			sources: c.sources,
			done:    map[string]linker.File{rootProtoFileName: nil},
			lenient: true,
		}
		if file, err := c.compile(rootProtoFileName, text); err == nil {
			return &protoSchema{file, append(c.files, file), c.last, c.declarations}, c.last, nil
		}
	}
	if e, ok := errors.AsType[reporter.ErrorWithPos](err); ok && e.GetPosition().Filename == rootProtoFileName &&
		e.GetPosition().Line > 0 {
		err = fmt.Errorf("line %d: %w", e.GetPosition().Line, e.Unwrap())
	}
	if err != nil {
		return nil, "", err
	}
	p := &protoSchema{file, append(c.files, file), "", c.declarations}
	return p, printProto(p, false, b), nil
}

func (p *protoSchema) normalized(b *Budget) string {
	if p.verbatim != "" {
		return p.verbatim
	}
	return printProto(p, true, b)
}

func (p *protoSchema) serialized() string {
	raw, _ := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(p.file.FileDescriptorProto())
	return base64.StdEncoding.EncodeToString(raw)
}

// protoCompiler compiles one schema and the files that it imports.
type protoCompiler struct {
	*Budget
	sources map[string]string
	done    map[string]linker.File // nil while the file is being compiled
	files   linker.Files
	symbols linker.Symbols
	lenient bool   // files pass through relaxForLinking first
	last    string // the text of the file that was linked last

	declarations, publicImports int
	widest                      int // the most members of one message or enum
}

var standardProtoImports = protocompile.WithStandardImports(protocompile.CompositeResolver{})

func (c *protoCompiler) load(name string) (file linker.File, err error) {
	if file, ok := c.done[name]; ok {
		if file == nil {
			return nil, fmt.Errorf("%q imports itself", name)
		}
		return file, nil
	}
	c.done[name] = nil
	// The standard files import each other, so a reference cannot replace one of them.
	if standard, missing := standardProtoImports.FindFileByPath(name); missing == nil {
		file, err = linker.NewFileRecursive(standard.Desc)
	} else if text, ok := c.sources[name]; ok {
		file, err = c.compile(name, text)
	} else if body, ok := builtInProtoFiles[name]; ok {
		file, err = c.compile(name, builtInProtoSource(name, body))
	} else {
		err = fmt.Errorf("the import %q is %w", name, ErrNoReference)
	}
	if err == nil {
		c.done[name], c.files = file, append(c.files, file)
	}
	return file, err
}

// compile compiles one file. A descriptor is first printed as .proto text, because the compiler fully checks only text.
func (c *protoCompiler) compile(name, text string) (_ linker.Result, err error) {
	defer recoverAsError(&err) // some of the compiler's checks panic, and a lenient retry may still succeed
	descriptor, err := c.readDescriptor(name, text)
	if err != nil {
		return nil, err
	}
	if descriptor != nil {
		descriptor.Name, descriptor.SourceCodeInfo = &name, nil
		file, err := c.link(parser.ResultWithoutAST(descriptor), &linker.Symbols{})
		if err != nil {
			return nil, err
		}
		text = printProto(&protoSchema{file: file, files: append(slices.Clip(c.files), file)}, false, c.Budget)
	}
	parsed, err := c.parseText(name, text, !c.lenient)
	if err != nil {
		return nil, err
	}
	file, err := c.link(parsed, &c.symbols)
	c.last = text
	return file, err
}

func (c *protoCompiler) link(parsed parser.Result, symbols *linker.Symbols) (linker.Result, error) {
	var imports linker.Files
	for _, name := range parsed.FileDescriptorProto().GetDependency() {
		file, err := c.load(name)
		if err != nil {
			return nil, err
		}
		imports = append(imports, file)
	}
	c.chargeForLinking(parsed.FileDescriptorProto())
	restore := func() {}
	if c.lenient {
		var err error
		if restore, err = relaxForLinking(parsed, c.declarations); err != nil {
			return nil, err
		}
	}
	handler := reporter.NewHandler(nil)
	file, err := linker.Link(parsed, imports, symbols, handler)
	restore()
	if err != nil {
		return nil, err
	}
	if _, err := options.InterpretOptions(file, handler); err != nil {
		return nil, err
	}
	if parsed.AST() != nil && !c.lenient {
		err = file.ValidateOptions(handler, symbols)
	}
	file.RemoveAST()
	return file, err
}

// readDescriptor decodes text as a file descriptor, or returns nil for ordinary .proto text. Text with map_entry
// messages, which Confluent's registry prints but compilers reject, is also converted to a descriptor.
func (c *protoCompiler) readDescriptor(name, text string) (*descriptorpb.FileDescriptorProto, error) {
	if raw, err := base64.StdEncoding.DecodeString(text); err == nil {
		c.mustSpend(len(raw)/4, 0)
		descriptor := &descriptorpb.FileDescriptorProto{}
		if err := (proto.UnmarshalOptions{RecursionLimit: MaxDepth}).Unmarshal(raw, descriptor); err != nil {
			return nil, errors.New("the schema is neither a .proto file nor a descriptor in base64")
		}
		return descriptor, nil
	}
	if !strings.Contains(text, "map_entry") {
		return nil, nil
	}
	parsed, err := c.parseText(name, text, false)
	if err != nil {
		return nil, err
	}
	markMapEntries(parsed.FileDescriptorProto().GetMessageType())
	return parsed.FileDescriptorProto(), nil
}

func markMapEntries(messages []*descriptorpb.DescriptorProto) {
	for _, m := range messages {
		if o := m.GetOptions().GetUninterpretedOption(); len(o) == 1 && o[0].GetName()[0].GetNamePart() == "map_entry" {
			m.Options = &descriptorpb.MessageOptions{MapEntry: new(o[0].GetIdentifierValue() == "true")}
		}
		markMapEntries(m.GetNestedType())
	}
}

func (c *protoCompiler) parseText(name, text string, validate bool) (parser.Result, error) {
	text, err := c.chargeForParsing(text)
	if err != nil {
		return nil, err
	}
	handler := reporter.NewHandler(nil)
	tree, err := parser.Parse(name, strings.NewReader(text), handler)
	if err != nil {
		return nil, err
	}
	parsed, err := parser.ResultFromAST(tree, validate, handler)
	if err != nil {
		return nil, err
	}
	// Kafka Connect writes Confluent's options without their import.
	if file := parsed.FileDescriptorProto(); confluentMetaOptionRegexp.MatchString(text) &&
		!slices.Contains(file.GetDependency(), confluentMetaProtoPath) {
		file.Dependency = append(file.Dependency, confluentMetaProtoPath)
	}
	return parsed, nil
}
