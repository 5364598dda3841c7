package scan

import (
	"bytes"
	"encoding/json"
	"errors"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Condition tests one field of a JSON document.
type Condition struct {
	Path     string // names joined by dots; each may end in indexes such as [0]
	Operator string // =, !=, <, <=, >, >= or ~; empty if the field only has to exist
	Operand  string
	Quoted   bool // the operand was in quotes, so it is never compared as a number
}

var conditionSyntax = regexp.MustCompile(
	`^(?s)\s*(?:\$?\.)?([^=!<>~]*[^=!<>~\s])\s*(?:(==?|!=|<=?|>=?|~)\s*(.*?)\s*)?$`)

// ParseCondition reads PATH, or PATH OPERATOR OPERAND. The operand may be a JSON string.
func ParseCondition(text string) (Condition, error) {
	m := conditionSyntax.FindStringSubmatch(text)
	if m == nil {
		return Condition{}, errors.New("want a field and a value, as in customer.country=DE or total>100")
	}
	c := Condition{Path: m[1], Operator: strings.Replace(m[2], "==", "=", 1), Operand: m[3]}
	c.Quoted = strings.HasPrefix(c.Operand, `"`) && json.Unmarshal([]byte(m[3]), &c.Operand) == nil
	return c, nil
}

// Matches reports whether the JSON document has a field at c.Path that satisfies the condition. An array matches if any
// of its elements does. Invalid JSON never matches.
func (c Condition) Matches(document []byte) bool {
	document = bytes.TrimPrefix(document, []byte("\ufeff"))
	decoder := json.NewDecoder(bytes.NewReader(document))
	decoder.UseNumber()
	var root any
	return decoder.Decode(&root) == nil && c.matchesAt(root, c.Path)
}

func (c Condition) matchesAt(node any, path string) bool {
	if path == "" && c.Operator == "" {
		return node != nil
	}
	index, afterIndex := CutArrayIndex(path)
	switch node := node.(type) {
	case []any:
		if index >= 0 {
			return index < len(node) && c.matchesAt(node[index], afterIndex)
		}
		return slices.ContainsFunc(node, func(element any) bool { return c.matchesAt(element, path) })
	case map[string]any:
		if index >= 0 { // accept [N] for a numeric map key, as in the error messages of `strandline produce`
			member, ok := node[strconv.Itoa(index)]
			return ok && c.matchesAt(member, afterIndex)
		}
		for name, member := range node { // a name may hold dots itself
			if rest, ok := cutMemberName(path, name); ok && c.matchesAt(member, rest) {
				return true
			}
		}
		return path == "" && c.Operator == "!="
	}
	return path == "" && c.matchesValue(node)
}

// cutMemberName reports whether the first step of path is the member name, and returns the steps after it.
func cutMemberName(path, name string) (rest string, ok bool) {
	rest, ok = strings.CutPrefix(path, name)
	if path == "" || !ok {
		return "", false
	}
	wholeName := rest == "" || rest[0] == '.' || rest[0] == '['
	return strings.TrimPrefix(rest, "."), wholeName
}

// CutArrayIndex removes an index such as [0] from the start of a path. It returns -1 if there is none.
func CutArrayIndex(path string) (index int, rest string) {
	if digits, rest, closed := strings.Cut(path, "]"); closed && strings.HasPrefix(digits, "[") {
		if n, err := strconv.ParseUint(digits[1:], 10, 31); err == nil {
			return int(n), strings.TrimPrefix(rest, ".")
		}
	}
	return -1, path
}

// Numeric reports whether the operand is a number.
func (c Condition) Numeric() bool { return !c.Quoted && parseNumber(c.Operand) != nil }

// matchesValue compares a string, a number, a boolean or null. A string of digits is ordered as a
// number, because Protobuf's JSON quotes 64-bit integers.
func (c Condition) matchesValue(value any) bool {
	text, isString := value.(string)
	if !isString {
		literal, _ := json.Marshal(value) // cannot fail: value was just decoded from JSON
		text = string(literal)
	}
	order, alike := strings.Compare(text, c.Operand), isString || !c.Quoted
	ordered := isString
	if equality := c.Operator == "=" || c.Operator == "!="; !c.Quoted && !(isString && equality) {
		if operand := parseNumber(c.Operand); operand != nil {
			n := parseNumber(text)
			if ordered = n != nil; ordered {
				order = n.Cmp(operand)
			}
		}
	}
	switch c.Operator {
	case "~":
		return strings.Contains(text, c.Operand)
	case "=":
		return alike && order == 0
	case "!=":
		return !alike || order != 0
	}
	return ordered && c.acceptsOrder(order)
}

// acceptsOrder reports whether the result of a comparison satisfies the operator, which is <, <=, > or >=.
func (c Condition) acceptsOrder(order int) bool {
	switch {
	case order < 0:
		return c.Operator[0] == '<'
	case order > 0:
		return c.Operator[0] == '>'
	}
	orEqual := len(c.Operator) == 2
	return orEqual
}

var numberSyntax = regexp.MustCompile(`^-?\d{1,100}(\.\d{1,100})?([eE][-+]?\d{1,3})?$`)

// parseNumber returns the exact value of a number of a bounded size, or nil.
func parseNumber(text string) *big.Rat {
	if !numberSyntax.MatchString(text) {
		return nil
	}
	n, _ := new(big.Rat).SetString(text)
	return n
}
