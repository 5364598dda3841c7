package format

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// The bounds of schemas and values.
const (
	MaxSchemaBytes = 1 << 20 // bounds one schema's text
	MaxImports     = 100     // direct and indirect references of a schema
	MaxDepth       = 200     // nested levels of a schema, or of a value's JSON
	MaxValueBytes  = 64 << 20
	MaxValueItems  = 1_000_000 // fields and elements of one value, at all levels

	maxSchemaWithImportsBytes = 4 << 20 // bounds a schema with all its references
	maxProblems               = 100
)

var (
	errTooDeep            = fmt.Errorf("nested more than %d levels deep", MaxDepth)
	errReferencesTooLarge = fmt.Errorf("the references are too large: the limits are %d schemas and %d MiB",
		MaxImports, maxSchemaWithImportsBytes>>20)
)

// ErrNoReference is Parse's error for an import or a $ref that [Source.Imports] lacks.
var ErrNoReference = errors.New("not among the schema's references")

// Type is a schema language, spelled as the registry's API spells it.
type Type string

// The schema languages.
const (
	Avro     Type = "AVRO"
	Protobuf Type = "PROTOBUF"
	JSON     Type = "JSON"
)

// Source is a schema's text with the schemas that it refers to. The text of a
// Protobuf schema is a .proto file or a FileDescriptorProto in base64.
type Source struct {
	Type    Type
	Text    string
	Imports []Import
}

// Import is a referenced schema. Name is an Avro type's name, a Protobuf import's
// path, or the URL in a $ref. Of several imports with one name, the first counts.
type Import struct {
	Name   string
	Source Source
}

// Schema is a parsed schema.
type Schema struct {
	kind     Type
	text     string
	language language
}

// language has the operations that Avro, Protobuf and JSON Schema each implement.
type language interface {
	normalized(*Budget) string
	decode(payload []byte) ([]byte, error)
	encode(text []byte, message string) ([]byte, error)
	// incompatibilities lists why this schema cannot read writer's data. writer must have the same language.
	incompatibilities(writer language, b *Budget) []Problem
}

// Problem is what is wrong with one field. Field is a dotted path, and is empty
// for the whole schema or value.
type Problem struct{ Field, Reason string }

func (p Problem) String() string {
	if p.Field == "" {
		return p.Reason
	}
	return "field " + p.Field + ": " + p.Reason
}

// FieldError is a value's [Problem] as an error.
type FieldError struct{ Problem }

func (e *FieldError) Error() string { return e.String() }

func fieldErrorf(reason string, args ...any) error {
	return &FieldError{Problem{Reason: abbreviate(fmt.Sprintf(reason, args...))}}
}

// prefixFieldPath puts a field's name, or an index such as "[2]", before the path of a FieldError.
func prefixFieldPath(name string, err error) error {
	if e, ok := errors.AsType[*FieldError](err); ok {
		return &FieldError{Problem{abbreviate(joinPath(abbreviate(name), e.Field)), e.Reason}}
	}
	return err
}

// abbreviate cuts the middle out of a long name, path or reason.
func abbreviate(text string) string {
	const end = 250
	if len(text) <= 2*end+len("...") {
		return text
	}
	return strings.ToValidUTF8(text[:end]+"..."+text[len(text)-end:], "")
}

func joinPath(parent, child string) string {
	if parent == "" || child == "" || child[0] == '[' {
		return parent + child
	}
	return parent + "." + child
}

// Parse parses a registered schema with its references. Its budget is four times that of a new
// schema, because another registry or an earlier release may have accepted it.
func Parse(source Source) (*Schema, error) { return ParseWithBudget(nil, source, true) }

// ParseWithBudget is like Parse, but also charges the work to job if job is not nil.
func ParseWithBudget(job *Budget, source Source, alreadyRegistered bool) (_ *Schema, err error) {
	defer recoverAsError(&err)
	b := job.subBudget(errSchemaTooLarge)
	if alreadyRegistered {
		b.steps, b.bytes = 4*b.steps, 4*b.bytes
	}
	imports, err := flattenImports(source, b)
	if err != nil {
		return nil, err
	}
	s := &Schema{kind: source.Type}
	switch source.Type {
	case Avro:
		s.language, s.text, err = parseAvro(source.Text, imports, b)
	case Protobuf:
		s.language, s.text, err = parseProtobuf(source.Text, imports, b)
	case JSON:
		s.language, s.text, err = parseJSONSchema(source.Text, imports, b)
	default:
		err = fmt.Errorf("the schema type %q is not AVRO, PROTOBUF or JSON", source.Type)
	}
	if err == nil {
		// Check the canonical text too: it can be longer than the source, and must remain parseable.
		err = checkSchemaText(s.text)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

func checkSchemaText(text string) error {
	switch {
	case len(text) > MaxSchemaBytes:
		return fmt.Errorf("the schema is too large: it has %d bytes, and the limit is %d", len(text), MaxSchemaBytes)
	case strings.TrimSpace(text) == "":
		return errors.New("the schema is empty")
	case !utf8.ValidString(text):
		return errors.New("the schema is not UTF-8")
	}
	return nil
}

// flattenImports lists each import once, after the imports that it needs.
func flattenImports(root Source, b *Budget) ([]Import, error) {
	var list []Import
	seen, total := map[string]bool{}, 0
	var visit func(Source) error
	visit = func(source Source) error {
		if err := checkSchemaText(source.Text); err != nil {
			return err
		}
		if total += len(source.Text); total > maxSchemaWithImportsBytes || len(seen) > MaxImports {
			return errReferencesTooLarge
		}
		b.mustSpend(20+len(source.Text)/8, len(source.Text))
		for _, i := range source.Imports {
			if seen[i.Name] {
				continue
			}
			seen[i.Name] = true
			if i.Source.Type != root.Type {
				return fmt.Errorf("reference %q has the type %s, not %s", i.Name, i.Source.Type, root.Type)
			}
			if err := visit(i.Source); err != nil {
				return err
			}
			list = append(list, i)
		}
		return nil
	}
	return list, visit(root)
}

// abortPanic is the panic value with which our callbacks abort a library's recursion.
type abortPanic struct{ error }

// recoverAsError turns a panic into an error. It also keeps a library's panic on malformed
// input, such as a descriptor with a wrong index, from ending the process.
func recoverAsError(err *error) {
	switch r := recover().(type) {
	case nil:
	case abortPanic:
		*err = r.error
	default:
		*err = fmt.Errorf("malformed input: %v", r)
	}
}

// Type returns the schema's language.
func (s *Schema) Type() Type { return s.kind }

// Text returns the schema as the registry stores and serves it: compact JSON, or a .proto file without comments. A
// .proto file that only Confluent's lenient parser accepts is kept verbatim. Parsing the result gives the same Text.
func (s *Schema) Text() string { return s.text }

// Normalized is like Text, and also sorts the parts that have no meaningful order. It also
// charges the budget job, unless job is nil.
func (s *Schema) Normalized(job *Budget) (_ string, err error) {
	defer recoverAsError(&err)
	return s.language.normalized(job.subBudget(errSchemaTooLarge)), nil
}

// Serialized returns a Protobuf schema's FileDescriptorProto in base64, and the Text of other schemas.
func (s *Schema) Serialized() string {
	if p, ok := s.language.(*protoSchema); ok {
		return p.serialized()
	}
	return s.text
}

// Decode converts a payload to one line of JSON, which Encode accepts. The payload
// is what follows the schema id, so for Protobuf it starts with the message indexes.
func (s *Schema) Decode(payload []byte) (_ []byte, err error) {
	defer recoverAsError(&err)
	if len(payload) > MaxValueBytes {
		return nil, ErrTooLarge
	}
	text, err := s.language.decode(payload)
	if len(text) > MaxValueBytes {
		return nil, ErrTooLarge
	}
	return text, err
}

// Body checks an Avro or Protobuf payload against the size limits, and returns the bytes to pass to that format's
// decoder. For Protobuf it strips the message indexes, and also returns the message that they identify.
func (s *Schema) Body(payload []byte) (_ protoreflect.MessageDescriptor, body []byte, err error) {
	defer recoverAsError(&err)
	switch language := s.language.(type) {
	case *protoSchema:
		message, body, err := language.readMessageIndexes(payload)
		if err == nil {
			err = (&protoSizeChecker{Budget: ValueBudget(), schema: language, opaque: true}).checkMessage(message, body, 1)
		}
		return message, body, err
	case *avroSchema:
		payload, err = language.checkedBody(&avroSizeChecker{}, payload)
	}
	return nil, payload, err
}

// Encode converts JSON to a payload. For Protobuf, message names the type, and ""
// is the file's first message. An error about one field is a [*FieldError].
//
// The same text always gives the same payload. Avro and Protobuf maps are sorted by key, and
// JSON keeps the order of its members.
func (s *Schema) Encode(text []byte, message string) (_ []byte, err error) {
	defer recoverAsError(&err)
	if len(text) > MaxValueBytes {
		return nil, ErrTooLarge
	}
	return s.language.encode(text, message)
}

// Incompatibilities lists why reader cannot read all that writer can write. It
// lists at most 100 problems, and for Avro only the first.
func Incompatibilities(reader, writer *Schema) []Problem {
	return CompareWithBudget(nil, reader, writer)
}

// CompareWithBudget is like Incompatibilities, but also charges the work to job if job is not nil.
func CompareWithBudget(job *Budget, reader, writer *Schema) []Problem {
	if reader.kind != writer.kind {
		return []Problem{{
			Reason: fmt.Sprintf("the reader's schema is %s, and the writer's is %s", reader.kind, writer.kind),
		}}
	}
	var problems []Problem
	err := func() (err error) {
		defer recoverAsError(&err)
		problems = reader.language.incompatibilities(writer.language, job.subBudget(errCompareTooCostly))
		return nil
	}()
	if err != nil {
		return []Problem{{Reason: err.Error()}}
	}
	return mergeProblems(nil, problems...)
}

// mergeProblems appends the problems that list lacks, up to maxProblems.
func mergeProblems(list []Problem, more ...Problem) []Problem {
	for _, p := range more {
		if len(list) < maxProblems && !slices.Contains(list, p) {
			list = append(list, p)
		}
	}
	return list
}
