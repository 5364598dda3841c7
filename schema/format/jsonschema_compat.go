package format

import (
	"cmp"
	"fmt"
	"maps"
	"math/big"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

type subschema = jsonschema.Schema

var anything, nothing = &subschema{Bool: new(true)}, &subschema{Bool: new(false)}

// term is one condition of a subschema: its anyOf, its oneOf, or its other keywords.
// A value fits a subschema if it meets all terms of it, of its $ref and of its allOf.
type term struct {
	*subschema
	union string // "anyOf", "oneOf", or "" for the other keywords
	only  string // narrows a writer's term to one of its types
}

func (t term) branches() []*subschema {
	if t.union == "oneOf" {
		return t.OneOf
	}
	return t.AnyOf
}

// jsonDiff checks that a reader accepts every value that a writer accepts. Like
// Confluent's registry, it takes the branches of a oneOf to exclude each other.
type jsonDiff struct {
	matcher
	deepest int                   // the most pairs that were open at once
	results map[[2]term][]Problem // with paths relative to the pair
	open    map[[2]term]bool      // pairs being compared; true once a cycle has assumed the pair compatible
}

func (j *jsonSchema) problems(writer language, b *Budget) []Problem {
	d := jsonDiff{matcher: matcher{b, map[*pattern]bool{}, 1}, results: map[[2]term][]Problem{}, open: map[[2]term]bool{}}
	return d.accepts(j.root, writer.(*jsonSchema).root)
}

func (d *jsonDiff) step(n int) { d.need(n, 0) }

func (d *jsonDiff) terms(root *subschema) (list []term) {
	seen := map[*subschema]bool{nil: true}
	for queue := []*subschema{root}; len(queue) > 0; queue = queue[1:] {
		s := queue[0]
		if seen[s] {
			continue
		}
		seen[s] = true
		d.step(1)
		queue = append(queue, s.Ref)
		if s.Ref != nil && s.DraftVersion < 2019 {
			continue // old drafts ignore what stands beside a $ref
		}
		queue = append(queue, s.AllOf...)
		if len(s.AnyOf) > 0 {
			list = append(list, term{subschema: s, union: "anyOf"})
		}
		if len(s.OneOf) > 0 {
			list = append(list, term{subschema: s, union: "oneOf"})
		}
		list = append(list, term{subschema: s})
	}
	if len(list) == 0 {
		return []term{{subschema: anything}}
	}
	return list
}

func (d *jsonDiff) accepts(r, w *subschema) []Problem { return d.coverAll(d.terms(r), d.terms(w)) }

// coverAll needs, for each term of the reader, one term of the writer that implies it.
func (d *jsonDiff) coverAll(readers, writers []term) (problems []Problem) {
	uncovered := func(r term) bool {
		return !slices.ContainsFunc(writers, func(w term) bool { return len(d.cover(r, w)) == 0 })
	}
	for i, r := range readers {
		// A branch may need several of the writer's terms together.
		if !uncovered(r) || r.union != "" && slices.ContainsFunc(r.branches(), func(b *subschema) bool { return !slices.ContainsFunc(d.terms(b), uncovered) }) {
			continue
		}
		if len(writers) != len(readers) {
			i = max(0, slices.IndexFunc(writers, func(w term) bool { return w.union != "" || w.Types != nil }))
		}
		problems = merge(problems, d.cover(r, writers[i])...)
	}
	return problems
}

func (d *jsonDiff) cover(r, w term) []Problem {
	d.step(1)
	pair := [2]term{r, w}
	if problems, ok := d.results[pair]; ok {
		d.scan(len(problems) * maxProblems) // charges for the search in mergeProblems
		return problems
	}
	if _, ok := d.open[pair]; ok {
		d.open[pair] = true
		return nil
	}
	d.step(10)
	d.open[pair] = false
	if len(d.open) > d.deepest {
		d.deepest++
		d.need(0, 4<<10) // charges for the deeper stack
	}
	problems := d.compare(r, w)
	if d.open[pair] && len(problems) > 0 { // cached results may have assumed that this pair is compatible
		d.step(len(d.results))
		maps.DeleteFunc(d.results, func(_ [2]term, p []Problem) bool { return len(p) == 0 })
	}
	delete(d.open, pair)
	d.need(0, 64*len(problems))
	d.results[pair] = problems
	return problems
}

func (d *jsonDiff) compare(r, w term) (problems []Problem) {
	values, _ := valuesOf(w.subschema)
	d.scan(8 * len(values))
	switch {
	case r.union == "oneOf" && w.union == "anyOf" && len(w.AnyOf) > 1:
		return []Problem{{Reason: "the reader has oneOf where the writer has anyOf"}}
	case w.union != "":
		at := -1
		for _, branch := range w.branches() {
			if r.union != "" && d.nextMatch(r.branches(), branch, &at) {
				continue
			}
			problems = merge(problems, d.coverAll([]term{r}, d.terms(branch))...)
		}
	case r.union != "":
		for _, w.only = range typesOf(w) {
			problems = merge(problems, d.someBranch(r, w)...)
		}
	default:
		k := keywords{jsonDiff: d, r: r.subschema, w: w.subschema}
		k.compare(typesOf(w))
		return k.found
	}
	return problems
}

// nextMatch searches from the last match on, so that long lists in the same order take linear time.
func (d *jsonDiff) nextMatch(readers []*subschema, w *subschema, at *int) bool {
	for range readers {
		if *at = (*at + 1) % len(readers); len(d.accepts(readers[*at], w)) == 0 {
			return true
		}
	}
	return false
}

func (d *jsonDiff) someBranch(r, w term) []Problem {
	best := []Problem{{Reason: fmt.Sprintf("no branch of the reader's %s accepts the writer's %s", r.union, w.only)}}
	for _, branch := range r.branches() {
		problems := d.coverAll(d.terms(branch), []term{w})
		if len(problems) == 0 {
			return nil
		}
		if best[0].Field == "" && problems[0].Field != "" {
			best = problems
		}
	}
	return best
}

// typesOf returns the types that a term's values can have.
func typesOf(t term) []string {
	switch {
	case t.only != "":
		return []string{t.only}
	case t.Bool != nil && !*t.Bool:
		return nil
	case t.Types != nil:
		return t.Types.ToStrings()
	}
	types := []string{"null", "boolean", "number", "string", "array", "object"}
	if values, ok := valuesOf(t.subschema); ok {
		types = slices.DeleteFunc(types, func(name string) bool {
			return !slices.ContainsFunc(values, func(v any) bool { return typeOf(v) == name })
		})
	}
	return types
}

func typeOf(value any) string {
	switch value.(type) {
	case nil:
		return "null"
	case bool:
		return "boolean"
	case string:
		return "string"
	case []any:
		return "array"
	case map[string]any:
		return "object"
	}
	return "number"
}

func valuesOf(s *subschema) ([]any, bool) {
	if s.Const != nil {
		return []any{*s.Const}, true
	}
	if s.Enum != nil {
		return s.Enum.Values, true
	}
	return nil, false
}

// keywords compares two subschemas, apart from $ref, allOf, anyOf and oneOf.
type keywords struct {
	*jsonDiff
	r, w  *subschema
	found []Problem
}

func (k *keywords) add(field, reason string, args ...any) {
	k.found = merge(k.found, Problem{brief(field), brief(k.key(fmt.Sprintf(reason, args...)))})
}

func (k *keywords) below(field string, r, w *subschema) {
	for _, p := range k.accepts(r, w) {
		k.found = merge(k.found, Problem{k.key(brief(join(brief(field), p.Field))), p.Reason})
	}
}

func (k *keywords) changed(keyword string, changed bool) {
	if changed {
		k.add("", "the reader adds or changes %q", keyword)
	}
}

func (k *keywords) differ(r, w *subschema) bool {
	r, w = cmp.Or(r, anything), cmp.Or(w, anything)
	return len(k.accepts(r, w))+len(k.accepts(w, r)) > 0
}

func (k *keywords) compare(types []string) {
	r, w := k.r, k.w
	if len(types) == 0 {
		return
	}
	if r.Bool != nil && !*r.Bool {
		k.add("", "the writer allows it, and the reader does not")
		return
	}
	for _, t := range types {
		if r.Types != nil && !slices.ContainsFunc(r.Types.ToStrings(), func(own string) bool { return own == t || own == "number" && t == "integer" }) {
			k.add("", "the reader's \"type\" is %v, and the writer allows %v", r.Types, types)
			return
		}
	}
	k.values(types)
	for _, t := range types {
		switch t {
		case "number", "integer":
			k.numbers()
		case "string":
			k.bound("minLength", -1, ratOf(r.MinLength), cmp.Or(ratOf(w.MinLength), new(big.Rat)))
			k.bound("maxLength", 1, ratOf(r.MaxLength), ratOf(w.MaxLength))
			k.changed("pattern", r.Pattern != nil && (w.Pattern == nil || r.Pattern.String() != w.Pattern.String()))
			k.changed("format", r.Format != nil && r.Format.Name != "" && (w.Format == nil || r.Format.Name != w.Format.Name))
		case "array":
			k.arrays()
		case "object":
			k.properties()
			k.objects()
		}
	}
	k.changed("not", r.Not != nil && (w.Not == nil || len(k.accepts(w.Not, r.Not)) > 0))
	k.changed("if", r.If != nil && (w.If == nil || k.differ(r.If, w.If)))
	k.changed("then", r.Then != nil && len(k.accepts(r.Then, cmp.Or(w.Then, anything))) > 0)
	k.changed("else", r.Else != nil && len(k.accepts(r.Else, cmp.Or(w.Else, anything))) > 0)
	k.changed("$recursiveRef", r.RecursiveRef != nil && k.differ(r.RecursiveRef, w.RecursiveRef))
	k.changed("$dynamicRef", r.DynamicRef != nil && (w.DynamicRef == nil || k.differ(r.DynamicRef.Ref, w.DynamicRef.Ref)))
}

func (k *keywords) values(types []string) {
	allowed, limited := valuesOf(k.r)
	if !limited {
		return
	}
	keyword := cmp.Or(when(k.r.Const != nil, "const"), "enum")
	written, limited := valuesOf(k.w)
	k.changed(keyword, !limited)
	known := map[string]bool{}
	for _, v := range allowed {
		known[k.key(fmt.Sprintf("%T %#v", v, v))] = true
	}
	for _, v := range written {
		possible := slices.Contains(types, typeOf(v)) || typeOf(v) == "number" && slices.Contains(types, "integer")
		if possible && !known[k.key(fmt.Sprintf("%T %#v", v, v))] {
			k.add("", "the reader's %q lacks the writer's value %v", keyword, v)
		}
	}
}

func ratOf(n *int) *big.Rat {
	if n == nil {
		return nil
	}
	return big.NewRat(int64(*n), 1)
}

// bound checks an upper (1) or lower (-1) bound. One of the writer's bounds must be as tight as the reader's.
func (k *keywords) bound(keyword string, side int, r *big.Rat, writers ...*big.Rat) {
	if r != nil && !slices.ContainsFunc(writers, func(w *big.Rat) bool { return w != nil && w.Cmp(r) != side }) {
		digits, _ := r.FloatPrec()
		k.add("", "the reader's %q of %s refuses values that the writer allows", keyword, r.FloatString(digits))
	}
}

func (k *keywords) numbers() {
	r, w := k.r, k.w
	k.bound("minimum", -1, r.Minimum, w.Minimum, w.ExclusiveMinimum)
	k.bound("maximum", 1, r.Maximum, w.Maximum, w.ExclusiveMaximum)
	k.bound("exclusiveMinimum", -1, r.ExclusiveMinimum, w.ExclusiveMinimum)
	k.bound("exclusiveMaximum", 1, r.ExclusiveMaximum, w.ExclusiveMaximum)
	k.changed("multipleOf", r.MultipleOf != nil && (w.MultipleOf == nil || !new(big.Rat).Quo(w.MultipleOf, r.MultipleOf).IsInt()))
}

// firstOf returns the first keyword that is set, as a subschema.
func firstOf(keywords ...any) *subschema {
	for _, keyword := range keywords {
		switch v := keyword.(type) {
		case bool:
			return map[bool]*subschema{true: anything, false: nothing}[v]
		case *subschema:
			if v != nil {
				return v
			}
		}
	}
	return anything
}

// itemsOf returns the subschemas of an array's first items, and of all later ones.
func itemsOf(s *subschema) (first []*subschema, rest *subschema) {
	if tuple, ok := s.Items.([]*subschema); ok {
		return tuple, firstOf(s.AdditionalItems, s.UnevaluatedItems)
	}
	return s.PrefixItems, firstOf(s.Items, s.Items2020, s.UnevaluatedItems)
}

func (k *keywords) arrays() {
	r, w := k.r, k.w
	k.bound("minItems", -1, ratOf(r.MinItems), cmp.Or(ratOf(w.MinItems), new(big.Rat)))
	k.bound("maxItems", 1, ratOf(r.MaxItems), ratOf(w.MaxItems))
	k.changed("uniqueItems", r.UniqueItems && !w.UniqueItems)
	if r.Contains != nil {
		k.changed("contains", w.Contains == nil || k.differ(r.Contains, w.Contains))
		k.bound("minContains", -1, cmp.Or(ratOf(r.MinContains), big.NewRat(1, 1)), cmp.Or(ratOf(w.MinContains), big.NewRat(1, 1)))
		k.bound("maxContains", 1, ratOf(r.MaxContains), ratOf(w.MaxContains))
	}
	readers, readerRest := itemsOf(r)
	writers, writerRest := itemsOf(w)
	at := func(first []*subschema, rest *subschema, i int) *subschema {
		if i < len(first) {
			return first[i]
		}
		return rest
	}
	for i := range max(len(readers), len(writers)) {
		k.below(fmt.Sprintf("[%d]", i), at(readers, readerRest, i), at(writers, writerRest, i))
	}
	k.below("[]", readerRest, writerRest)
}

func restOf(s *subschema) *subschema { return firstOf(s.AdditionalProperties, s.UnevaluatedProperties) }

func patternsOf(s *subschema) map[string]*subschema {
	byText := map[string]*subschema{}
	for p, value := range s.PatternProperties {
		byText[p.String()] = value
	}
	return byText
}

// propertyOf returns the subschema that governs a property.
func (k *keywords) propertyOf(s *subschema, name string) *subschema {
	if own := s.Properties[name]; own != nil {
		return own
	}
	k.step(len(s.PatternProperties))
	for _, p := range slices.SortedFunc(maps.Keys(s.PatternProperties), func(a, b jsonschema.Regexp) int { return cmp.Compare(a.String(), b.String()) }) {
		if k.match(p, name) {
			return s.PatternProperties[p]
		}
	}
	return restOf(s)
}

func bothKeys[V any](a, b map[string]V) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b)))))
}

func (k *keywords) properties() {
	r, w := k.r, k.w
	for _, name := range bothKeys(r.Properties, w.Properties) {
		reader, writer := k.propertyOf(r, k.key(name)), k.propertyOf(w, name)
		switch {
		case len(k.accepts(reader, writer)) == 0:
		case writer == anything:
			k.add(name, `the reader adds this property, and the writer allows any value for it, because it lacks "additionalProperties": false`)
		case reader == nothing:
			k.add(name, `the reader lacks this property, and has "additionalProperties": false`)
		default:
			k.below(name, reader, writer)
		}
	}
	readers, writers := patternsOf(r), patternsOf(w)
	for p, reader := range r.PatternProperties { // a pattern also governs the named properties that it matches
		k.step(len(w.Properties))
		for name, writer := range w.Properties {
			k.changed("patternProperties", writers[p.String()] == nil && k.match(p, name) && len(k.accepts(reader, writer)) > 0)
		}
	}
	for _, text := range bothKeys(readers, writers) {
		k.changed("patternProperties", len(k.accepts(cmp.Or(readers[k.key(text)], restOf(r)), cmp.Or(writers[text], restOf(w)))) > 0)
	}
	if len(k.accepts(restOf(r), restOf(w))) > 0 {
		k.add("", "the reader's %q refuses properties that the writer allows", cmp.Or(when(r.AdditionalProperties != nil, "additionalProperties"), "unevaluatedProperties"))
	}
}

func (k *keywords) objects() {
	r, w := k.r, k.w
	required := map[string]bool{}
	for _, name := range w.Required {
		required[k.key(name)] = true
	}
	for _, name := range r.Required {
		if own := r.Properties[name]; !required[k.key(name)] && (own == nil || own.Default == nil) {
			k.add(name, `it is "required" for the reader without a default, and the writer can leave it out`)
		}
	}
	k.bound("minProperties", -1, ratOf(r.MinProperties), cmp.Or(ratOf(w.MinProperties), new(big.Rat)))
	k.bound("maxProperties", 1, ratOf(r.MaxProperties), ratOf(w.MaxProperties))
	k.changed("propertyNames", r.PropertyNames != nil && len(k.accepts(r.PropertyNames, cmp.Or(w.PropertyNames, anything))) > 0)
	for name, needs := range r.Dependencies {
		k.dependency("dependencies", needs, w.Dependencies[k.key(name)])
	}
	for name, needs := range r.DependentRequired {
		k.dependency("dependentRequired", needs, w.DependentRequired[k.key(name)])
	}
	for name, needs := range r.DependentSchemas {
		k.dependency("dependentSchemas", needs, w.DependentSchemas[k.key(name)])
	}
}

// dependency compares what one property needs: a list of other properties, or a subschema.
func (k *keywords) dependency(keyword string, r, w any) {
	names, isList := r.([]string)
	if !isList {
		k.changed(keyword, len(k.accepts(firstOf(r), firstOf(w))) > 0)
		return
	}
	written, _ := w.([]string)
	k.step(len(names) * len(written) / 100)
	k.changed(keyword, slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(written, name) }))
}
