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
	// Beyond these bounds a nested value is JSON text. A small schema that uses its types
	// several times can otherwise make millions of columns.
	depthMax   = 12
	columnsMax = 2000

	// The budget of one schema. A column costs columnBytes and its path, which Parquet repeats.
	schemaSteps, schemaBytes = 4 << 20, 2 << 20
	columnBytes              = 200
	// tableColumnsMax bounds the columns of all schemas together.
	tableColumnsMax = 20_000
)

var errTooWide = errors.New("the schema needs too many columns, or their names are too long")

// InitialSchema returns the schema of a new table. It has no column labels, because a catalog chooses new field ids.
func Initial() *iceberg.Schema {
	l := Open(iceberg.NewSchema(0), 0, "", nil)
	l.extension(math.MaxInt).fields(l.root, firstOwn, true)
	schema, _ := l.Save()
	return schema
}

// Extend adds the built-in columns, and a column for every value that the shapes allow. It
// widens columns as Iceberg allows, and never drops or narrows one. A shape that exceeds its
// budget changes nothing, so it leaves room for others.
func (l *Layout) Extend(shapes ...*Shape) {
	l.extension(math.MaxInt).fields(l.root, own, true)
	for _, shape := range shapes {
		e, lastID := l.extension(schemaBytes), l.lastID
		if e.top(shape.root.plain()); e.spend(0, 0) && l.lastID <= max(lastID, tableColumnsMax) {
			continue
		}
		l.lastID = lastID
		for c, before := range e.before {
			*c = column{NestedField: before.NestedField, label: before.label, kind: before.kind, at: before.at}
			for _, kid := range before.kids {
				c.adopt(kid)
			}
		}
	}
}

// extension adds the columns of one shape.
type extension struct {
	*Layout
	budget    format.Budget
	before    map[*column]column // the earlier state of each column that may have changed
	path      []*node
	pathBytes int
}

func (l *Layout) extension(bytes int) *extension {
	return &extension{Layout: l, budget: format.NewBudget(schemaSteps, bytes, errTooWide), before: map[*column]column{l.root: *l.root}}
}

func (e *extension) spend(steps, bytes int) bool { return e.budget.Spend(steps, bytes) == nil }

func (e *extension) enter(c *column, t *node) (leave func()) {
	e.path, e.pathBytes = append(e.path, t), e.pathBytes+len(c.Name)
	return func() { e.path, e.pathBytes = e.path[:len(e.path)-1], e.pathBytes-len(c.Name) }
}

func (e *extension) top(root *node) {
	var rest []field
	for _, b := range root.branches() {
		if e.spreads(b.node, root) {
			e.root.Spread = true
			e.fields(e.root, b.node, false)
		} else {
			rest = append(rest, b)
		}
	}
	if root.kind == kindUnion && len(rest) < len(root.fields) {
		root = &node{kind: kindUnion, fields: rest, index: root.index}
	}
	if rest != nil {
		e.fields(e.root, wrap(root), false)
	}
}

// wrap makes a value the only field of a record.
func wrap(t *node) *node { return &node{kind: kindStruct, fields: []field{{whole.Field, t}}} }

func (e *extension) fields(parent *column, record *node, isOwn bool) {
	defer e.enter(parent, record)()
	for _, f := range record.fields {
		s, t := source{f.name, isOwn}, f.plain()
		if !e.spend(1+len(t.fields), 0) {
			return
		}
		holders := parent.holdersOf(s, record)
		if holders == nil || parent.kind == kindUnion {
			e.add(parent, label{source: s}, t)
			continue
		}
		for _, b := range t.branches() {
			if s := holders[0].source; !e.cover(parent.holders[s], b.node, t) {
				e.add(parent, label{source: s, Further: true}, b.node)
			}
		}
	}
}

// cover adapts columns to t until one holds all its values, and reports whether one does.
func (e *extension) cover(columns []*column, t, among *node) bool {
	if !e.spend(len(columns), 0) {
		return false
	}
	columns = candidates(columns, t)
	for i, c := range columns {
		// A column must not begin to take values that a later column of its field has taken so far.
		fixed := (c.kind.numeric() || c.kind >= kindList) && e.spend(len(columns), 0) && slices.ContainsFunc(columns[i+1:], func(later *column) bool {
			return later.Further && (later.kind == c.kind || later.kind.numeric() && c.kind.numeric())
		})
		if e.adapt(c, t, among, fixed) {
			return true
		}
	}
	return false
}

// adapt makes a column hold as many values of t as it can, and reports whether that is all of them.
func (e *extension) adapt(c *column, t, among *node, fixed bool) bool {
	if _, saved := e.before[c]; !saved {
		e.before[c] = *c
	}
	e.learn(c, t, among, fixed)
	switch {
	case !e.spend(1+len(c.Avro), 0) || !c.admits(t, among):
		return false
	case c.kind == kindUnion:
		defer e.enter(c, leaf(kindUnion))()
		if !e.cover(c.kids, t, among) {
			e.add(c, label{source: source{Field: t.name}, Further: true}, t)
		}
	case c.widensTo(t) && !fixed:
		e.define(c, t)
	case c.kind != t.kind || c.kind == kindDecimal:
		return c.kind == kindJSON || c.holdsAll(t) || c.kind == kindDouble && t.kind == kindInt
	case c.kind == kindStruct:
		e.fields(c, t, false)
	case c.kind >= kindList:
		defer e.enter(c, t)()
		all := true
		for i, f := range t.fields {
			for _, b := range f.plain().branches() {
				isKey := i+1 < len(t.fields)
				all = e.adapt(c.kids[i], b.node, f.plain(), fixed || isKey) && all
			}
		}
		return all
	}
	return true
}

// completeLabel fills in the Avro type name or kind of text that an older label lacks. If several
// branches of a union may be the column's type, it records none of them.
func (e *extension) learn(c *column, t, among *node, fixed bool) {
	if c.kind == kindString && c.Text == "" && (t.kind == kindString || e.asJSON(c, t)) {
		if t.kind != kindString {
			c.kind = kindJSON
		}
		c.Text = c.kind.String()
	}
	if fixed || !t.named() || c.admits(t, among) || slices.Contains(c.Avro, t.name) || c.kind != t.kind && c.kind != kindJSON || c.Avro != nil && !c.resembles(t) {
		return
	}
	for _, b := range among.branches() {
		if !e.spend(1+len(b.fields)+len(b.aliases), 0) || b.node != t && b.kind == t.kind && (c.resembles(b.node) || !c.resembles(t)) {
			return
		}
	}
	e.spend(0, len(t.name))
	c.Avro = append(c.Avro, t.name)
}

// add gives a struct or a union a column, with a name that engines can tell from the others. Most of them ignore case.
func (e *extension) add(parent *column, l label, t *node) {
	if !e.spend(1, len(l.Field)) {
		return
	}
	noun, name, as := "field", l.Field, t.kind.String()
	if t.named() {
		as = shortName(t.name)
	}
	if l.Branch = parent.kind == kindUnion; l.Branch {
		noun, name = "branch", shortName(name)
	}
	if l.Further && parent.holders[l.source] != nil {
		name += "_" + as
	}
	name = printable(name)
	for (parent.taken[strings.ToLower(name)] != nil || parent == e.root && isReserved(name)) && e.spend(len(name), 0) {
		name += "_"
	}
	c := e.create(parent, name, l, t)
	if name != l.Field || l.Branch {
		c.Doc = fmt.Sprintf(commentFormat, noun, l.Field)
	}
	if l.Further {
		c.Doc += fmt.Sprintf(furtherFormat, as)
	}
}

func (e *extension) create(parent *column, name string, l label, t *node) *column {
	e.lastID++
	c := &column{NestedField: iceberg.NestedField{ID: e.lastID, Name: name}, label: l}
	if parent.adopt(c); e.spend(1, columnBytes+e.pathBytes+len(t.avro)) {
		e.define(c, t)
	}
	if c.kind == kindJSON && !t.named() {
		c.Avro = []string{anyName}
	} else if t.avro != "" {
		c.Avro = []string{t.avro}
	}
	return c
}

// asJSON reports whether a new column would hold the values of t as JSON text.
func (e *extension) asJSON(c *column, t *node) bool {
	return t.kind == kindJSON || t.kind >= kindStruct && (len(t.fields) == 0 || slices.Contains(e.path, t) || len(e.path) >= depthMax || c.ID >= columnsMax)
}

// define gives a column the type for t.
func (e *extension) define(c *column, t *node) {
	if c.kind = t.kind; e.asJSON(c, t) {
		c.kind = kindJSON
	}
	switch c.kind {
	case kindString, kindJSON, kindTime: // Spark refuses a table with Iceberg's type time
		c.Type, c.Text = iceberg.PrimitiveTypes.String, c.kind.String()
	case kindDecimal:
		c.Type = iceberg.DecimalTypeOf(t.precision, t.scale)
	case kindStruct, kindUnion:
		e.fields(c, t, false)
	case kindList, kindMap:
		defer e.enter(c, t)()
		for _, f := range t.fields {
			e.create(c, "", label{}, f.plain())
		}
	default:
		c.Type = primitives[t.kind]
	}
}
