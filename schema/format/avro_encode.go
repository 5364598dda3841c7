package format

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/avro"
)

func (a *avroSchema) encode(text []byte, _ string) ([]byte, error) {
	value, err := readJSON(text, true)
	if err != nil {
		return nil, err
	}
	native, err := (&avroFromJSON{Budget: new(ValueBudget())}).convert(a.root, value, 1)
	if err != nil {
		return nil, err
	}
	payload, err := a.parsed.Encode(native)
	if e, ok := errors.AsType[*avro.SemanticError](err); ok && e.Err != nil {
		return nil, prefixFieldPath(e.Field, fieldErrorf("%v", e.Err))
	}
	if err == nil {
		// The library writes a map as one block in a random order, and a key's bytes choose its partition.
		err = a.checkPayload(&avroSizeChecker{sortMaps: true}, payload)
	}
	if err != nil {
		return nil, err
	}
	if a.root.Type == "bytes" {
		_, n := binary.Varint(payload)
		return payload[n:], nil
	}
	return payload, nil
}

// avroFromJSON converts JSON to the values that the library encodes, with every union
// tagged. Its budget also bounds the search through nested unions.
type avroFromJSON struct {
	*Budget
	inDefault bool // set while converting a field default, in which unions are untagged and decimals are bytes
}

func (a *avroFromJSON) convert(n *avro.SchemaNode, value any, depth int) (any, error) {
	if n.Type == "union" {
		return a.convertUnion(n, value, depth)
	}
	if err := a.spendOnItem(depth, 0); err != nil {
		return nil, err
	}
	switch v := value.(type) {
	case *jsonObject:
		if n.Type == "record" {
			return a.convertRecord(n, v, depth+1)
		}
		if n.Type == "map" {
			return a.convertMap(n, v, depth+1)
		}
	case []any:
		if n.Type == "array" {
			return a.convertArray(n, v, depth+1)
		}
	default:
		if native, ok := a.convertScalar(n, value); ok {
			return native, nil
		}
	}
	return nil, fieldErrorf("expected %s, got %s", describeExpectedJSON(n), describeJSON(value))
}

func (a *avroFromJSON) convertArray(n *avro.SchemaNode, list []any, depth int) (_ any, err error) {
	items := make([]any, len(list))
	for i := range list {
		if items[i], err = a.convert(n.Items, list[i], depth); err != nil {
			return nil, prefixFieldPath(fmt.Sprintf("[%d]", i), err)
		}
	}
	return items, nil
}

func (a *avroFromJSON) convertMap(n *avro.SchemaNode, o *jsonObject, depth int) (_ any, err error) {
	entries := map[string]any{}
	for _, key := range o.keys {
		if entries[key], err = a.convert(n.Values, o.values[key], depth); err != nil {
			return nil, prefixFieldPath(key, err)
		}
	}
	return entries, nil
}

func (a *avroFromJSON) convertRecord(n *avro.SchemaNode, o *jsonObject, depth int) (_ any, err error) {
	fields := map[string]any{}
	var missing error
	for i := range n.Fields {
		f := &n.Fields[i]
		a.spendOnSearch(16 + len(f.Name)/32)
		value, given := o.values[f.Name]
		if text, ok := avroFieldDefault(f); ok && !given {
			if fields[f.Name], err = a.convertDefault(&f.Type, text, depth); err == nil {
				continue
			} else if !errors.As(err, new(*FieldError)) {
				return nil, err
			}
		}
		switch {
		case given:
			if fields[f.Name], err = a.convert(&f.Type, value, depth); err != nil {
				return nil, prefixFieldPath(f.Name, err)
			}
		case nullable(&f.Type):
			fields[f.Name] = nil
		case missing == nil:
			missing = prefixFieldPath(f.Name, fieldErrorf("it is missing, and has no default that fits its type"))
		}
	}
	// Report unknown fields before missing ones: a misspelled field is both, and the first error is more helpful.
	for _, key := range o.keys {
		if _, ok := fields[key]; !ok {
			return nil, prefixFieldPath(key, fieldErrorf("%s has no such field", abbreviate(n.Name)))
		}
	}
	return fields, missing
}

func (a *avroFromJSON) convertDefault(n *avro.SchemaNode, text string, depth int) (any, error) {
	a.mustSpend(len(text)/16, len(text))
	value, _ := readSchemaJSON(text)
	if number, ok := value.(string); ok && (n.Type == "float" || n.Type == "double") {
		value = json.Number(number) // as Java's library does
	}
	return (&avroFromJSON{a.Budget, true}).convert(n, value, depth)
}

// convertUnion converts a union value, given either bare or as {"branch": value} as in Avro's JSON encoding. An object
// that is valid in both forms is read in the form that unionToJSON writes.
func (a *avroFromJSON) convertUnion(n *avro.SchemaNode, value any, depth int) (any, error) {
	var branch *avro.SchemaNode
	o, isObject := value.(*jsonObject)
	if isObject && !a.inDefault {
		branch = taggedUnionBranch(a.Budget, n, o.values)
	}
	if branch == nil || branch.Type == "null" {
		return a.convertUntaggedUnion(n, value, depth)
	}
	if isOptionalUnion(n) {
		if native, err := a.convertUntaggedUnion(n, value, depth); err == nil {
			return native, nil
		}
	}
	native, err := a.convert(branch, o.values[o.keys[0]], depth)
	if err != nil && !isOptionalUnion(n) {
		if native, err := a.convertUntaggedUnion(n, value, depth); err == nil {
			return native, nil
		}
	}
	return map[string]any{unionTagOf(branch): native}, err
}

// convertUntaggedUnion converts a value that names no branch, as the union's first branch that fits.
func (a *avroFromJSON) convertUntaggedUnion(n *avro.SchemaNode, value any, depth int) (any, error) {
	if branch, native := a.scalarBranch(n, value); branch != nil && value == nil {
		return nil, nil
	} else if branch != nil {
		return map[string]any{unionTagOf(branch): native}, a.spendOnItem(depth, 0)
	}
	var inner error // the error of a field inside one of the branches
	for i := range n.Branches {
		native, err := a.convert(&n.Branches[i], value, depth)
		if e, refused := errors.AsType[*FieldError](err); !refused {
			return map[string]any{unionTagOf(&n.Branches[i]): native}, err
		} else if inner == nil && e.Field != "" {
			inner = err
		}
	}
	return nil, cmp.Or(inner, fieldErrorf("expected %s, got %s", describeExpectedJSON(n), describeJSON(value)))
}

// scalarBranch returns the first union branch that accepts a scalar, or nil. For an integer, it prefers a branch that
// holds the value exactly.
func (a *avroFromJSON) scalarBranch(n *avro.SchemaNode, value any) (chosen *avro.SchemaNode, converted any) {
	number, isNumber := value.(json.Number)
	whole := isNumber && !strings.ContainsAny(string(number), ".eE") && !a.inDefault
	for i := range n.Branches {
		branch := &n.Branches[i]
		switch native, ok := a.convertScalar(branch, value); {
		case !ok:
		case !whole || (branch.Type != "float" && branch.Type != "double"):
			return branch, native
		case chosen == nil:
			chosen, converted = branch, native
		}
	}
	return chosen, converted
}

func (a *avroFromJSON) convertScalar(n *avro.SchemaNode, value any) (any, bool) {
	text, _ := value.(string)
	number, _ := value.(json.Number)
	a.spendOnSearch(8 + len(n.Symbols)*(1+len(text)/64) + len(text)/4)
	if shownAsDecimal(n) {
		a.spendOnSearch(256 + 8*(n.Scale+len(number)+min(len(text), maxDigits)))
	}
	if native, ok := logicalFromJSON(n, value); ok && !a.inDefault {
		return native, true
	}
	switch v := value.(type) {
	case nil:
		return nil, n.Type == "null"
	case bool:
		return v, n.Type == "boolean"
	case json.Number:
		return avroNumber(n, string(v))
	case string:
		switch n.Type {
		case "string":
			return v, true
		case "enum":
			return v, slices.Contains(n.Symbols, v)
		case "float", "double":
			if v == "NaN" || v == "Infinity" || v == "-Infinity" {
				return avroNumber(n, v)
			}
		case "bytes", "fixed":
			raw, ok := latin1Bytes(v)
			return raw, ok && (n.Type == "bytes" || len(raw) == n.Size) && (a.inDefault || !shownAsDecimal(n))
		}
	}
	return nil, false
}

// latin1Bytes reads bytes as Avro's JSON writes them: one code point for each byte.
func latin1Bytes(text string) ([]byte, bool) {
	raw := make([]byte, 0, len(text))
	for _, point := range text {
		if point > 0xff {
			return nil, false
		}
		raw = append(raw, byte(point))
	}
	return raw, true
}

// canonicalNaN is the NaN bit pattern that Java and Python write. Go's math.NaN has one more bit set.
var canonicalNaN = math.Float64frombits(0x7ff8 << 48)

func avroNumber(n *avro.SchemaNode, text string) (any, bool) {
	switch n.Type {
	case "float":
		v, err := strconv.ParseFloat(text, 32)
		return float32(v), err == nil
	case "double":
		v, err := strconv.ParseFloat(text, 64)
		if math.IsNaN(v) {
			v = canonicalNaN
		}
		return v, err == nil
	case "int", "long":
		if exact, ok := new(big.Rat).SetString(text); ok && exact.IsInt() && exact.Num().IsInt64() {
			return avroInteger(n, exact.Num().Int64())
		}
	}
	return nil, false
}

func avroInteger(n *avro.SchemaNode, v int64) (any, bool) {
	if n.Type == "int" {
		return int32(v), v == int64(int32(v))
	}
	return v, true
}

// describeExpectedJSON describes the JSON that a type takes.
func describeExpectedJSON(n *avro.SchemaNode) string {
	if clock, ok := timeTypes[n.LogicalType]; ok {
		return fmt.Sprintf("%s as a number or like %q", n.LogicalType, clock.example())
	}
	if shownAsDecimal(n) {
		return fmt.Sprintf("a decimal of at most %d digits, %d of them after the point", n.Precision, n.Scale)
	}
	switch n.Type {
	case "union":
		var branches []string
		for i := range min(len(n.Branches), 10) {
			branches = append(branches, describeExpectedJSON(&n.Branches[i]))
		}
		return strings.Join(branches, " or ")
	case "enum":
		if len(n.Symbols) <= 10 && !slices.ContainsFunc(n.Symbols, func(s string) bool { return len(s) > 100 }) {
			return "one of " + strings.Join(n.Symbols, ", ")
		}
		return "a symbol of " + abbreviate(n.Name)
	case "bytes":
		return `bytes as a string of \u0000 to \u00ff`
	case "fixed":
		return fmt.Sprintf(`%d bytes as a string of \u0000 to \u00ff`, n.Size)
	}
	return abbreviate(unionTagOf(n))
}
