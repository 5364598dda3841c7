package columns

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/apache/iceberg-go"
)

// The initial names of the built-in columns that other packages read. Layout.BuiltinColumn follows a rename.
const (
	Partition = "_kafka_partition"
	Offset    = "_offset"
	Timestamp = "_timestamp"
	Key       = "_key"
	SchemaID  = "_schema_id"
	Error     = "_error"
	// Day is the name of the partition field.
	Day = "_timestamp_day"

	legacyPartitionColumn = "_partition"
)

// builtinColumns lists the columns of every table, in the order in which Rows.Add fills them.
var builtinColumns = &node{kind: kindStruct, fields: []field{
	{Partition, scalarTypeNode(kindInt)},
	{Offset, scalarTypeNode(kindLong)},
	{Timestamp, scalarTypeNode(kindTimestampTz)},
	{Key, scalarTypeNode(kindBinary)},
	{
		"_headers", &node{
			kind: kindList,
			fields: []field{{
				node: &node{
					kind:   kindStruct,
					fields: []field{{"key", scalarTypeNode(kindString)}, {"value", scalarTypeNode(kindBinary)}},
				},
			}},
		},
	},
	{SchemaID, scalarTypeNode(kindInt)},
	{"_tombstone", scalarTypeNode(kindBool)},
	{Error, scalarTypeNode(kindString)},
	{"_raw", scalarTypeNode(kindBinary)},
	{"_value", scalarTypeNode(kindString)},
	{"_message_type", scalarTypeNode(kindString)},
}}

// originalBuiltins lists the built-in columns of releases that stored no column labels. In a table without labels, a
// column named like a newer built-in may belong to the user's schema.
var originalBuiltins = &node{kind: kindStruct, fields: builtinColumns.fields[:10]}

// wholeValueField is the field for a value that is not a record.
var wholeValueField = source{Field: "value"}

// Formats of the Iceberg column comment that names the source field when the column's name does not.
const (
	columnCommentPrefix      = "holds the "
	columnCommentFormat      = columnCommentPrefix + "%s %q"
	extraColumnCommentFormat = " as %s"
)

// reservedNames lists Iceberg's metadata columns. Spark refuses table columns with these names.
var reservedNames = []string{
	"_file", "_pos", "_deleted", "_spec_id", legacyPartitionColumn, "_row_id", "_last_updated_sequence_number",
	"_change_type", "_change_ordinal", "_commit_snapshot_id",
}

func isReserved(name string) bool {
	name = strings.ToLower(name)
	return name == Day || slices.Contains(reservedNames, name)
}

func shortName(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

// sanitizeName makes a name fit for a column. It replaces dots too, because Iceberg joins nested names with them.
func sanitizeName(name string) string {
	return strings.Map(func(r rune) rune {
		if r == '.' || !unicode.IsPrint(r) {
			return '_'
		}
		return r
	}, cmp.Or(name, "_"))
}

// CheckPartitionName refuses a name that is never valid for the Kafka partition column.
func CheckPartitionName(name string) error {
	switch {
	case name != sanitizeName(name):
		return errors.New("want a printable name without dots")
	case isReserved(name) && name != legacyPartitionColumn,
		slices.ContainsFunc(builtinColumns.fields[1:], func(f field) bool { return strings.EqualFold(f.name, name) }):
		return errors.New("that name is reserved for another column")
	}
	return nil
}

// RenamePartitionColumn renames the Kafka partition column, unless name is "". Call it after the last Extend.
func (l *Layout) RenamePartitionColumn(name string) error {
	// Use the last matching column: an older release added a second partition column if the first was renamed.
	found := l.root.byField[source{Partition, true}]
	c := found[len(found)-1]
	if l.root.byLowerName[strings.ToLower(name)] != nil && !strings.EqualFold(c.Name, name) {
		return fmt.Errorf("the table has another column %q; choose another name", name)
	}
	c.Name = cmp.Or(name, c.Name)
	return nil
}

// SparkRefusal is a column that Spark does not read.
type SparkRefusal struct {
	Column string `json:"column"`
	Reason string `json:"reason"`
	Remedy string `json:"remedy"`
}

// SparkRefusals lists the columns whose name or type Spark refuses.
func (l *Layout) SparkRefusals() []SparkRefusal { return l.root.findSparkIncompatibilities("") }

func (c *column) findSparkIncompatibilities(path string) (all []SparkRefusal) {
	for _, child := range c.children {
		name := path + child.Name
		if slices.Contains(reservedNames, name) {
			remedy := "rename it with ALTER TABLE ... RENAME COLUMN, and the writer follows it"
			if child.source == (source{Partition, true}) {
				remedy = "rename it with `strandline table run --partition-column " + Partition + "`"
			}
			all = append(all, SparkRefusal{name, "Iceberg reserves the name", remedy})
		}
		if _, isTime := child.Type.(iceberg.TimeType); isTime {
			all = append(all, SparkRefusal{
				name, "Spark lacks the type time",
				"start a new table, or drop the column and its values with another engine; the writer then adds it as text",
			})
		}
		all = append(all, child.findSparkIncompatibilities(name+".")...)
	}
	return all
}
