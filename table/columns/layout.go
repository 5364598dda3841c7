package columns

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
)

// label records which schema field a column stores. The table keeps labels by Iceberg field id, so the mapping survives
// a change of the column's name or comment.
type label struct {
	source
	// Branch says that Field names a branch of a union.
	Branch bool `json:"branch,omitempty"`
	// Further marks an extra column, which was added because the field changed to a type that its earlier columns cannot
	// store.
	Further bool `json:"further,omitempty"`
	// Avro lists every name that the column's Avro type has had, or holds the placeholder unnamed or anyAvroName.
	Avro []string `json:"avro,omitempty"`
	// Text is the kind of the values in a string column: string, JSON or time.
	Text string `json:"text,omitempty"`
	// Spread is true once a record's fields are stored as top-level columns. It is set only in the root's label, which
	// has id 0.
	Spread bool `json:"spread,omitempty"`
}

// source identifies what fills a column: a field of a schema, or a built-in field.
type source struct {
	Field string `json:"field,omitempty"`
	Own   bool   `json:"own,omitempty"`
}

const unnamedAvroType, anyAvroName = "-", "*"

// column is a top-level or nested table column. Its children are arranged in the same way as node.fields.
type column struct {
	iceberg.NestedField
	label
	kind     kind
	at       int32 // the column's index among its parent's children
	children []*column
	cells    int // the number of nested columns, at all levels

	byField     map[source][]*column // the child columns of each field, the oldest first
	byLowerName map[string]*column   // the children by their names in lower case
}

func (c *column) addChild(child *column) {
	if len(c.children) == 0 {
		c.byField, c.byLowerName = map[source][]*column{}, map[string]*column{}
	}
	if !child.Further && !child.Own {
		delete(c.byField, child.source) // use only the newer column: an older release added it after the first was renamed
	}
	child.at, c.children = int32(len(c.children)), append(c.children, child)
	c.byField[child.source], c.byLowerName[strings.ToLower(child.Name)] = append(c.byField[child.source], child), child
}

// Layout is an Iceberg table's columns, each labelled with the schema field that it stores.
type Layout struct {
	root   *column
	base   *iceberg.Schema
	lastID int
}

// Open builds a Layout from a table's current schema, highest field id, labels as returned by Save, and schema history.
// A missing label is inferred from the column's original name and comment.
func Open(schema *iceberg.Schema, lastFieldID int, labels string, history []*iceberg.Schema) *Layout {
	var stored map[int]label
	_ = json.Unmarshal([]byte(labels), &stored) // a table may have no labels
	history = slices.SortedFunc(slices.Values(history), func(a, b *iceberg.Schema) int { return cmp.Compare(a.ID, b.ID) })
	var read func(f iceberg.NestedField, depth int) *column
	read = func(f iceberg.NestedField, depth int) *column {
		c := &column{NestedField: f, kind: kindOf(f.Type)}
		var known bool
		if c.label, known = stored[f.ID]; !known && depth > 0 {
			c.label = inferLabel(f, history, depth == 1)
		}
		if i := slices.Index(kindNames[:], c.Text); i >= 0 && c.kind == kindString {
			c.kind = kind(i)
		}
		if nested, ok := f.Type.(iceberg.NestedType); ok {
			for _, f := range nested.Fields() {
				child := read(f, depth+1)
				c.cells += 1 + child.cells
				c.addChild(child)
				if child.Branch && depth > 0 && c.kind == kindStruct {
					c.kind = kindUnion
				}
			}
		}
		return c
	}
	root := read(iceberg.NestedField{Type: new(schema.AsStruct())}, 0)
	root.Spread = root.Spread ||
		slices.ContainsFunc(root.children, func(c *column) bool { return !c.Own && c.source != wholeValueField })
	return &Layout{root, schema, lastFieldID}
}

func inferLabel(f iceberg.NestedField, history []*iceberg.Schema, topLevel bool) (l label) {
	for _, schema := range history {
		if first, found := schema.FindFieldByID(f.ID); found {
			f = first
			break
		}
	}
	var noun, as string
	if n, _ := fmt.Sscanf(f.Doc, columnCommentFormat+extraColumnCommentFormat, &noun, &l.Field, &as); n < 2 {
		if topLevel && (f.ID == 1 || f.Name == legacyPartitionColumn) {
			return label{source: source{Partition, true}}
		}
		isOwn := slices.ContainsFunc(originalBuiltins.fields[1:], func(own field) bool { return own.name == f.Name })
		return label{source: source{f.Name, topLevel && isOwn}}
	}
	if l.Further, l.Branch = as != "", noun == "branch"; l.Branch {
		l.Avro = []string{l.Field}
		if _, builtIn := avroKinds[l.Field]; builtIn {
			l.Avro[0] = unnamedAvroType
		}
	}
	return l
}

// Save returns the Iceberg schema and the column labels as JSON. Both must be written to the table in the same commit.
func (l *Layout) Save() (_ *iceberg.Schema, labels string) {
	all := map[int]label{}
	fields := l.root.save(all).Type.(*iceberg.StructType).FieldList
	text, _ := json.Marshal(all) // a label has only strings and booleans
	return iceberg.NewSchemaWithIdentifiers(l.base.ID, l.base.IdentifierFieldIDs, fields...), string(text)
}

func (c *column) save(labels map[int]label) iceberg.NestedField {
	labels[c.ID] = c.label
	f, children := c.NestedField, make([]iceberg.NestedField, len(c.children))
	for i, child := range c.children {
		children[i] = child.save(labels)
	}
	switch c.kind {
	case kindStruct, kindUnion:
		f.Type = &iceberg.StructType{FieldList: children}
	case kindList:
		f.Type = &iceberg.ListType{
			ElementID:       children[0].ID,
			Element:         children[0].Type,
			ElementRequired: children[0].Required,
		}
	case kindMap:
		f.Type = &iceberg.MapType{
			KeyID:         children[0].ID,
			KeyType:       children[0].Type,
			ValueID:       children[1].ID,
			ValueType:     children[1].Type,
			ValueRequired: children[1].Required,
		}
	}
	return f
}

// BuiltinColumn returns the current state of a built-in column, such as Timestamp. It is zero if it was dropped.
func (l *Layout) BuiltinColumn(name string) iceberg.NestedField {
	if found := l.root.byField[source{name, true}]; found != nil {
		return found[0].NestedField
	}
	return iceberg.NestedField{}
}

var icebergPrimitives = map[kind]iceberg.Type{
	kindBool:        iceberg.PrimitiveTypes.Bool,
	kindInt:         iceberg.PrimitiveTypes.Int32,
	kindLong:        iceberg.PrimitiveTypes.Int64,
	kindFloat:       iceberg.PrimitiveTypes.Float32,
	kindDouble:      iceberg.PrimitiveTypes.Float64,
	kindDate:        iceberg.PrimitiveTypes.Date,
	kindTime:        iceberg.PrimitiveTypes.Time,
	kindTimestamp:   iceberg.PrimitiveTypes.Timestamp,
	kindTimestampTz: iceberg.PrimitiveTypes.TimestampTz,
	kindString:      iceberg.PrimitiveTypes.String,
	kindBinary:      iceberg.PrimitiveTypes.Binary,
}

func kindOf(column iceberg.Type) kind {
	switch column.(type) {
	case *iceberg.StructType:
		return kindStruct
	case *iceberg.ListType:
		return kindList
	case *iceberg.MapType:
		return kindMap
	case iceberg.DecimalType:
		return kindDecimal
	}
	for k, primitive := range icebergPrimitives {
		if primitive.Equals(column) {
			return k
		}
	}
	return kindForeign
}
