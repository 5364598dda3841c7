package format

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/avro"
)

type avroSchema struct {
	text   string
	parsed *avro.Schema
	// root is the tree of types, with each reference replaced by its definition. It can have cycles.
	root func() *avro.SchemaNode
	// plain has no logical types, so it decodes every value without loss.
	plain func() (*avro.Schema, error)
}

// Avro returns the library's form of an Avro schema, and nil for other types.
func (s *Schema) Avro() *avro.Schema {
	if a, ok := s.language.(*avroSchema); ok {
		return a.parsed
	}
	return nil
}

// avroNames lets dashes pass. Java's library long accepted them in namespaces, so registries
// hold such schemas. refuseDashes covers the other names.
var avroNames = avro.WithLaxNames(func(name string) error { return avro.JavaNaming(strings.ReplaceAll(name, "-", "_")) })

func refuseDashes(s *avro.Schema) error {
	if !strings.Contains(s.String(), "-") {
		return nil
	}
	for _, named := range linkAvro(s.Root()) {
		_, short := splitName(named.Name, "")
		names := append([]string{short}, named.Symbols...)
		for _, f := range named.Fields {
			names = append(names, f.Name)
		}
		for _, name := range names {
			if err := avro.JavaNaming(name); err != nil {
				return fmt.Errorf("invalid name %q in %s: %w", name, named.Name, err)
			}
		}
	}
	return nil
}

// nestedDefault matches a default that can hold a record.
var nestedDefault = regexp.MustCompile(`"default":(\{|\[[^\]])`)

func parseAvro(text string, imports []Import) (language, string, error) {
	var trees []any
	var texts []string
	for _, i := range append(imports, Import{Source: Source{Text: text}}) {
		tree, err := readSchemaJSON(i.Source.Text)
		if err != nil {
			return nil, "", err
		}
		trees, texts = append(trees, tree), append(texts, avroLayout{}.text(tree))
	}
	parseAll := func(layout avroLayout, check func(*avro.Schema) error) (parsed *avro.Schema, err error) {
		parse := avro.Parse
		if len(imports) > 0 {
			parse = new(avro.SchemaCache).Parse
		}
		total := 0
		for i, tree := range trees {
			if parsed, err = parse(layout.text(tree), avroNames); err == nil {
				// The parser copies a referenced type into each schema that uses it.
				if total += len(parsed.String()); total > maxTotalBytes {
					return nil, errReferences
				}
				err = check(parsed)
			}
			if err != nil && i < len(imports) {
				return nil, fmt.Errorf("reference %q: %w", imports[i].Name, err)
			}
		}
		return parsed, err
	}
	// The parser fills the gaps of a record's default from the defaults of its fields, which
	// can double at each level. So it first gets the defaults under a name that it ignores.
	if slices.ContainsFunc(texts, nestedDefault.MatchString) {
		var meter defaultsMeter
		if _, err := parseAll(avroLayout{hideDefaults: true}, meter.schema); err != nil {
			return nil, "", err
		}
	}
	parsed, err := parseAll(avroLayout{forParser: true}, refuseDashes)
	if err != nil {
		return nil, "", err
	}
	a := &avroSchema{text: texts[len(imports)], parsed: parsed}
	a.plain = sync.OnceValues(func() (*avro.Schema, error) { return avro.Parse(string(parsed.Canonical()), avroNames) })
	a.root = sync.OnceValue(func() *avro.SchemaNode {
		root := parsed.Root()
		linkAvro(root)
		return root
	})
	return a, a.text, nil
}

const hiddenDefault = "hidden default"

// defaultsMeter counts the values that a schema's defaults expand to.
type defaultsMeter struct{ budget }

func (m *defaultsMeter) schema(s *avro.Schema) error {
	for _, named := range linkAvro(s.Root()) {
		for i := range named.Fields {
			if m.value(&named.Fields[i].Type, named.Fields[i].Props[hiddenDefault], 1) != nil {
				return errors.New("the schema's defaults are too large or nested too deeply")
			}
		}
	}
	return nil
}

func (m *defaultsMeter) value(n *avro.SchemaNode, value any, depth int) error {
	text, _ := value.(string)
	members, isObject := value.(map[string]any)
	items, _ := value.([]any)
	err := m.spend(depth, len(text))
	visit := func(child *avro.SchemaNode, value any) {
		if err == nil && child != nil {
			err = m.value(child, value, depth+1)
		}
	}
	for i := range n.Branches {
		visit(&n.Branches[i], value)
	}
	for _, item := range items {
		visit(n.Items, item)
	}
	for _, member := range members {
		visit(n.Values, member)
	}
	for i := 0; isObject && i < len(n.Fields); i++ {
		member, given := members[n.Fields[i].Name]
		if !given {
			member = n.Fields[i].Props[hiddenDefault]
		}
		visit(&n.Fields[i].Type, member)
	}
	return err
}

func (a *avroSchema) normalized() string {
	tree, _ := readSchemaJSON(a.text)
	return avroLayout{sorted: true}.text(tree)
}

func (a *avroSchema) problems(writer language) []Problem {
	err := avro.CheckCompatibility(writer.(*avroSchema).parsed, a.parsed)
	if err == nil {
		return nil
	}
	e, ok := errors.AsType[*avro.CompatibilityError](err)
	if !ok {
		return []Problem{{Reason: err.Error()}}
	}
	p := Problem{Field: strings.TrimPrefix(strings.TrimPrefix(e.Path, "(root)"), "."), Reason: e.Detail}
	if e.WriterType != "" && e.WriterType != e.ReaderType {
		p.Reason += fmt.Sprintf(" (the reader has %s, and the writer has %s)", e.ReaderType, e.WriterType)
	}
	return []Problem{p}
}

var avroPrimitives = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}

// linkAvro overwrites each reference with its definition, and gives named types their
// full name. It returns the named types.
func linkAvro(root *avro.SchemaNode) map[string]*avro.SchemaNode {
	defined := map[string]*avro.SchemaNode{}
	references := map[*avro.SchemaNode]string{}
	var visit func(n *avro.SchemaNode, namespace string)
	visit = func(n *avro.SchemaNode, namespace string) {
		if !n.OkLogicalType() {
			n.LogicalType = ""
		}
		switch n.Type {
		case "record", "error", "enum", "fixed":
			namespace, n.Name = splitName(n.Name, n.Namespace)
			n.Name = join(namespace, n.Name)
			defined[n.Name] = n
			if n.Type == "record" || n.Type == "error" {
				n.Type = "record"
				for i := range n.Fields {
					visit(&n.Fields[i].Type, namespace)
				}
			}
		case "array":
			visit(n.Items, namespace)
		case "map":
			visit(n.Values, namespace)
		case "union":
			for i := range n.Branches {
				visit(&n.Branches[i], namespace)
			}
		default:
			if !slices.Contains(avroPrimitives, n.Type) {
				references[n] = join(splitName(n.Type, namespace))
			}
		}
	}
	visit(root, "")
	for n, name := range references {
		if defined[name] == nil {
			name = n.Type // a type without a namespace
		}
		*n = *defined[name]
	}
	return defined
}

// splitName returns the namespace and the short name of a name that is written within a namespace.
func splitName(name, enclosing string) (namespace, short string) {
	if i := strings.LastIndexByte(name, '.'); i >= 0 {
		return name[:i], name[i+1:]
	}
	return enclosing, name
}

// avroLayout writes a schema as Avro's Java library does, so that spellings of one
// schema get one text. It passes on what is malformed, for the parser to refuse.
type avroLayout struct {
	sorted bool // sort the custom properties
	// forParser drops "default": null where the type has no null. Confluent's
	// registry accepts this common mistake, and the parser does not.
	forParser    bool
	hideDefaults bool // rename each field's default to hiddenDefault
}

func (l avroLayout) text(tree any) string { return string(appendJSON(nil, l.schema(tree, ""), false)) }

func (l avroLayout) schema(tree any, enclosing string) any {
	switch v := tree.(type) {
	case string:
		if namespace, short := splitName(v, enclosing); namespace == enclosing && namespace != "" && !slices.Contains(avroPrimitives, short) {
			return short
		}
	case []any:
		branches := make([]any, len(v))
		for i := range v {
			branches[i] = l.schema(v[i], enclosing)
		}
		return branches
	case *object:
		switch kind, _ := v.values["type"].(string); kind {
		case "record", "error", "enum", "fixed":
			return l.named(v, enclosing)
		case "array", "map":
			key := map[string]string{"array": "items", "map": "values"}[kind]
			o := l.ordered(v, "type", key)
			o.values[key] = l.schema(o.values[key], enclosing)
			return o
		default:
			if len(v.keys) == 1 && slices.Contains(avroPrimitives, kind) {
				return kind
			}
			o := l.ordered(v, "type")
			if inner, ok := o.values["type"]; ok && kind == "" {
				o.values["type"] = l.schema(inner, enclosing)
			}
			return o
		}
	}
	return tree
}

func (l avroLayout) named(v *object, enclosing string) *object {
	name, ok := v.values["name"].(string)
	namespace, written := v.values["namespace"].(string)
	if !ok || !written && v.values["namespace"] != nil {
		panic(abort{fmt.Errorf("a type of the kind %s needs a name, and its name and namespace must be strings", v.values["type"])})
	}
	if !written {
		namespace = enclosing
	}
	namespace, name = splitName(name, namespace)
	v = l.ordered(v)
	v.set("name", name)
	v.set("namespace", namespace)
	if namespace == enclosing {
		delete(v.values, "namespace")
	}
	o := l.ordered(v, "type", "name", "namespace", "doc", "fields", "symbols", "size", "default")
	l.fields(o, namespace)
	return o
}

func (l avroLayout) fields(o *object, namespace string) {
	if fields, ok := o.values["fields"].([]any); ok {
		fields = slices.Clone(fields)
		for i := range fields {
			if field, ok := fields[i].(*object); ok {
				fields[i] = l.field(field, namespace)
			}
		}
		o.values["fields"] = fields
	}
}

// avroParts has the key that each complex type needs.
var avroParts = map[string]string{"array": "items", "map": "values", "record": "fields", "error": "fields", "enum": "symbols", "fixed": "size"}

func (l avroLayout) field(v *object, namespace string) *object {
	o := l.ordered(v, "name", "type", "doc", "default", "order", "aliases")
	kind := l.schema(o.values["type"], namespace)
	o.values["type"] = kind
	branches, _ := kind.([]any)
	if name, _ := kind.(string); (l.forParser || l.hideDefaults) && o.values[avroParts[name]] != nil && avroParts[name] != "" {
		// The parser would take the type's keys from the field itself, and Java's does not.
		bare := newObject()
		bare.set("type", name)
		o.values["type"] = bare
	}
	if (l.forParser || l.hideDefaults) && o.values["default"] == "null" && len(branches) > 0 && branches[0] == "null" && !slices.Contains(branches, "string") {
		o.values["default"] = nil // another common mistake that Confluent's registry accepts
	}
	if l.hideDefaults {
		o.set(hiddenDefault, o.values["default"])
	}
	if l.hideDefaults || l.forParser && o.values["default"] == nil && kind != "null" && !slices.Contains(branches, "null") {
		delete(o.values, "default")
		return l.ordered(o)
	}
	return o
}

// ordered copies an object, with the given keys first.
func (l avroLayout) ordered(v *object, first ...string) *object {
	rest := v.keys
	if l.sorted {
		rest = slices.Sorted(slices.Values(rest))
	}
	o := newObject()
	for _, key := range slices.Concat(first, rest) {
		if value, ok := v.values[key]; ok {
			o.set(key, value)
		}
	}
	return o
}
