package format

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/avro"
)

// avroCompatChecker compares two Avro schemas with the same results as SchemaCompatibility in
// Avro's Java library, which Confluent's registry uses. It ignores logical types.
type avroCompatChecker struct {
	*Budget
	// results caches the outcome for each pair of reader and writer type names. To end recursion, a pair counts as
	// compatible while it is being compared.
	results map[[2]string]*Problem
}

func (a *avroSchema) incompatibilities(writer language, b *Budget) []Problem {
	if p := (avroCompatChecker{b, map[[2]string]*Problem{}}).compare(a.root, writer.(*avroSchema).root); p != nil {
		return []Problem{*p}
	}
	return nil
}

// avroPromotions maps a reader's type to the writer types that can be promoted to it.
var avroPromotions = map[string][]string{
	"long":   {"int"},
	"float":  {"int", "long"},
	"double": {"int", "long", "float"},
	"bytes":  {"string"},
	"string": {"bytes"},
}

// matches compares a reader's and a writer's type, ignoring nested types. Namespaces matter only when matching an
// alias.
func (a avroCompatChecker) matches(r, w *avro.SchemaNode) bool {
	a.spendOnSearch((1 + len(r.Aliases)) * (16 + (len(r.Name)+len(w.Name))/4))
	if r.Type != w.Type {
		return slices.Contains(avroPromotions[r.Type], w.Type)
	}
	readerNamespace, readerName := splitName(r.Name, "")
	writerNamespace, writerName := splitName(w.Name, "")
	return readerName == writerName || slices.ContainsFunc(r.Aliases, func(alias string) bool {
		a.spendOnSearch(16 + len(alias))
		// As in Java, the alias ".T" of a reader with a namespace does not find a writer T without one.
		return joinPath(splitName(alias, readerNamespace)) == w.Name && (writerNamespace != "" || readerNamespace == "")
	})
}

// compare returns the first problem, or nil.
func (a avroCompatChecker) compare(r, w *avro.SchemaNode) (p *Problem) {
	a.mustSpend(1, 512) // charges for the stack, which recursive types can make deep
	switch {
	case w.Type == "union":
		for i := 0; p == nil && i < len(w.Branches); i++ {
			p = a.compare(r, &w.Branches[i])
		}
		return p
	case r.Type == "union":
		p = &Problem{Reason: "the reader's union lacks the writer's " + abbreviate(unionTagOf(w))}
		for i := 0; p != nil && i < len(r.Branches); i++ {
			if a.matches(&r.Branches[i], w) {
				p = a.compare(&r.Branches[i], w)
			}
		}
		return p
	case !a.matches(r, w):
		return &Problem{
			Reason: fmt.Sprintf("incompatible types (the reader has %s, and the writer has %s)",
				describeAvroType(r), describeAvroType(w)),
		}
	case r.Type == "array":
		return a.compare(r.Items, w.Items)
	case r.Type == "map":
		return a.compare(r.Values, w.Values)
	case r.Size != w.Size:
		return &Problem{Reason: fmt.Sprintf("the reader's size is %d, and the writer's is %d", r.Size, w.Size)}
	}
	pair := [2]string{r.Name, w.Name}
	if _, begun := a.results[pair]; !begun {
		a.results[pair] = nil
		a.results[pair] = cmp.Or(a.compareSymbols(r, w), a.compareFields(r, w))
	}
	return a.results[pair]
}

func (a avroCompatChecker) compareSymbols(r, w *avro.SchemaNode) *Problem {
	known := map[string]bool{}
	for _, symbol := range r.Symbols {
		known[a.spendOnMapKey(symbol)] = true
	}
	for _, symbol := range w.Symbols {
		if !known[a.spendOnMapKey(symbol)] && !r.HasEnumDefault {
			return &Problem{Reason: "the reader's enum has no default, and lacks the writer's symbol " + abbreviate(symbol)}
		}
	}
	return nil
}

func (a avroCompatChecker) compareFields(r, w *avro.SchemaNode) (p *Problem) {
	written := map[string]*avro.SchemaNode{}
	for i := range w.Fields {
		written[a.spendOnMapKey(w.Fields[i].Name)] = &w.Fields[i].Type
	}
	for i := range r.Fields {
		f := &r.Fields[i]
		source := written[a.spendOnMapKey(f.Name)]
		aliases, _ := f.Props[hiddenAliasesKey].([]any)
		for _, alias := range aliases {
			other := written[a.spendOnMapKey(alias.(string))]
			if source = cmp.Or(source, other); other != nil && other != source {
				panic(abortPanic{
					prefixFieldPath(f.Name, fieldErrorf("its name and aliases match several fields of the writer")),
				})
			}
		}
		if source != nil {
			p = a.compare(&f.Type, source)
		} else if _, ok := avroFieldDefault(f); !ok {
			p = &Problem{Reason: "reader field has no default and is missing from writer"}
		}
		if p != nil {
			return &Problem{abbreviate(joinPath(f.Name, p.Field)), p.Reason}
		}
	}
	return nil
}

func describeAvroType(n *avro.SchemaNode) string {
	return n.Type + textIf(n.Name != "", " "+abbreviate(n.Name))
}
