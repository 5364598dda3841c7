package format

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/twmb/avro"
)

var errTruncatedPayload = errors.New("the payload is cut short, or was written with another schema")

// avroSizeChecker walks a payload and counts its values before the Avro library allocates them. Checking the payload's
// length is not enough, because nulls and empty records encode as zero bytes.
type avroSizeChecker struct {
	Budget
	forJSON bool // also count what only the conversion to JSON needs
	// sortMaps makes the walk sort the entries of each map's block by key, in place.
	sortMaps bool
	rest     []byte
}

func (c *avroSizeChecker) readLong() (int64, error) {
	v, n := binary.Varint(c.rest)
	if n <= 0 {
		return 0, errTruncatedPayload
	}
	c.rest = c.rest[n:]
	return v, nil
}

func (c *avroSizeChecker) skip(n int64, err error) error {
	if err != nil || n < 0 || n > int64(len(c.rest)) {
		return errTruncatedPayload
	}
	c.rest = c.rest[n:]
	return nil
}

// checkBytes skips a string, bytes, a fixed or a map's key, and charges its size to the budget.
func (c *avroSizeChecker) checkBytes(n *avro.SchemaNode) (err error) {
	size := int64(n.Size)
	if n.Type != "fixed" {
		size, err = c.readLong()
	}
	start := c.rest
	if err = c.skip(size, err); err != nil {
		return err
	}
	if !c.forJSON {
		return c.Spend(0, decimalScaleCost(n, start[:size]))
	}
	return c.Spend(0, quotedSize(start[:size], n.Type == "bytes" || n.Type == "fixed"))
}

// decimalScaleCost is the cost of the power of ten that the library computes for a decimal, which
// takes more than linear time.
func decimalScaleCost(n *avro.SchemaNode, value []byte) int {
	scale := int64(n.Scale)
	if inner := (avroSizeChecker{rest: value}); n.LogicalType == "big-decimal" && inner.skip(inner.readLong()) == nil {
		scale, _ = inner.readLong()
	}
	scale = min(max(scale, -scale, 0), 1<<17)
	return int(scale + scale*scale/64)
}

func (c *avroSizeChecker) checkValue(n *avro.SchemaNode, depth, nameBytes int) error {
	if n.Type == "union" {
		i, err := c.readLong()
		if err != nil || i < 0 || i >= int64(len(n.Branches)) {
			return errTruncatedPayload
		}
		if !isOptionalUnion(n) {
			depth++
			nameBytes += len(n.Branches[i].Name)
		}
		n = &n.Branches[i]
	}
	if err := c.spendOnItem(depth, nameBytes+min(max(n.Scale, 0), maxDigits)); err != nil {
		return err
	}
	switch n.Type {
	case "record":
		for i := range n.Fields {
			if err := c.checkValue(&n.Fields[i].Type, depth+1, len(n.Fields[i].Name)); err != nil {
				return err
			}
		}
	case "array", "map":
		return c.checkBlocks(n, depth+1)
	case "int", "long", "enum":
		i, err := c.readLong()
		if n.Type == "enum" && i >= 0 && i < int64(len(n.Symbols)) {
			c.mustSpend(0, len(n.Symbols[i]))
		}
		return err
	case "string", "bytes", "fixed":
		return c.checkBytes(n)
	case "boolean":
		return c.skip(1, nil)
	case "float":
		return c.skip(4, nil)
	case "double":
		return c.skip(8, nil)
	}
	return nil
}

func (c *avroSizeChecker) checkBlocks(n *avro.SchemaNode, depth int) error {
	for {
		count, err := c.readLong()
		if count < 0 { // the block's size follows
			count = -count
			_, err = c.readLong()
		}
		if err != nil || count == 0 {
			return err
		}
		if n.Type == "array" {
			err = c.checkItems(n, count, depth)
		} else {
			err = c.checkEntries(n, count, depth)
		}
		if err != nil {
			return err
		}
	}
}

func (c *avroSizeChecker) checkItems(n *avro.SchemaNode, count int64, depth int) error {
	for range count {
		if err := c.checkValue(n.Items, depth, 0); err != nil {
			return err
		}
	}
	return nil
}

func (c *avroSizeChecker) checkEntries(n *avro.SchemaNode, count int64, depth int) error {
	block := c.rest
	var entries [][]byte
	for range count {
		start := c.rest
		if err := c.checkBytes(n); err != nil {
			return err
		}
		if err := c.checkValue(n.Values, depth, 0); err != nil {
			return err
		}
		if c.sortMaps {
			entries = append(entries, start[:len(start)-len(c.rest)])
		}
	}
	if len(entries) > 1 {
		slices.SortFunc(entries, func(a, b []byte) int { return bytes.Compare(keyOfEntry(a), keyOfEntry(b)) })
		copy(block, slices.Concat(entries...))
	}
	return nil
}

// keyOfEntry returns the key of a map's entry that has been checked.
func keyOfEntry(entry []byte) []byte {
	size, n := binary.Varint(entry)
	return entry[n:][:size]
}

// checkPayload refuses a payload that exceeds the bounds, or that is not exactly one value.
func (a *avroSchema) checkPayload(m *avroSizeChecker, payload []byte) error {
	m.Budget, m.rest = ValueBudget(), payload
	if err := m.checkValue(a.root, 1, 0); err != nil {
		return err
	}
	if len(m.rest) > 0 {
		return fmt.Errorf("%d bytes follow the value, so it was written with another schema", len(m.rest))
	}
	return nil
}

// checkedBody checks a payload against the size limits, and returns it in the form that the Avro library decodes.
func (a *avroSchema) checkedBody(m *avroSizeChecker, payload []byte) ([]byte, error) {
	if a.root.Type == "bytes" {
		// Confluent's serializers write a top-level bytes value without its length, so add the length.
		payload = append(binary.AppendVarint(nil, int64(len(payload))), payload...)
	}
	return payload, a.checkPayload(m, payload)
}

func (a *avroSchema) decode(payload []byte) ([]byte, error) {
	m := &avroSizeChecker{forJSON: true}
	payload, err := a.checkedBody(m, payload)
	if err != nil {
		return nil, err
	}
	if text, ok := printAvro(m.newOutputBuffer(), a.root, payload); ok {
		return text, nil
	}
	return a.decodeWithLibrary(m, payload)
}

// decodeWithLibrary converts any payload that m has checked, or says what is wrong with it.
func (a *avroSchema) decodeWithLibrary(m *avroSizeChecker, payload []byte) ([]byte, error) {
	plain, err := a.plain()
	if err != nil {
		return nil, err
	}
	var native any
	if _, err := plain.Decode(payload, &native, avro.TaggedUnions()); err != nil {
		return nil, err
	}
	out := m.newOutputBuffer()
	value, err := avroToJSON(&m.Budget, a.root, native)
	if err != nil {
		return nil, err
	}
	return appendJSON(out, value, false), nil
}

// avroToJSON converts what the library decoded to the JSON that people read. The
// library's own JSON shows decimals as bytes, and its bare unions are ambiguous.
func avroToJSON(b *Budget, n *avro.SchemaNode, native any) (any, error) {
	if text, ok := logicalToJSON(n, native); ok {
		return text, nil
	}
	switch v := native.(type) {
	case int32:
		return json.Number(strconv.Itoa(int(v))), nil
	case int64:
		return json.Number(strconv.FormatInt(v, 10)), nil
	case float32:
		return floatToJSON(float64(v), 32), nil
	case float64:
		return floatToJSON(v, 64), nil
	case string:
		if !utf8.ValidString(v) {
			return nil, fieldErrorf("the string is not UTF-8")
		}
	case []byte:
		text := make([]byte, 0, len(v))
		for _, point := range v {
			text = utf8.AppendRune(text, rune(point))
		}
		return string(text), nil
	case []any:
		for i := range v {
			var err error
			if v[i], err = avroToJSON(b, n.Items, v[i]); err != nil {
				return nil, prefixFieldPath(fmt.Sprintf("[%d]", i), err)
			}
		}
	case map[string]any:
		if n.Type == "union" {
			return unionToJSON(b, n, v)
		}
		return membersToJSON(b, n, v)
	}
	return native, nil
}

func membersToJSON(b *Budget, n *avro.SchemaNode, members map[string]any) (any, error) {
	o := &jsonObject{values: members}
	if n.Type == "map" {
		o.keys = slices.Sorted(maps.Keys(members))
	} else {
		for i := range n.Fields {
			o.keys = append(o.keys, n.Fields[i].Name)
		}
	}
	for i, key := range o.keys {
		member := n.Values
		if n.Type == "record" {
			member = &n.Fields[i].Type
		}
		if !utf8.ValidString(key) {
			return nil, fieldErrorf("a key is not UTF-8")
		}
		var err error
		if members[key], err = avroToJSON(b, member, members[key]); err != nil {
			return nil, prefixFieldPath(key, err)
		}
	}
	return o, nil
}

// unionToJSON converts a union value to JSON. It adds the branch's name only if the bare value would be ambiguous.
func unionToJSON(b *Budget, n *avro.SchemaNode, tagged map[string]any) (any, error) {
	branch := taggedUnionBranch(b, n, tagged)
	tag := unionTagOf(branch)
	value, err := avroToJSON(b, branch, tagged[tag])
	if err != nil || value == nil || isOptionalUnion(n) || branch.Type == "array" {
		return value, err
	}
	if _, isObject := value.(*jsonObject); !isObject {
		if first, _ := (&avroFromJSON{Budget: b}).scalarBranch(n, value); first == branch {
			return value, nil
		}
	}
	return &jsonObject{keys: []string{tag}, values: map[string]any{tag: value}}, nil
}

// taggedUnionBranch returns the union branch named by the single key of tagged, or nil.
func taggedUnionBranch(b *Budget, union *avro.SchemaNode, tagged map[string]any) *avro.SchemaNode {
	for i := range union.Branches {
		b.spendOnSearch(2 + len(union.Branches[i].Name)/32)
		if _, ok := tagged[unionTagOf(&union.Branches[i])]; ok && len(tagged) == 1 {
			return &union.Branches[i]
		}
	}
	return nil
}

func unionTagOf(n *avro.SchemaNode) string {
	if n.Type == "record" || n.Type == "enum" || n.Type == "fixed" {
		return n.Name
	}
	return n.Type
}

// isOptionalUnion reports whether a union has at most one branch besides null.
func isOptionalUnion(union *avro.SchemaNode) bool {
	return len(union.Branches) < 2 || (len(union.Branches) == 2 && nullable(union))
}

func nullable(n *avro.SchemaNode) bool {
	for i := range n.Branches {
		if n.Branches[i].Type == "null" {
			return true
		}
	}
	return n.Type == "null"
}

func floatToJSON(v float64, bits int) any {
	switch {
	case math.IsNaN(v):
		return "NaN"
	case math.IsInf(v, 1):
		return "Infinity"
	case math.IsInf(v, -1):
		return "-Infinity"
	}
	if size := math.Abs(v); size != 0 && (size < 1e-6 || size >= 1e21) {
		return json.Number(strconv.FormatFloat(v, 'e', -1, bits))
	}
	return json.Number(strconv.FormatFloat(v, 'f', -1, bits))
}
