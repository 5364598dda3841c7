package format

import (
	"encoding/json"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
)

// jsonCompileCostEstimator charges the budget for compiling a document, in advance. The compiler builds
// the path of each subschema, and finds subschemas and ids by linear search.
type jsonCompileCostEstimator struct {
	*Budget
	modern bool
	// number of paths of each length; only paths of equal length are compared byte by byte
	byLength map[int]int
	// number of ids; cost of searching the ids that are URLs; total bytes of all paths
	ids, resources, size int
	unindexed            map[[2]any]bool // (enclosing resource, target) of each $ref that points outside the definitions
}

// chargeForCompiling charges b for compiling a JSON Schema document. subschemas is the total over all documents loaded
// so far.
func chargeForCompiling(b *Budget, tree any, address string, subschemas int, modernDraft bool) {
	c := &jsonCompileCostEstimator{Budget: b, modern: modernDraft, byLength: map[int]int{}, unindexed: map[[2]any]bool{}}
	c.chargeValue(tree, len(address), nil, false)
	c.spendOnSearch(subschemas * (c.ids + c.resources))
	// For each $ref target outside the definitions, the compiler may copy its index of subschemas and ids.
	c.spendOnSearch(len(c.unindexed) * (16*subschemas + 64*c.ids + c.size/64))
}

// chargeValue charges for compiling a JSON value. pathBytes is the length of its path, including enclosing ids.
// isEnumValue marks an enum's literals, which are not subschemas.
func (c *jsonCompileCostEstimator) chargeValue(tree any, pathBytes int, resource *jsonObject, isEnumValue bool) {
	if !isEnumValue {
		c.mustSpend(4, 4*pathBytes)
	}
	switch v := tree.(type) {
	case json.Number:
		_, digits, _ := strings.Cut(strings.ToLower(string(v)), "e")
		exponent, _ := strconv.Atoi(digits)
		c.mustSpend(0, 4*max(exponent, -exponent))
	case []any:
		for i, item := range v {
			if _, nested := item.([]any); nested { // hashes of nested arrays can collide in the search for repeated values
				c.spendOnSearch(16 * i)
			}
			c.chargeValue(item, pathBytes+16, resource, isEnumValue)
		}
	case bool:
		c.chargeSubschema(pathBytes)
	case *jsonObject:
		c.chargeSubschema(pathBytes)
		for _, key := range []string{"$id", "id", "$anchor", "$dynamicAnchor"} {
			if id, ok := v.values[key].(string); ok {
				c.ids++
				if !strings.HasPrefix(id, "#") && strings.HasSuffix(key, "id") {
					pathBytes, resource = pathBytes+len(id), v
					c.resources += 48 + pathBytes/4
				}
			}
		}
		for _, key := range v.keys {
			if target, ok := v.values[key].(string); ok && (key == "$ref" || strings.HasSuffix(key, "Ref")) {
				_, pointer, _ := strings.Cut(target, "#/")
				if parent, name, _ := strings.Cut(pointer, "/"); pointer != "" &&
					((parent != "definitions" && (parent != "$defs" || !c.modern)) || strings.Contains(name, "/")) {
					c.unindexed[[2]any{resource, target}] = true
				}
			}
			_, isList := v.values[key].([]any)
			c.chargeValue(v.values[key], pathBytes+16+len(key), resource, isList && key == "enum")
		}
	}
}

func (c *jsonCompileCostEstimator) chargeSubschema(pathBytes int) {
	c.byLength[pathBytes]++
	c.size += pathBytes
	c.spendOnSearch(c.byLength[pathBytes] * (1 + pathBytes/128))
}

// patternParseSteps is the cost of parsing a pattern. Unicode's classes and folded cases are slow to build.
func patternParseSteps(pattern string) int {
	steps := len(pattern)/8 + 200*strings.Count(strings.ToLower(pattern), `\p`)
	if caseInsensitiveFlagRegexp.MatchString(pattern) {
		steps += 2000 * strings.Count(pattern, "-")
	}
	return steps
}

var caseInsensitiveFlagRegexp = regexp.MustCompile(`\(\?[a-zU]*i`)

func countInstructions(pattern *syntax.Regexp) int {
	if pattern == nil {
		return 0
	}
	size := 1
	if pattern.Op == syntax.OpLiteral {
		size = len(pattern.Rune)
	}
	for _, part := range pattern.Sub {
		size += countInstructions(part)
	}
	return size * max(1, pattern.Min, pattern.Max)
}
