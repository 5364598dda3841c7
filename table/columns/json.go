package columns

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"strandline/schema/format"
)

// jsonShape returns the shape of a JSON Schema. Its text gives the order of the properties.
// The decoder checks types and additionalProperties, and no other constraint.
func jsonShape(source *format.Schema, connectDecimals bool) *Shape {
	schema := source.JSON()
	j := &jsonTypeBuilder{
		source:          source,
		place:           jsonPropertyPositions(source.Text()),
		nodes:           map[*jsonschema.Schema]*node{},
		budget:          shapeBudget(),
		connectDecimals: connectDecimals,
	}
	root := j.node(schema)
	shape := &Shape{
		Name:       schema.Title,
		root:       root,
		jsonSchema: source,
		decode: func(d *decoding, payload []byte) (value, error) {
			v, err := d.jsonDocument(root, payload)
			if err == nil && len(bytes.TrimLeft(payload[d.json.InputOffset():], " \t\r\n")) > 0 {
				err = errors.New("more follows the JSON value")
			}
			if errors.Is(err, io.EOF) {
				err = errors.New("the value is empty")
			}
			if err == nil && !v.set && root.kind == kindStruct {
				d.partial = true // mark the row as incomplete, or its all-null columns would look like an empty object
				if schema.Types != nil && !slices.Contains(schema.Types.ToStrings(), "null") {
					err = errors.New("the schema has the type object, but the value is null")
				}
			}
			return v, err
		},
	}
	return shape.rejectIfOverBudget(&j.budget)
}

// jsonPropertyPositions returns the position in the JSON text at which each key first has an object as its value.
func jsonPropertyPositions(compactText string) map[string]int {
	first, in := map[string]int{}, jsontext.NewDecoder(strings.NewReader(compactText), jsontext.AllowDuplicateNames(true))
	for token, err := in.ReadToken(); err == nil; token, err = in.ReadToken() {
		if at := int(in.InputOffset()); strings.HasPrefix(compactText[at:], ":{") {
			first[token.String()] = cmp.Or(first[token.String()], at)
		}
	}
	return first
}

type jsonTypeBuilder struct {
	source          *format.Schema
	document        any // the source's text, once it is parsed
	connectDecimals bool
	place           map[string]int
	nodes           map[*jsonschema.Schema]*node
	budget          format.Budget
}

// applicableSchemas returns the schemas that all apply to a value: s, and those of its $ref and allOf.
func (j *jsonTypeBuilder) applicableSchemas(s *jsonschema.Schema) []*jsonschema.Schema {
	all, seen := []*jsonschema.Schema{s}, map[*jsonschema.Schema]bool{s: true}
	for i := 0; i < len(all); i++ {
		if p := all[i]; j.budget.Spend(1+len(p.AllOf)+len(p.AnyOf)+len(p.OneOf),
			len(cmp.Or(p.Enum, new(jsonschema.Enum)).Values)) != nil {
			return nil
		}
		next := append([]*jsonschema.Schema{all[i].Ref, all[i].RecursiveRef}, all[i].AllOf...)
		if dynamic := all[i].DynamicRef; dynamic != nil {
			next = append(next, dynamic.Ref)
		}
		if only := alternatives(all[i]); len(only) == 1 {
			next = append(next, only[0])
		}
		for _, part := range next {
			if part != nil && !seen[part] {
				all, seen[part] = append(all, part), true
			}
		}
	}
	return all
}

// alternatives returns the branches of anyOf and oneOf, except those of type null.
func alternatives(s *jsonschema.Schema) []*jsonschema.Schema {
	return slices.DeleteFunc(slices.Concat(s.AnyOf, s.OneOf), func(a *jsonschema.Schema) bool {
		return a.Types != nil && slices.Equal(a.Types.ToStrings(), []string{"null"})
	})
}

// typesOf returns the JSON types other than null that a schema declares or implies.
func typesOf(s *jsonschema.Schema) []string {
	notText := func(v any) bool { _, ok := v.(string); return !ok && v != nil }
	switch {
	case s.Types != nil:
		types := s.Types.ToStrings()
		number := slices.Contains(types, "number")
		return slices.DeleteFunc(types, func(t string) bool { return t == "null" || (t == "integer" && number) })
	case len(s.Properties) > 0:
		return []string{"object"}
	case s.Enum != nil && !slices.ContainsFunc(s.Enum.Values, notText), s.Const != nil && !notText(*s.Const):
		return []string{"string"}
	}
	return nil
}

func (j *jsonTypeBuilder) node(s *jsonschema.Schema) *node {
	all := slices.DeleteFunc(j.applicableSchemas(s), func(p *jsonschema.Schema) bool {
		return typesOf(p) == nil && len(alternatives(p)) < 2
	})
	if len(all) == 0 {
		return scalarTypeNode(kindJSON)
	}
	for _, p := range all {
		if decimal := j.jsonDecimal(p); decimal != nil {
			return decimal
		}
	}
	if len(all) == 1 {
		s = all[0] // all references to a type share one node, so recursion is detected immediately
	}
	if t := j.nodes[s]; t != nil {
		return t
	}
	t := scalarTypeNode(kindUnion)
	j.nodes[s] = t
	var types []string
	if i := slices.IndexFunc(all, func(p *jsonschema.Schema) bool { return len(typesOf(p)) > 0 }); i >= 0 {
		types = typesOf(all[i])
	}
	if len(types) == 1 {
		return j.populateNode(t, types[0], all)
	}
	var branches []*node
	for _, name := range types {
		branches = append(branches, j.populateNode(new(node), name, all))
	}
	if len(types) == 0 {
		for _, a := range alternatives(all[0]) {
			branches = append(branches, j.node(a))
		}
	}
	return jsonUnion(t, branches)
}

// jsonUnion makes t a union if the first character of a JSON value identifies its branch. Otherwise t becomes JSON
// text.
func jsonUnion(t *node, branches []*node) *node {
	seen := map[jsontext.Kind]bool{0: true}
	for _, b := range branches {
		if seen[jsonKinds[b.kind]] {
			t.fields = nil
			break
		}
		seen[jsonKinds[b.kind]] = true
		t.fields = append(t.fields, field{b.name, b})
	}
	if t.fields == nil {
		t.kind = kindJSON
	}
	return t
}

var (
	jsonTypes = map[string]kind{
		"boolean": kindBool,
		"integer": kindLong,
		"number":  kindDouble,
		"string":  kindString,
		"array":   kindList,
		"object":  kindStruct,
	}
	jsonKinds = [kindMap + 1]jsontext.Kind{
		kindBool:   't',
		kindLong:   '0',
		kindDouble: '0',
		kindString: '"',
		kindList:   '[',
		kindStruct: '{',
		kindMap:    '{',
	}
)

func (j *jsonTypeBuilder) populateNode(t *node, name string, schemas []*jsonschema.Schema) *node {
	t.kind = jsonTypes[name]
	t.name = name
	t.json = true
	properties := map[string]*jsonschema.Schema{}
	var items, additional *jsonschema.Schema
	for _, p := range slices.Backward(schemas) {
		for name, s := range p.Properties {
			if j.budget.Spend(1, len(name)) != nil {
				return t
			}
			properties[name] = s
		}
		if len(p.PrefixItems) == 0 {
			s, _ := p.Items.(*jsonschema.Schema)
			items = cmp.Or(s, p.Items2020, items)
		}
		if len(p.PatternProperties) == 0 {
			s, _ := p.AdditionalProperties.(*jsonschema.Schema)
			additional = cmp.Or(s, additional)
			t.closed = t.closed || p.AdditionalProperties == false
		}
	}
	switch {
	case t.kind == kindList:
		t.fields = []field{{node: j.node(cmp.Or(items, new(jsonschema.Schema)))}}
	case t.kind != kindStruct:
	case len(properties) > 0:
		t.index = map[string]int{}
		for i, name := range slices.SortedFunc(maps.Keys(properties), func(a, b string) int {
			return cmp.Or(cmp.Compare(j.place[a], j.place[b]), cmp.Compare(a, b))
		}) {
			t.index[name] = i
			t.fields = append(t.fields, field{name, j.node(properties[name])})
		}
	case additional != nil:
		t.kind = kindMap
		t.fields = []field{{node: scalarTypeNode(kindString)}, {node: j.node(additional)}}
	default:
		t.kind = kindJSON
	}
	return t
}

type jsonReader struct {
	jsontext.Decoder
	in      bytes.Buffer
	payload []byte
}

// begin starts on a payload. With anyText, strings need not be Unicode.
func (r *jsonReader) begin(payload []byte, anyText bool) {
	r.in, r.payload = *bytes.NewBuffer(payload), payload
	r.Reset(&r.in, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(anyText))
}

// raw returns the next JSON value as a subslice of the payload, so it stays valid after the next read.
func (r *jsonReader) raw() ([]byte, error) {
	v, err := r.ReadValue()
	if err != nil {
		return nil, err
	}
	end := int(r.InputOffset())
	return r.payload[end-len(v) : end], nil
}

func (r *jsonReader) text() ([]byte, error) {
	quoted, err := r.raw()
	switch {
	case err != nil:
		return nil, err
	case bytes.IndexByte(quoted, '\\') < 0:
		return quoted[1 : len(quoted)-1], nil
	}
	return jsontext.AppendUnquote(nil, quoted)
}

func (d *decoding) jsonDocument(t *node, payload []byte) (value, error) {
	d.json.begin(payload, false)
	return d.jsonValue(t)
}

func (d *decoding) jsonValue(t *node) (value, error) {
	if t.encoded != nil {
		v, err := d.jsonValue(t.encoded)
		return d.derive(t, v, err)
	}
	next := d.json.PeekKind()
	if next == 'f' {
		next = 't'
	}
	if t.kind == kindUnion {
		if i := slices.IndexFunc(t.fields, func(f field) bool { return jsonKinds[f.kind] == next }); i >= 0 {
			v, err := d.jsonValue(t.fields[i].node)
			if err != nil {
				return v, err
			}
			return d.unionValue(i, v)
		}
	}
	if next == jsonKinds[t.kind] {
		switch next {
		case '"':
			s, err := d.json.text()
			return value{set: true, bytes: s}, err
		case '{', '[':
			return d.decodeJSONObjectOrArray(t)
		default:
		}
	}
	raw, err := d.json.raw()
	switch {
	case err != nil, next == 'n':
		return value{}, err
	case t.kind == kindJSON:
		return bytesValue(raw), nil
	case next != jsonKinds[t.kind]:
		err := fmt.Errorf("the schema has the type %s, but the value is %.40s", t.name, raw)
		if d.json.StackDepth() == 0 {
			return value{}, err
		}
		return d.nullIfOutOfRange(value{}, err) // the row keeps its other fields
	case t.kind == kindBool:
		v := boolValue(raw[0] == 't')
		v.bytes = raw
		return v, nil
	}
	return d.nullIfOutOfRange(jsonNumber(t, raw))
}

func jsonNumber(t *node, raw []byte) (value, error) {
	if t.kind == kindLong {
		if n, err := strconv.ParseInt(string(raw), 10, 64); err == nil {
			return value{set: true, n: n, bytes: raw}, nil
		}
	}
	f, err := strconv.ParseFloat(string(raw), 64)
	if err != nil || (t.kind == kindLong && (math.Abs(f) >= 1<<53 || !isWholeJSONNumber(raw))) {
		return value{}, fmt.Errorf("%.40s does not fit a %s", raw, t.kind)
	}
	return value{set: true, n: int64(f), f: f, bytes: raw}, nil
}

// isWholeJSONNumber reports whether a JSON number is an integer. It examines the text, since a float64 can round a
// fraction away.
func isWholeJSONNumber(number []byte) bool {
	mantissa, power, _ := strings.Cut(strings.ToLower(string(number)), "e")
	whole, fraction, _ := strings.Cut(mantissa, ".")
	digits := strings.TrimRight(whole+fraction, "0")
	exponent, _ := strconv.ParseInt(cmp.Or(power, "0"), 10, 32)
	return strings.Trim(digits, "-") == "" || int64(len(digits)-len(whole)) <= exponent
}

func (d *decoding) decodeJSONObjectOrArray(t *node) (v value, err error) {
	if _, err = d.json.ReadToken(); err != nil {
		return v, err
	}
	start := d.json.InputOffset() - 1
	v.set = true
	if t.kind == kindStruct {
		v, err = d.newNestedValue(len(t.fields))
	}
	for err == nil {
		if next := d.json.PeekKind(); next == '}' || next == ']' {
			if t.kind == kindMap {
				v.children = deduplicateMapKeys(v.children)
			}
			_, err = d.json.ReadToken()
			v.bytes = d.json.payload[start:d.json.InputOffset()]
			break
		}
		err = d.jsonMember(t, &v)
	}
	return v, err
}

// jsonMember reads one element or property into v.
func (d *decoding) jsonMember(t *node, v *value) (err error) {
	var name []byte
	if t.kind != kindList {
		if name, err = d.json.text(); err != nil {
			return err
		}
	}
	if t.kind == kindMap {
		v.children = append(v.children, value{set: true, bytes: name})
	}
	if t.kind != kindStruct {
		child, err := d.jsonValue(t.fields[len(t.fields)-1].node)
		v.children = append(v.children, child)
		return cmp.Or(err, d.spend(len(t.fields), budgetBytesPerCell))
	}
	switch i, known := t.index[string(name)]; {
	case known:
		v.children[i], err = d.jsonValue(t.fields[i].node)
		return d.attributeToField(t.fields[i].name, err)
	case t.closed:
		return fmt.Errorf("the schema allows no property %.100q", name)
	}
	d.partial, v.more = true, true
	return d.json.SkipValue()
}

// deduplicateMapKeys removes repeated keys from the pairs of a map. Engines refuse to read them.
func deduplicateMapKeys(pairs []value) []value {
	at := make(map[string]int, len(pairs)/2)
	kept := pairs[:0]
	for i := 0; i < len(pairs); i += 2 {
		if j, repeated := at[string(pairs[i].bytes)]; repeated {
			kept[j+1] = pairs[i+1]
			continue
		}
		at[string(pairs[i].bytes)] = len(kept)
		kept = append(kept, pairs[i], pairs[i+1])
	}
	return kept
}
