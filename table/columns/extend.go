package columns

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"

	"strandline/schema/format"
)

const (
	// A nested value that would exceed this depth or column count is stored as JSON text. Otherwise a small schema that
	// reuses its types could expand to millions of columns.
	columnDepthMax = 12
	columnsMax     = 2000

	// Limits on the work and memory for one schema. Each column counts as budgetBytesPerColumn plus its path, which
	// Parquet repeats.
	schemaBudgetSteps, schemaBudgetBytes = 4 << 20, 2 << 20
	budgetBytesPerColumn                 = 200
	// tableColumnsMax bounds the columns of all schemas together.
	tableColumnsMax = 20_000
)

var errTooManyColumns = errors.New("the schema needs too many columns, or their names are too long")

// InitialSchema returns the schema of a new table. It returns no column labels (see label), because they are keyed by
// field id and the Iceberg catalog assigns new ids.
func InitialSchema() *iceberg.Schema {
	l := Open(iceberg.NewSchema(0), 0, "", nil)
	l.newExtender(math.MaxInt).addFields(l.root, originalBuiltins, true)
	schema, _ := l.Save()
	return schema
}

// Extend adds the built-in columns, and the columns needed for all values of the given record schemas. It widens column
// types as Iceberg allows, and never drops or narrows a column. A schema that exceeds its size limits adds nothing,
// which leaves room for other schemas.
func (l *Layout) Extend(shapes ...*Shape) {
	l.newExtender(math.MaxInt).addFields(l.root, builtinColumns, true)
	for _, shape := range shapes {
		e, lastID := l.newExtender(schemaBudgetBytes), l.lastID
		e.addRoot(shape.root.unwrapOptional())
		if e.spend(0, 0) && l.lastID <= max(lastID, tableColumnsMax) {
			continue
		}
		l.lastID = lastID
		for c, before := range e.before {
			*c = column{NestedField: before.NestedField, label: before.label, kind: before.kind, at: before.at}
			for _, child := range before.children {
				c.addChild(child)
			}
		}
	}
}

// layoutExtender adds the columns that one record schema needs to a table's Layout.
type layoutExtender struct {
	*Layout
	budget    format.Budget
	before    map[*column]column // the earlier state of each column that may have changed
	path      []*node
	pathBytes int
}

func (l *Layout) newExtender(budgetBytes int) *layoutExtender {
	return &layoutExtender{
		Layout: l,
		budget: format.NewBudget(schemaBudgetSteps, budgetBytes, errTooManyColumns),
		before: map[*column]column{l.root: *l.root},
	}
}

func (e *layoutExtender) spend(steps, bytes int) bool { return e.budget.Spend(steps, bytes) == nil }

func (e *layoutExtender) enter(c *column, t *node) (leave func()) {
	e.path, e.pathBytes = append(e.path, t), e.pathBytes+len(c.Name)
	return func() { e.path, e.pathBytes = e.path[:len(e.path)-1], e.pathBytes-len(c.Name) }
}

func (e *layoutExtender) addRoot(root *node) {
	var rest []field
	for _, b := range root.branches() {
		if e.hasTopLevelColumns(b.node, root) {
			e.root.Spread = true
			e.addFields(e.root, b.node, false)
		} else {
			rest = append(rest, b)
		}
	}
	if root.kind == kindUnion && len(rest) < len(root.fields) {
		root = &node{kind: kindUnion, fields: rest, index: root.index}
	}
	if rest != nil {
		e.addFields(e.root, wrapInRecord(root), false)
	}
}

// wrapInRecord makes a value the only field of a record.
func wrapInRecord(t *node) *node {
	return &node{kind: kindStruct, fields: []field{{wholeValueField.Field, t}}}
}

func (e *layoutExtender) addFields(parent *column, record *node, builtin bool) {
	defer e.enter(parent, record)()
	for _, f := range record.fields {
		s, t := source{f.name, builtin}, f.unwrapOptional()
		if !e.spend(1+len(t.fields), 0) {
			return
		}
		holders := parent.columnsOf(s, record)
		if holders == nil || parent.kind == kindUnion {
			e.addColumn(parent, label{source: s}, t)
			continue
		}
		for _, b := range t.branches() {
			if s := holders[0].source; !e.adaptColumnsUntilTypeFits(parent.byField[s], b.node, t) {
				e.addColumn(parent, label{source: s, Further: true}, b.node)
			}
		}
	}
}

// adaptColumnsUntilTypeFits widens each column in turn until one can store every value of type t, and reports whether
// one can.
func (e *layoutExtender) adaptColumnsUntilTypeFits(columns []*column, t, enclosingUnion *node) bool {
	if !e.spend(len(columns), 0) {
		return false
	}
	columns = candidateColumns(columns, t)
	for i, c := range columns {
		// Keep the column's type fixed if widening it would divert values that so far went to a later column of the same
		// field.
		competes := func(later *column) bool {
			bothNumeric := later.kind.numeric() && c.kind.numeric()
			return later.Further && (later.kind == c.kind || bothNumeric)
		}
		numberOrCollection := c.kind.numeric() || c.kind >= kindList
		fixed := numberOrCollection && e.spend(len(columns), 0) && slices.ContainsFunc(columns[i+1:], competes)
		if e.adaptColumn(c, t, enclosingUnion, fixed) {
			return true
		}
	}
	return false
}

// adaptColumn widens column c for type t as far as allowed, and reports whether c can then store every value of t.
func (e *layoutExtender) adaptColumn(c *column, t, enclosingUnion *node, keepType bool) bool {
	if _, saved := e.before[c]; !saved {
		e.before[c] = *c
	}
	e.completeLabel(c, t, enclosingUnion, keepType)
	switch {
	case !e.spend(1+len(c.Avro), 0) || !c.acceptsAvroName(t, enclosingUnion):
		return false
	case c.kind == kindUnion:
		defer e.enter(c, scalarTypeNode(kindUnion))()
		if !e.adaptColumnsUntilTypeFits(c.children, t, enclosingUnion) {
			e.addColumn(c, label{source: source{Field: t.name}, Further: true}, t)
		}
	case c.widensTo(t) && !keepType:
		e.setColumnType(c, t)
	case c.kind != t.kind || c.kind == kindDecimal:
		return c.kind == kindJSON || c.holdsAllValuesOf(t) || (c.kind == kindDouble && t.kind == kindInt)
	case c.kind == kindStruct:
		e.addFields(c, t, false)
	case c.kind >= kindList:
		defer e.enter(c, t)()
		all := true
		for i, f := range t.fields {
			for _, b := range f.unwrapOptional().branches() {
				isKey := i+1 < len(t.fields)
				all = e.adaptColumn(c.children[i], b.node, f.unwrapOptional(), keepType || isKey) && all
			}
		}
		return all
	}
	return true
}

// completeLabel adds the Avro type name or text kind to a column label from an older release that lacks it. If several
// branches of a union could be the column's type, it records none of them.
func (e *layoutExtender) completeLabel(c *column, t, enclosingUnion *node, keepType bool) {
	if c.kind == kindString && c.Text == "" && (t.kind == kindString || e.storesAsJSONText(c, t)) {
		if t.kind != kindString {
			c.kind = kindJSON
		}
		c.Text = c.kind.String()
	}
	if keepType || !t.named() {
		return
	}
	nameKnown := c.acceptsAvroName(t, enclosingUnion) || slices.Contains(c.Avro, t.name)
	kindFits := c.kind == t.kind || c.kind == kindJSON
	if nameKnown || !kindFits {
		return
	}
	if c.Avro != nil && !c.mayBeRenamedTo(t) {
		return
	}
	for _, b := range enclosingUnion.branches() {
		if !e.spend(1+len(b.fields)+len(b.aliases), 0) ||
			(b.node != t && b.kind == t.kind && (c.mayBeRenamedTo(b.node) || !c.mayBeRenamedTo(t))) {
			return
		}
	}
	e.spend(0, len(t.name))
	c.Avro = append(c.Avro, t.name)
}

// addColumn adds a child column to a struct or union. Its name is unique ignoring case, as most query engines require.
func (e *layoutExtender) addColumn(parent *column, l label, t *node) {
	if !e.spend(1, len(l.Field)) {
		return
	}
	noun := "field"
	name := l.Field
	as := t.kind.String()
	if t.named() {
		as = shortName(t.name)
	}
	if l.Branch = parent.kind == kindUnion; l.Branch {
		noun, name = "branch", shortName(name)
	}
	if l.Further && parent.byField[l.source] != nil {
		name += "_" + as
	}
	name = sanitizeName(name)
	for (parent.byLowerName[strings.ToLower(name)] != nil || (parent == e.root && isReserved(name))) &&
		e.spend(len(name), 0) {
		name += "_"
	}
	c := e.newColumn(parent, name, l, t)
	if name != l.Field || l.Branch {
		c.Doc = fmt.Sprintf(columnCommentFormat, noun, l.Field)
	}
	if l.Further {
		c.Doc += fmt.Sprintf(extraColumnCommentFormat, as)
	}
}

func (e *layoutExtender) newColumn(parent *column, name string, l label, t *node) *column {
	e.lastID++
	c := &column{NestedField: iceberg.NestedField{ID: e.lastID, Name: name}, label: l}
	parent.addChild(c)
	if e.spend(1, budgetBytesPerColumn+e.pathBytes+len(t.avro)) {
		e.setColumnType(c, t)
	}
	if c.kind == kindJSON && !t.named() {
		c.Avro = []string{anyAvroName}
	} else if t.avro != "" {
		c.Avro = []string{t.avro}
	}
	return c
}

// storesAsJSONText reports whether a new column would hold the values of t as JSON text.
func (e *layoutExtender) storesAsJSONText(c *column, t *node) bool {
	if t.kind < kindStruct {
		return t.kind == kindJSON
	}
	recursive := slices.Contains(e.path, t)
	atLimit := len(e.path) >= columnDepthMax || c.ID >= columnsMax
	return len(t.fields) == 0 || recursive || atLimit
}

// setColumnType gives a column the type for t.
func (e *layoutExtender) setColumnType(c *column, t *node) {
	c.kind = t.kind
	if e.storesAsJSONText(c, t) {
		c.kind = kindJSON
	}
	switch c.kind {
	case kindString, kindJSON, kindTime: // Spark refuses a table with Iceberg's type time
		c.Type, c.Text = iceberg.PrimitiveTypes.String, c.kind.String()
	case kindDecimal:
		c.Type = iceberg.DecimalTypeOf(t.precision, t.scale)
	case kindStruct, kindUnion:
		e.addFields(c, t, false)
	case kindList, kindMap:
		defer e.enter(c, t)()
		for _, f := range t.fields {
			e.newColumn(c, "", label{}, f.unwrapOptional())
		}
	default:
		c.Type = icebergPrimitives[t.kind]
	}
}
