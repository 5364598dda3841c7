package format

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/avro"
)

// Keys that hide a field's default (as JSON text) and aliases from the Go Avro library. That library rejects some
// defaults and aliases that Java accepts, and expands defaults without a size limit.
const hiddenDefaultKey, hiddenAliasesKey = "hidden default", "hidden aliases"

func avroFieldDefault(f *avro.SchemaField) (text string, ok bool) {
	text, ok = f.Props[hiddenDefaultKey].(string)
	return text, ok
}

var stringOrComment = regexp.MustCompile(`(?s)("(?:[^"\\]|\\.)*"?)|//[^\r\n]*|/\*.*?(?:\*/|$)`)

// readAvroJSON allows comments, as Java's library does.
func readAvroJSON(text string) (any, error) {
	tree, err := readSchemaJSON(text)
	if err != nil && strings.Contains(text, "/") {
		return readSchemaJSON(stringOrComment.ReplaceAllString(text, "$1 "))
	}
	return tree, err
}

// avroRequiredKeys has the key that each complex type needs.
var avroRequiredKeys = map[string]string{
	"array":  "items",
	"map":    "values",
	"record": "fields",
	"error":  "fields",
	"enum":   "symbols",
	"fixed":  "size",
}

// avroPreprocessor rewrites avroCanonicalizer's output in place, so that the Go Avro library accepts the same schemas
// as Java's. It also charges the budget for the library's work, which repeats the namespace at each use of a name.
type avroPreprocessor struct {
	*Budget
	outline []string            // the names and types of the definition that is being read
	defined map[string][]string // the outline of each definition, by its full name
}

func (p *avroPreprocessor) addToOutline(parts ...string) {
	for _, part := range parts {
		p.mustSpend(4, 4*len(part))
	}
	p.outline = append(p.outline, parts...)
}

func (p *avroPreprocessor) rewriteSchema(tree any, namespace string) any {
	switch v := tree.(type) {
	case string:
		p.addToOutline(joinPath(splitName(v, textIf(!slices.Contains(avroPrimitives, v), namespace))))
	case []any:
		p.addToOutline(fmt.Sprint(len(v)))
		for i := range v {
			v[i] = p.rewriteSchema(v[i], namespace)
		}
	case *jsonObject:
		kind, _ := v.values["type"].(string)
		part := avroRequiredKeys[kind]
		p.dropKeysIgnoredByJava(v, part)
		if part == "fields" || part == "symbols" || part == "size" {
			return p.rewriteNamedType(v, namespace)
		}
		v.drop("name", "namespace", "aliases")
		v.values["type"] = p.rewriteSchema(v.values["type"], namespace)
		if part != "" {
			v.values[part] = p.rewriteSchema(v.values[part], namespace)
		}
		p.addToOutline(describeJSON(v.values["logicalType"]), describeJSON(v.values["scale"]))
	}
	return tree
}

// dropKeysIgnoredByJava removes what Java's library ignores: the keys of other types, and a decimal that is not valid.
func (p *avroPreprocessor) dropKeysIgnoredByJava(o *jsonObject, keyToKeep string) {
	for _, part := range avroRequiredKeys {
		if part != keyToKeep {
			o.drop(part)
		}
	}
	if o.values["logicalType"] != "decimal" {
		return
	}
	p.mustSpend(20, 0)
	alone := `{"logicalType":"decimal","name":"d","type":` + cmp.Or(textIf(keyToKeep == "size", `"fixed"`), `"bytes"`)
	for _, key := range []string{"size", "precision", "scale"} {
		alone += textIf(o.values[key] != nil, fmt.Sprintf(",%q:%s", key, describeJSON(o.values[key])))
	}
	if _, err := avro.Parse(alone + "}"); err != nil {
		o.drop("logicalType", "precision", "scale")
	}
}

// rewriteNamedType rewrites a named type's definition. A duplicate of an earlier definition is replaced by its name.
func (p *avroPreprocessor) rewriteNamedType(o *jsonObject, namespace string) any {
	if own, ok := o.values["namespace"].(string); ok {
		namespace = own
	}
	if _, ok := o.values["default"].(string); !ok {
		o.drop("default")
	}
	name := joinPath(namespace, o.values["name"].(string))
	aliases, _ := o.values["aliases"].([]any)
	p.mustSpend(20, 4*len(aliases)*len(namespace))
	p.addToOutline(name)
	outer := p.outline
	p.outline = []string{
		string(appendJSON(nil, []any{
			o.values["symbols"], o.values["size"], o.values["logicalType"], o.values["scale"],
		}, false)),
	}
	fields, _ := o.values["fields"].([]any)
	for _, field := range fields {
		if f, ok := field.(*jsonObject); ok {
			p.rewriteField(f, namespace)
		}
	}
	repeats := slices.Equal(p.defined[name], p.outline)
	p.defined[name], p.outline = p.outline, outer
	if repeats {
		return name
	}
	return o
}

func (p *avroPreprocessor) rewriteField(f *jsonObject, namespace string) {
	if kind, _ := f.values["type"].(string); avroRequiredKeys[kind] != "" && f.values[avroRequiredKeys[kind]] != nil {
		panic(abortPanic{
			fmt.Errorf("field %s: %q must stand in an object that is the field's type",
				describeJSON(f.values["name"]), avroRequiredKeys[kind]),
		})
	}
	p.dropKeysIgnoredByJava(f, "")
	f.drop(hiddenDefaultKey, hiddenAliasesKey)
	f.values["type"] = p.rewriteSchema(f.values["type"], namespace)
	if order, ok := f.values["order"].(string); ok {
		f.set("order", strings.ToLower(order))
	}
	if value, ok := f.values["default"]; ok {
		f.set(hiddenDefaultKey, string(appendJSON(nil, value, true)))
		f.drop("default")
	}
	if aliases, ok := f.values["aliases"].([]any); ok &&
		!slices.ContainsFunc(aliases, func(a any) bool { return typeOf(a) != "string" }) {
		f.set(hiddenAliasesKey, aliases)
		f.drop("aliases")
	}
	p.addToOutline(fmt.Sprint(f.values["name"], " ", f.values[hiddenDefaultKey]))
}
