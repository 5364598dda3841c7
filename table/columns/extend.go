package columns

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/apache/iceberg-go"
)

// The columns that other packages read.
const (
	Partition = "_kafka_partition"
	Timestamp = "_timestamp"
	Error     = "_error"
	// Day is the name of the partition field.
	Day = "_timestamp_day"
)

// own lists the columns of every table, in the order in which Rows.Add fills them.
var own = &node{kind: kindStruct, fields: []field{
	{Partition, leaf(kindInt)},
	{"_offset", leaf(kindLong)},
	{Timestamp, leaf(kindTimestampTz)},
	{"_key", leaf(kindBinary)},
	{"_headers", &node{kind: kindList, fields: []field{{node: &node{kind: kindStruct, fields: []field{{"key", leaf(kindString)}, {"value", leaf(kindBinary)}}}}}}},
	{"_schema_id", leaf(kindInt)},
	{"_tombstone", leaf(kindBool)},
	{Error, leaf(kindString)},
	{"_raw", leaf(kindBinary)},
	{"_value", leaf(kindString)},
}}

// reserved has the names of Iceberg's metadata columns. Spark refuses a table's column with one.
var reserved = []string{
	"_file", "_pos", "_deleted", "_spec_id", "_partition", "_row_id", "_last_updated_sequence_number",
	"_change_type", "_change_ordinal", "_commit_snapshot_id",
}

func isOwn(name string) bool {
	return name == Day || slices.ContainsFunc(own.fields, func(f field) bool { return f.name == name })
}

// Beyond these bounds a nested value is JSON text. A small schema that uses its types
// several times can otherwise make millions of columns.
const (
	depthMax   = 12
	columnsMax = 2000
)

// Extend returns the schema with the table's own columns and those of shape, which may be nil.
// It adds columns, with ids above lastID, and widens them as Iceberg allows. It never drops or
// narrows one, and leaves a column alone that has another type.
func Extend(schema *iceberg.Schema, lastID int, shape *Shape) *iceberg.Schema {
	e := &extension{lastID: lastID}
	fields := e.fields(schema.Fields(), own, false)
	if shape != nil {
		fields = e.fields(fields, shape.top(), true)
	}
	return iceberg.NewSchemaWithIdentifiers(schema.ID, schema.IdentifierFieldIDs, fields...)
}

type extension struct {
	lastID int
	path   []*node
}

// A column has its field's name if it can. Otherwise its comment names the field, which keeps
// the two paired through all versions of the schema. The comment also marks a union's branch.
const (
	fieldComment  = "holds the field "
	branchComment = "holds the branch "
)

func comment(parent *node, name string) string {
	if parent.kind == kindUnion {
		return branchComment + strconv.Quote(name)
	}
	return fieldComment + strconv.Quote(name)
}

// byComment indexes columns by the comment of the field of t that each holds. With top, it leaves
// out the table's own columns, because a field may have the name of one.
func byComment(columns []iceberg.NestedField, t *node, top bool) map[string]int {
	index := map[string]int{}
	for i, c := range columns {
		switch {
		case c.ID == 1: // the partition, under any name
			if t == own {
				index[comment(own, Partition)] = i
			}
		case t != own && (strings.HasPrefix(c.Doc, fieldComment) || strings.HasPrefix(c.Doc, branchComment)):
			index[c.Doc] = i
		case !top || !isOwn(c.Name):
			index[comment(own, c.Name)] = i
		}
	}
	return index
}

func isUnion(column iceberg.Type) bool {
	s, ok := column.(*iceberg.StructType)
	return ok && slices.ContainsFunc(s.FieldList, func(f iceberg.NestedField) bool { return strings.HasPrefix(f.Doc, branchComment) })
}

// asUnion makes a type the only branch of a union.
func asUnion(t *node) *node { return &node{kind: kindUnion, fields: []field{{t.name, t}}} }

func (e *extension) fields(columns []iceberg.NestedField, t *node, top bool) []iceberg.NestedField {
	e.path = append(e.path, t)
	defer func() { e.path = e.path[:len(e.path)-1] }()
	columns = slices.Clone(columns)
	index := byComment(columns, t, top)
	taken := map[string]bool{Day: top}
	for _, name := range reserved {
		taken[name] = top
	}
	for _, c := range columns {
		taken[strings.ToLower(c.Name)] = true
	}
	for _, f := range t.fields {
		if i, exists := index[comment(t, f.name)]; exists {
			columns[i].Type = e.widen(columns[i].Type, f.node)
			continue
		}
		c := iceberg.NestedField{ID: e.nextID(), Name: freeName(t, f.name, taken)}
		if c.Name != f.name || t.kind == kindUnion {
			c.Doc = comment(t, f.name)
		}
		c.Type = e.create(f.node)
		columns = append(columns, c)
	}
	return columns
}

// freeName returns a name that engines can tell from the others. Most of them ignore case, and
// Iceberg joins nested names with dots.
func freeName(parent *node, name string, taken map[string]bool) string {
	if parent.kind == kindUnion {
		name = name[strings.LastIndexByte(name, '.')+1:]
	}
	name = strings.Map(func(r rune) rune {
		if r == '.' || !unicode.IsPrint(r) {
			return '_'
		}
		return r
	}, cmp.Or(name, "_"))
	for taken[strings.ToLower(name)] {
		name += "_"
	}
	taken[strings.ToLower(name)] = true
	return name
}

func (e *extension) nextID() int {
	e.lastID++
	return e.lastID
}

var primitives = map[kind]iceberg.Type{
	kindBool: iceberg.PrimitiveTypes.Bool, kindInt: iceberg.PrimitiveTypes.Int32, kindLong: iceberg.PrimitiveTypes.Int64,
	kindFloat: iceberg.PrimitiveTypes.Float32, kindDouble: iceberg.PrimitiveTypes.Float64,
	kindDate: iceberg.PrimitiveTypes.Date, kindTime: iceberg.PrimitiveTypes.Time,
	kindTimestamp: iceberg.PrimitiveTypes.Timestamp, kindTimestampTz: iceberg.PrimitiveTypes.TimestampTz,
	kindString: iceberg.PrimitiveTypes.String, kindBinary: iceberg.PrimitiveTypes.Binary,
}

func (e *extension) create(t *node) iceberg.Type {
	switch t = t.plain(); {
	case t.kind == kindDecimal:
		return iceberg.DecimalTypeOf(t.precision, t.scale)
	case t.kind == kindTime: // Spark refuses a table with Iceberg's type
		return iceberg.PrimitiveTypes.String
	case primitives[t.kind] != nil:
		return primitives[t.kind]
	case len(t.fields) == 0, slices.Contains(e.path, t), len(e.path) >= depthMax, e.lastID >= columnsMax:
		return iceberg.PrimitiveTypes.String
	case t.kind == kindStruct, t.kind == kindUnion:
		return &iceberg.StructType{FieldList: e.fields(nil, t, false)}
	}
	e.path = append(e.path, t)
	defer func() { e.path = e.path[:len(e.path)-1] }()
	if t.kind == kindList {
		return &iceberg.ListType{ElementID: e.nextID(), Element: e.create(t.fields[0].node)}
	}
	return &iceberg.MapType{KeyID: e.nextID(), ValueID: e.nextID(), KeyType: e.create(t.fields[0].node), ValueType: e.create(t.fields[1].node)}
}

func (e *extension) widen(column iceberg.Type, t *node) iceberg.Type {
	switch t = t.plain(); {
	case isUnion(column) && t.kind != kindUnion:
		t = asUnion(t)
	case !isUnion(column) && t.kind == kindUnion:
		for _, branch := range t.fields {
			if t.holds(column, branch) {
				column = e.widen(column, branch.node)
			}
		}
		return column
	}
	switch c := column.(type) {
	case *iceberg.StructType:
		if t.kind == kindStruct || t.kind == kindUnion {
			return &iceberg.StructType{FieldList: e.fields(c.FieldList, t, false)}
		}
	case *iceberg.ListType:
		if t.kind == kindList {
			return &iceberg.ListType{ElementID: c.ElementID, ElementRequired: c.ElementRequired, Element: e.widen(c.Element, t.fields[0].node)}
		}
	case *iceberg.MapType:
		if wider := *c; t.kind == kindMap {
			wider.ValueType = e.widen(c.ValueType, t.fields[1].node)
			return &wider
		}
	case iceberg.DecimalType:
		if t.kind == kindDecimal && t.scale == c.Scale() && t.precision > c.Precision() {
			return e.create(t)
		}
	}
	if k := kindOf(column); k == kindInt && t.kind == kindLong || k == kindFloat && t.kind == kindDouble {
		return e.create(t)
	}
	return column
}

// holds reports whether a column that is older than the union t can take a branch. A struct takes
// only the first struct, because the fields of two would mix.
func (t *node) holds(column iceberg.Type, branch field) bool {
	first := slices.IndexFunc(t.fields, func(f field) bool { return f.kind == kindStruct })
	return kindOf(column) != kindStruct || first >= 0 && t.fields[first].node == branch.node
}

// kindOf returns kindJSON for a type that this package never creates.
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
	for k, primitive := range primitives {
		if primitive.Equals(column) {
			return k
		}
	}
	return kindJSON
}
