package format

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/avro"
)

type avroSchema struct {
	text   string
	parsed *avro.Schema
	// root is the tree of types, with each reference replaced by its definition. It can have cycles.
	root *avro.SchemaNode
	// plain has no logical types, so it decodes every value without loss.
	plain func() (*avro.Schema, error)
}

// Avro returns the library's form of an Avro schema, and nil for other types.
// Its fields have neither defaults nor aliases.
func (s *Schema) Avro() *avro.Schema {
	if a, ok := s.language.(*avroSchema); ok {
		return a.parsed
	}
	return nil
}

// laxAvroNames allows dashes in Avro names, because Java's library long accepted them in namespaces and registries
// still hold those schemas. rejectDashesInAvroNames rejects dashes outside namespaces.
var laxAvroNames = avro.WithLaxNames(func(name string) error {
	return avro.JavaNaming(strings.ReplaceAll(name, "-", "_"))
})

func rejectDashesInAvroNames(defined map[string]*avro.SchemaNode) error {
	for _, named := range defined {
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

func parseAvro(text string, imports []Import, b *Budget) (language, string, error) {
	parse := avro.Parse
	if len(imports) > 0 {
		parse = new(avro.SchemaCache).Parse
	}
	a, input := &avroSchema{}, avroPreprocessor{Budget: b, defined: map[string][]string{}}
	for n, i := range append(imports, Import{Source: Source{Text: text}}) {
		tree, err := readAvroJSON(i.Source.Text)
		if err == nil {
			tree = avroCanonicalizer{}.schema(tree, "")
			a.text = string(appendJSON(nil, tree, false))
			a.parsed, err = parse(string(appendJSON(nil, input.rewriteSchema(tree, ""), false)), laxAvroNames)
		}
		if err == nil {
			// Charge for the expanded schema, because the parser copies a referenced type into each schema that uses it.
			b.mustSpend(len(a.parsed.String())/8, len(a.parsed.String()))
			a.root = a.parsed.Root()
			err = rejectDashesInAvroNames(resolveAvroReferences(a.root, b))
		}
		if err != nil && n < len(imports) {
			err = fmt.Errorf("reference %q: %w", i.Name, err)
		}
		if err != nil {
			return nil, "", err
		}
	}
	a.plain = sync.OnceValues(func() (*avro.Schema, error) {
		return avro.Parse(string(a.parsed.Canonical()), laxAvroNames)
	})
	return a, a.text, nil
}

func (a *avroSchema) normalized(*Budget) string {
	tree, _ := readSchemaJSON(a.text)
	return string(appendJSON(nil, avroCanonicalizer{sorted: true}.schema(tree, ""), false))
}

var avroPrimitives = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}

// resolveAvroReferences overwrites each reference with its definition, and gives named types their
// full name. It returns the named types.
func resolveAvroReferences(root *avro.SchemaNode, b *Budget) map[string]*avro.SchemaNode {
	defined := map[string]*avro.SchemaNode{}
	references := map[*avro.SchemaNode]string{}
	var visit func(n *avro.SchemaNode, namespace string)
	visit = func(n *avro.SchemaNode, namespace string) {
		b.mustSpend(6, 4*len(namespace)+len(n.Aliases)*len(n.Namespace))
		if !n.OkLogicalType() {
			n.LogicalType = ""
		}
		// A user's type may be named "record" or "map". A reference to it has no name, items or values, and takes the
		// default case.
		switch textIf(n.Name != "" || n.Items != nil || n.Values != nil || n.Type == "union", n.Type) {
		case "record", "error", "enum", "fixed":
			namespace, n.Name = splitName(n.Name, n.Namespace)
			n.Name = joinPath(namespace, n.Name)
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
				references[n] = joinPath(splitName(n.Type, namespace))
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
func splitName(name, enclosingNamespace string) (namespace, short string) {
	if i := strings.LastIndexByte(name, '.'); i >= 0 {
		return name[:i], name[i+1:]
	}
	return enclosingNamespace, name
}

// avroCanonicalizer rewrites a schema as Avro's Java library prints it, so that equivalent schemas get the same text.
// It leaves malformed parts unchanged for the parser to reject.
type avroCanonicalizer struct {
	sorted bool // sort the custom properties
}

func (a avroCanonicalizer) schema(tree any, enclosingNamespace string) any {
	switch v := tree.(type) {
	case string:
		if namespace, short := splitName(v, enclosingNamespace); namespace == enclosingNamespace && namespace != "" &&
			!slices.Contains(avroPrimitives, short) {
			return short
		}
	case []any:
		branches := make([]any, len(v))
		for i := range v {
			branches[i] = a.schema(v[i], enclosingNamespace)
		}
		return branches
	case *jsonObject:
		switch kind, _ := v.values["type"].(string); kind {
		case "record", "error", "enum", "fixed":
			return a.namedType(v, enclosingNamespace)
		case "array", "map":
			key := map[string]string{"array": "items", "map": "values"}[kind]
			o := a.withKeysFirst(v, "type", key)
			o.values[key] = a.schema(o.values[key], enclosingNamespace)
			return o
		default:
			if len(v.keys) == 1 && slices.Contains(avroPrimitives, kind) {
				return kind
			}
			o := a.withKeysFirst(v, "type")
			if inner, ok := o.values["type"]; ok && kind == "" {
				o.values["type"] = a.schema(inner, enclosingNamespace)
			}
			return o
		}
	}
	return tree
}

func (a avroCanonicalizer) namedType(v *jsonObject, enclosingNamespace string) *jsonObject {
	name, ok := v.values["name"].(string)
	namespace, written := v.values["namespace"].(string)
	if !ok {
		panic(abortPanic{fmt.Errorf("a type of the kind %s needs a name", v.values["type"])})
	}
	if !written {
		namespace = enclosingNamespace
	}
	namespace, name = splitName(name, namespace)
	v = a.withKeysFirst(v)
	v.set("name", name)
	v.set("namespace", namespace)
	if namespace == enclosingNamespace {
		delete(v.values, "namespace")
	}
	o := a.withKeysFirst(v, "type", "name", "namespace", "doc", "fields", "symbols", "size", "default")
	a.rewriteFields(o, namespace)
	return o
}

func (a avroCanonicalizer) rewriteFields(o *jsonObject, namespace string) {
	if fields, ok := o.values["fields"].([]any); ok {
		fields = slices.Clone(fields)
		for i := range fields {
			if field, ok := fields[i].(*jsonObject); ok {
				field = a.withKeysFirst(field, "name", "type", "doc", "default", "order", "aliases")
				fields[i], field.values["type"] = field, a.schema(field.values["type"], namespace)
			}
		}
		o.values["fields"] = fields
	}
}

// withKeysFirst copies an object, with the given keys first.
func (a avroCanonicalizer) withKeysFirst(v *jsonObject, first ...string) *jsonObject {
	rest := v.keys
	if a.sorted {
		rest = slices.Sorted(slices.Values(rest))
	}
	o := newJSONObject()
	for _, key := range slices.Concat(first, rest) {
		if value, ok := v.values[key]; ok {
			o.set(key, value)
		}
	}
	return o
}
