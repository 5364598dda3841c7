package columns

import (
	"fmt"
	"math"
	"math/big"
	"slices"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/iceberg-go"
)

// Bytes charged to a row's budget for each cell, even a null one, and for each converted value.
const budgetBytesPerCell, budgetBytesPerConvertedValue = 8, 32

var errNoColumn = fmt.Errorf("no column holds the value: %w", errTooManyColumns)

// conversion converts decoded values to the types of their table columns. It runs before anything is written, because
// Arrow cannot undo a partly appended row. A converted struct keeps only its non-null children.
type conversion struct {
	decoding
	routes  map[columnAndType][][]*column // the columns to try for each field of a struct, or for a branch
	readers map[*column]*node
}

type columnAndType struct {
	*column
	*node
}

// convertForFirstFittingColumn converts v for the first of columns that can store it without loss.
func (co *conversion) convertForFirstFittingColumn(columns []*column, t, enclosingUnion *node, v *value) (value, bool) {
	for _, c := range columns {
		if out, ok := co.convert(c, t, enclosingUnion, v); ok || co.budget.Spend(0, budgetBytesPerCell) != nil {
			out.at = c.at
			return out, ok
		}
	}
	return value{}, false
}

// convert converts v to the type of column c. It returns false if that would lose data or exceed the row's budget.
func (co *conversion) convert(c *column, t, enclosingUnion *node, v *value) (value, bool) {
	switch t = t.unwrapOptional(); {
	case !v.set:
		return value{}, true
	case t.kind == kindUnion && !slices.Contains(c.Avro, anyAvroName):
		return co.convert(c, t.fields[v.n].node, t, &v.children[0])
	case !c.acceptsAvroName(t, enclosingUnion):
		return value{}, false
	case c.holdsAllValuesOf(t):
		return *v, true
	case c.kind == kindJSON:
		return bytesValue(co.appendJSON(nil, t, v)), true
	case c.kind == kindUnion:
		if co.routes[columnAndType{c, t}] == nil {
			co.routes[columnAndType{c, t}] = [][]*column{candidateColumns(c.children, t)}
		}
		out, ok := co.allocConvertedValue(1)
		if ok {
			out.children[0], ok = co.convertForFirstFittingColumn(co.routes[columnAndType{c, t}][0], t, enclosingUnion, v)
		}
		return out, ok
	case c.kind != t.kind && t.retainsJSONText():
		return co.decodeJSONAs(c, v.bytes)
	case c.kind != t.kind || c.kind < kindStruct:
		return convertScalar(c, t, v)
	case c.kind == kindStruct:
		return co.convertRecord(c, t, v)
	}
	return co.convertListOrMap(c, t, v)
}

func (co *conversion) allocConvertedValue(n int) (value, bool) {
	if co.budget.Spend(0, n*budgetBytesPerConvertedValue) != nil {
		return value{}, false
	}
	return co.allocNested(n), true
}

// convertRecord converts a struct. It omits a field that has no column, and records the loss.
func (co *conversion) convertRecord(c *column, t *node, v *value) (value, bool) {
	holders, known := co.routes[columnAndType{c, t}]
	if !known {
		for _, f := range t.fields {
			holders = append(holders, c.columnsOf(source{Field: f.name}, t))
		}
		co.routes[columnAndType{c, t}] = holders
	}
	out, ok := co.allocConvertedValue(len(t.fields))
	out.children = out.children[:0]
	for i, f := range t.fields {
		if !ok || !v.children[i].set {
			continue
		}
		// the fast path, which most fields take
		if h, of := holders[i], f.unwrapOptional(); h != nil && h[0].holdsAllValuesOf(of) && h[0].acceptsAvroName(of, of) {
			v.children[i].at = h[0].at
			out.children = append(out.children, v.children[i])
		} else if child, held := co.convertForFirstFittingColumn(holders[i], f.node, f.node, &v.children[i]); held {
			out.children = append(out.children, child)
		} else if co.lost == nil {
			co.lost = wrapErrorWithField(f.name, errNoColumn)
		}
	}
	if v.more && t.json && len(co.jsonTypeFor(c).index) > len(t.fields) {
		// Properties that this schema lacks may have columns from other versions of the schema.
		all, _ := co.decodeJSONAs(c, v.bytes)
		for _, child := range all.children {
			if _, known := t.index[c.children[child.at].Field]; !known {
				out.children = append(out.children, child)
			}
		}
	}
	return out, ok
}

// convertListOrMap converts a list or a map.
func (co *conversion) convertListOrMap(c *column, t *node, v *value) (value, bool) {
	if co.spend(0, len(v.children)/len(c.children)*c.cells*budgetBytesPerCell) != nil {
		return value{}, false
	}
	if element := t.fields[0].unwrapOptional(); c.kind == kindList && c.children[0].holdsAllValuesOf(element) &&
		c.children[0].acceptsAvroName(element, element) {
		return *v, true
	}
	out, ok := co.allocConvertedValue(len(v.children))
	for i := 0; ok && i < len(v.children); i++ {
		of := t.fields[i%len(c.children)].node
		out.children[i], ok = co.convert(c.children[i%len(c.children)], of, of, &v.children[i])
	}
	return out, ok
}

// decodeJSONAs decodes JSON text as the column's type, so that values stay in the same column after their schema
// becomes less strict. Even when it returns false, the result has those fields of an object that fit.
func (co *conversion) decodeJSONAs(c *column, text []byte) (value, bool) {
	lost, partial := co.lost, co.partial
	defer func() { co.lost, co.partial = lost, partial }()
	co.lost, co.partial = nil, false
	t := co.jsonTypeFor(c)
	if co.budget.Spend(0, len(text)) != nil {
		return value{}, false
	}
	v, err := co.jsonDocument(t, text)
	if err != nil || (t.kind == kindDouble && math.Abs(v.f) >= 1<<53 &&
		!slices.ContainsFunc(text, func(b byte) bool { return b == '.' || b > '9' })) {
		return value{}, false // a double would round such an integer
	}
	out, ok := co.convert(c, t, t, &v)
	return out, ok && co.lost == nil && !co.partial
}

// jsonTypeFor returns a type that decodes one level of JSON for a column.
func (co *conversion) jsonTypeFor(c *column) *node {
	if co.readers[c] != nil {
		return co.readers[c]
	}
	t := scalarTypeNode(c.kind)
	switch c.kind {
	case kindInt, kindDecimal:
		t.kind = kindLong
	case kindFloat:
		t.kind = kindDouble
	case kindList:
		t.fields = []field{{node: scalarTypeNode(kindJSON)}}
	case kindMap:
		t.fields = []field{{node: scalarTypeNode(kindString)}, {node: scalarTypeNode(kindJSON)}}
	case kindStruct:
		t.index = map[string]int{}
		for _, child := range c.children {
			if !child.Own {
				t.index[child.Field], t.fields = len(t.fields), append(t.fields, field{child.Field, scalarTypeNode(kindJSON)})
			}
		}
	}
	co.readers[c] = t
	return t
}

// convertScalar converts a scalar to the column's type, but only if the conversion is lossless. Schema registries allow
// such type changes, for example from int to double or from string to bytes.
func convertScalar(c *column, t *node, v *value) (value, bool) {
	switch {
	case c.kind == kindTime && t.kind == kindTime:
		s, _ := scalarText(t, v)
		return textValue(s), true
	case !c.kind.numeric() || !t.kind.numeric():
		return *v, c.kind == kindString && t.kind == kindBinary && utf8.Valid(v.bytes)
	case c.kind == kindFloat && t.kind == kindDouble:
		return *v, float64(float32(v.f)) == v.f || math.IsNaN(v.f)
	}
	exact := new(big.Rat).SetInt64(v.n)
	if t.kind == kindDecimal {
		exact.SetFrac(v.decimal().BigInt(), decimal128.GetScaleMultiplier(t.scale).BigInt())
	} else if t.kind > kindLong && exact.SetFloat64(v.f) == nil {
		return value{}, false
	}
	switch column := c.Type.(type) {
	case iceberg.DecimalType:
		return decimalOf(exact, column.Precision(), column.Scale())
	case iceberg.Float32Type, iceberg.Float64Type:
		f, ok := exact.Float64()
		return value{set: true, f: f}, ok && (c.kind == kindDouble || float64(float32(f)) == f)
	}
	n := exact.Num().Int64()
	return intValue(n), exact.IsInt() && exact.Num().IsInt64() && (c.kind == kindLong || n == int64(int32(n)))
}

func decimalOf(x *big.Rat, precision, scale int) (value, bool) {
	unscaled := new(big.Int).Mul(x.Num(), decimal128.GetScaleMultiplier(scale).BigInt())
	if _, rest := unscaled.QuoRem(unscaled, x.Denom(), new(big.Int)); rest.Sign() != 0 || unscaled.BitLen() >= 128 {
		return value{}, false
	}
	n := decimal128.FromBigInt(unscaled)
	return value{set: true, n: int64(n.LowBits()), high: n.HighBits()}, n.FitsInPrecision(int32(precision))
}
