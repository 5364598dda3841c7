package columns

import (
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
)

// hasTopLevelColumns reports whether the fields of t are stored as top-level columns. t is a schema's root type, or a
// branch of a root union. A record keeps its columns when the root changes to or from a union.
func (l *Layout) hasTopLevelColumns(t, root *node) bool {
	wrapped := slices.ContainsFunc(l.root.byField[wholeValueField], func(c *column) bool {
		return c.kind == kindUnion && slices.ContainsFunc(c.children, func(b *column) bool {
			return b.Field == t.name || (t.named() && slices.Contains(b.Avro, t.name))
		})
	})
	if t == root {
		return t.kind == kindStruct && (l.root.Spread || !wrapped)
	}
	return t.kind == kindStruct && l.root.Spread && !wrapped
}

// columnsOf returns the columns that store field s. If there are none, it uses a column that a user renamed to s's
// name.
func (c *column) columnsOf(s source, record *node) []*column {
	child := c.byLowerName[strings.ToLower(s.Field)]
	if c.byField[s] == nil && !s.Own && child != nil && child.renamedByUserTo(s.Field, record) {
		s = child.source
	}
	return c.byField[s]
}

// renamedByUserTo reports whether a user gave the column this name, and record no longer has the column's field.
func (c *column) renamedByUserTo(name string, record *node) bool {
	namedByWriter := c.Own || c.Further || strings.HasPrefix(c.Doc, columnCommentPrefix)
	if c.Name != name || namedByWriter {
		return false
	}
	return !slices.ContainsFunc(record.fields, func(f field) bool { return f.name == c.Field })
}

// candidateColumns returns columns in the order in which to try them for type t. A column that was created for t comes
// first.
func candidateColumns(columns []*column, t *node) []*column {
	i := slices.IndexFunc(columns, func(c *column) bool {
		return (t.named() && slices.Contains(c.Avro, t.name)) || (c.Branch && !c.Further && c.Field == t.name)
	})
	if i <= 0 {
		return columns
	}
	return slices.Concat(columns[i:i+1], columns[:i], columns[i+1:])
}

// acceptsAvroName reports whether the column may store an Avro type with t's name. enclosingUnion is t itself if t is
// in no union.
func (c *column) acceptsAvroName(t, enclosingUnion *node) bool {
	if t.avro == "" || c.kind == kindUnion || (c.Avro == nil && !t.named()) {
		return true
	}
	for _, name := range c.Avro {
		if name == t.avro || name == anyAvroName {
			return true
		}
		if _, rival := enclosingUnion.index[name]; rival {
			break
		}
	}
	return false
}

// mayBeRenamedTo reports whether t could be a renamed version of the column's Avro type, under Avro's rules. If no type
// name is recorded for the column, it compares the fields.
func (c *column) mayBeRenamedTo(t *node) bool {
	if c.Avro != nil {
		return t.named() && slices.ContainsFunc(c.Avro, func(name string) bool {
			return shortName(name) == shortName(t.name) || slices.Contains(t.aliases, shortName(name))
		})
	}
	shared := 0
	for _, f := range t.fields {
		shared += min(1, len(c.byField[source{Field: f.name}]))
	}
	return shared == len(c.byField)
}

// holdsAllValuesOf reports whether the column can store every value of the scalar type t without conversion.
func (c *column) holdsAllValuesOf(t *node) bool {
	if decimal, ok := c.Type.(iceberg.DecimalType); ok {
		return t.kind == kindDecimal && decimal.Scale() == t.scale && decimal.Precision() >= t.precision
	}
	switch c.kind {
	case t.kind:
		timeAsText := t.kind == kindTime && c.Text != ""
		return t.kind < kindStruct && !timeAsText
	case kindLong:
		return t.kind == kindInt
	case kindDouble:
		return t.kind == kindFloat
	case kindBinary:
		return t.kind == kindString
	}
	return false
}

// widensTo reports whether Iceberg allows promoting the column's type to t.
func (c *column) widensTo(t *node) bool {
	if decimal, ok := c.Type.(iceberg.DecimalType); ok {
		return t.kind == kindDecimal && decimal.Scale() == t.scale && decimal.Precision() < t.precision
	}
	return (c.kind == kindInt && t.kind == kindLong) || (c.kind == kindFloat && t.kind == kindDouble)
}
