package format

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
	"golang.org/x/text/message"
)

const (
	// maxSubschemas bounds the objects and booleans of a JSON Schema with its
	// references. The compiler's time is quadratic in them.
	maxSubschemas = 10_000
	// maxRefTargets bounds the different values of $ref. For each, the compiler may copy its index of subschemas.
	maxRefTargets = 1000
	// maxValidationSteps bounds the work of validating a small value.
	maxValidationSteps = 200_000
	// baseURL is what a relative $ref resolves against. Nothing connects to it.
	baseURL = "https://schema.invalid/"
)

var errValidationTooCostly = errors.New("the schema takes too many steps to check this value")

type jsonSchema struct {
	text string
	root *jsonschema.Schema

	mu    sync.Mutex // held during a validation
	check matcher    // holds the budget of the current validation
}

// JSON returns the compiled JSON Schema, or nil for other schema types. Use it only to read keywords; validate with
// Encode. Format is non-nil in every subschema, with an empty name if the schema specifies no format.
func (s *Schema) JSON() *jsonschema.Schema {
	if j, ok := s.language.(*jsonSchema); ok {
		return j.root
	}
	return nil
}

func parseJSONSchema(text string, imports []Import, b *Budget) (language, string, error) {
	tree, err := readSchemaJSON(text)
	if err != nil {
		return nil, "", err
	}
	j := &jsonSchema{text: string(appendJSON(nil, tree, false))}
	compile := func(lenient bool) (err error) {
		loader := &importLoader{
			Budget:    b,
			imports:   imports,
			lenient:   lenient,
			targets:   map[string]bool{},
			pointedAt: map[string]bool{},
		}
		c := jsonschema.NewCompiler()
		c.DefaultDraft(jsonschema.Draft7)
		c.UseLoader(loader)
		c.UseRegexpEngine(patternCache{map[string]*pattern{}, &j.check}.parse)
		j.check = matcher{Budget: b}
		if err = c.AddResource(baseURL, loader.prepareDocument(tree, baseURL)); err == nil {
			j.root, err = c.Compile(baseURL)
		}
		return err
	}
	if compile(false) != nil {
		err = compile(true)
	}
	if err != nil {
		if e, ok := errors.AsType[*jsonschema.SchemaValidationError](err); ok {
			return nil, "", fmt.Errorf("not a JSON Schema: %w", deepestValidationError(e.Err))
		}
		if e, ok := errors.AsType[*jsonschema.LoadURLError](err); ok {
			return nil, "", e.Err
		}
		return nil, "", errors.New(strings.ReplaceAll(err.Error(), baseURL, ""))
	}
	j.installVisitCounters(j.root, map[*jsonschema.Schema]bool{nil: true})
	return j, j.text, nil
}

// importLoader replaces the library's loader, which reads files.
type importLoader struct {
	*Budget
	imports           []Import
	lenient           bool // documents pass through jsonRepair first
	loads, subschemas int
	targets           map[string]bool
	pointedAt         map[string]bool // the names that occur in $ref targets
}

// Load returns the import whose name is url. An import with a relative name matches a suffix of url, because the
// library has already resolved the $ref against the enclosing $id.
func (l *importLoader) Load(url string) (any, error) {
	var best *Import
	for i, candidate := range l.imports {
		name := strings.TrimSuffix(candidate.Name, "#")
		if name == url {
			best = &l.imports[i]
			break
		}
		if strings.HasSuffix(strings.ReplaceAll(url, "%20", " "), "/"+strings.TrimLeft(name, "./")) &&
			(best == nil || len(name) > len(best.Name)) {
			best = &l.imports[i]
		}
	}
	if best == nil {
		return nil, fmt.Errorf("%q is %w", strings.TrimPrefix(url, baseURL), ErrNoReference)
	}
	if l.loads++; l.loads > 2*MaxImports {
		return nil, errors.New("the references form a loop")
	}
	l.mustSpend(len(best.Source.Text)/8, len(best.Source.Text))
	tree, err := readSchemaJSON(best.Source.Text)
	if err != nil {
		return nil, fmt.Errorf("reference %q: %w", best.Name, err)
	}
	return l.prepareDocument(tree, url), nil
}

var knownDraftURLRegexp = regexp.MustCompile(`^https?://json-schema\.org/draft(-0[467]|/2019-09|/2020-12)/schema#?$`)

// prepareDocument converts a schema for the compiler. An unknown $schema means draft 7, as in Confluent's registry.
func (l *importLoader) prepareDocument(tree any, address string) any {
	document := orderedObjectsToMaps(tree, func(members map[string]any) {
		l.subschemas++
		for _, keyword := range []string{"$ref", "$dynamicRef", "$recursiveRef"} {
			if target, ok := members[keyword].(string); ok {
				l.targets[target] = true
				for token := range strings.SplitSeq(textIf(l.lenient, target), "/") {
					name, _ := url.PathUnescape(token)
					l.pointedAt[strings.ReplaceAll(strings.ReplaceAll(name, "~1", "/"), "~0", "~")] = true
				}
			}
		}
	})
	if l.subschemas > maxSubschemas || len(l.targets) > maxRefTargets {
		panic(abortPanic{
			fmt.Errorf("the schema is too large: the limits are %d objects and booleans, and %d targets of $ref",
				maxSubschemas, maxRefTargets),
		})
	}
	members, _ := document.(map[string]any)
	draft, named := members["$schema"].(string)
	if draft = knownDraftURLRegexp.FindString(draft); named && draft == "" {
		delete(members, "$schema")
	}
	chargeForCompiling(l.Budget, tree, address, l.subschemas, isModernDraft(draft))
	if base, err := url.Parse(address); l.lenient && err == nil {
		(&jsonRepair{l, address, draft, members, map[string]int{}}).repairSchema(document, members, base)
		if draft != "" {
			members["$schema"] = draft
		}
	}
	return document
}

// isModernDraft reports whether a draft is 2019-09 or later.
func isModernDraft(draft string) bool { return strings.Contains(draft, "/draft/20") }

// orderedObjectsToMaps converts ordered objects to maps. It calls visit(m) for each object and visit(nil) for each
// boolean.
func orderedObjectsToMaps(tree any, visit func(map[string]any)) any {
	switch v := tree.(type) {
	case bool:
		visit(nil)
	case []any:
		list := make([]any, len(v))
		for i := range v {
			list[i] = orderedObjectsToMaps(v[i], visit)
		}
		return list
	case *jsonObject:
		members := make(map[string]any, len(v.keys))
		for key, value := range v.values {
			members[key] = orderedObjectsToMaps(value, visit)
		}
		visit(members)
		return members
	}
	return tree
}

// pattern is a regular expression that is compiled on first use. A schema that uses syntax that Go lacks, such as
// lookahead, can therefore still be registered and used for decoding.
type pattern struct {
	text     string
	compiled func() (*regexp.Regexp, error)
	size     func() int // estimates the instructions of the compiled pattern
	check    *matcher   // charges the validator's matches to its budget
}

var unicodeEscape = regexp.MustCompile(`(^|[^\\])\\u([[:xdigit:]]{4})`)

// patternCache holds the patterns of one schema by their text.
type patternCache struct {
	known map[string]*pattern
	check *matcher
}

// Limits on regex patterns. Even a short pattern can denote a large character class, which is slow to build.
const maxPatternBytes, maxCheckedPatterns = 2 << 10, 50

func (c patternCache) parse(text string) (jsonschema.Regexp, error) {
	known := c.known
	if p := known[text]; p != nil {
		return p, nil
	}
	// Replace twice, because one pass misses the second of two adjacent \u escapes.
	inGo := unicodeEscape.ReplaceAllString(unicodeEscape.ReplaceAllString(text, `$1\x{$2}`), `$1\x{$2}`)
	var err error
	if len(known) < maxCheckedPatterns && len(text) <= maxPatternBytes && !strings.Contains(text, "(?") {
		c.check.mustSpend(patternParseSteps(text), 0)
		_, err = syntax.Parse(inGo, syntax.Perl)
	}
	if e, ok := errors.AsType[*syntax.Error](err); ok && slices.Contains([]syntax.ErrorCode{
		syntax.ErrMissingBracket, syntax.ErrMissingParen, syntax.ErrUnexpectedParen, syntax.ErrMissingRepeatArgument,
		syntax.ErrTrailingBackslash,
	}, e.Code) {
		return nil, err
	}
	known[text] = &pattern{text, sync.OnceValues(func() (*regexp.Regexp, error) {
		if len(text) > maxPatternBytes {
			return nil, fmt.Errorf("it has more than %d bytes", maxPatternBytes)
		}
		return regexp.Compile(inGo)
	}), sync.OnceValue(func() int {
		tree, _ := syntax.Parse(textIf(len(text) <= maxPatternBytes, inGo), syntax.Perl)
		return countInstructions(tree)
	}), c.check}
	return known[text], nil
}

func (p *pattern) String() string { return p.text }

func (p *pattern) MatchString(s string) bool { return p.check.match(p, s) }

// matcher matches regular expressions within a budget. It charges once for compiling each pattern, even if the pattern
// is cached.
type matcher struct {
	*Budget
	paid map[*pattern]bool
	// discount is the divisor applied to a match's worst-case cost, since typical matches are far cheaper.
	discount int
}

func (m *matcher) match(r jsonschema.Regexp, s string) bool {
	p := r.(*pattern)
	if !m.paid[p] {
		m.mustSpend(patternParseSteps(p.text), 0)
		m.mustSpend(0, 128*p.size())
		m.paid[p] = true
	}
	m.spendOnSearch(p.size() * (1 + len(s)) / m.discount)
	compiled, err := p.compiled()
	if err != nil {
		panic(abortPanic{fmt.Errorf("cannot check the schema's pattern %.100q: %w", p.text, err)})
	}
	return compiled.MatchString(s)
}

func (j *jsonSchema) normalized(*Budget) string {
	tree, _ := readSchemaJSON(j.text)
	return string(appendJSON(nil, tree, true))
}

// decode returns the payload as compact JSON. It does not validate, because JSON is readable without its schema.
func (j *jsonSchema) decode(payload []byte) ([]byte, error) { return compactJSON(payload) }

func (j *jsonSchema) encode(text []byte, _ string) ([]byte, error) {
	tree, err := readJSON(text, true)
	if err != nil {
		return nil, err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.check = matcher{
		new(NewBudget(maxValidationSteps+2*len(text), MaxValueBytes, errValidationTooCostly)), map[*pattern]bool{}, 64,
	}
	if err := j.root.Validate(orderedObjectsToMaps(tree, func(map[string]any) {})); err != nil {
		return nil, deepestValidationError(err)
	}
	return appendJSON(nil, tree, false), nil
}

// installVisitCounters makes the validator charge the budget for each subschema visit, because nested anyOf and allOf
// can take exponential time. It hooks into the format check, which the validator runs before it enters nested
// subschemas.
func (j *jsonSchema) installVisitCounters(s *jsonschema.Schema, seen map[*jsonschema.Schema]bool) {
	if seen[s] {
		return
	}
	seen[s] = true
	step := func(any) error {
		j.check.mustSpend(1, 0)
		return nil
	}
	children := slices.Concat(s.AllOf, s.AnyOf, s.OneOf, s.PrefixItems, []*jsonschema.Schema{
		s.Ref, s.RecursiveRef, s.Not, s.If, s.Then, s.Else, s.PropertyNames, s.UnevaluatedProperties, s.Contains,
		s.Items2020, s.UnevaluatedItems,
	})
	if s.DynamicRef != nil {
		children = append(children, s.DynamicRef.Ref)
	}
	children = slices.AppendSeq(children, maps.Values(s.Properties))
	children = slices.AppendSeq(children, maps.Values(s.PatternProperties))
	children = slices.AppendSeq(children, maps.Values(s.DependentSchemas))
	for _, other := range slices.AppendSeq([]any{s.AdditionalProperties, s.Items, s.AdditionalItems},
		maps.Values(s.Dependencies)) {
		switch v := other.(type) {
		case *jsonschema.Schema:
			children = append(children, v)
		case []*jsonschema.Schema:
			children = append(children, v...)
		}
	}
	for _, child := range children {
		j.installVisitCounters(child, seen)
	}
	own := s.Format
	s.Format = &jsonschema.Format{Validate: step}
	if own != nil {
		s.Format = &jsonschema.Format{
			Name:     own.Name,
			Validate: func(v any) error { return errors.Join(step(v), own.Validate(v)) },
		}
	}
}

// deepestValidationError reduces the validator's tree of errors to its deepest one.
func deepestValidationError(err error) error {
	root, ok := errors.AsType[*jsonschema.ValidationError](err)
	if !ok {
		return err
	}
	// a type mismatch often only means that another union branch was intended
	vague := func(e *jsonschema.ValidationError) int {
		if _, ok := e.ErrorKind.(*kind.Type); ok {
			return 1
		}
		return 0
	}
	var best *jsonschema.ValidationError
	for queue := []*jsonschema.ValidationError{root}; len(queue) > 0; queue = queue[1:] {
		e := queue[0]
		queue = append(queue, e.Causes...)
		if len(e.Causes) == 0 && (best == nil || cmp.Or(
			len(best.InstanceLocation)-len(e.InstanceLocation), vague(e)-vague(best),
			slices.Compare(e.InstanceLocation, best.InstanceLocation)) < 0) {
			best = e
		}
	}
	path := jsonPointerToPath(best.InstanceLocation)
	switch k := best.ErrorKind.(type) {
	case *kind.Required:
		return prefixFieldPath(joinPath(path, k.Missing[0]), fieldErrorf("it is missing, and the schema requires it"))
	case *kind.AdditionalProperties:
		return prefixFieldPath(joinPath(path, slices.Min(k.Properties)), fieldErrorf("the schema has no such field"))
	}
	return prefixFieldPath(path,
		fieldErrorf("%.300s", best.ErrorKind.LocalizedString(message.NewPrinter(message.MatchLanguage("en")))))
}
