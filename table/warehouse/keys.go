package warehouse

import (
	"context"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/iceberg-go"

	"strandline/table/columns"
	"strandline/table/rules"
)

// keyColumns are the built-in columns that make a rules.Row.
var keyColumns = []string{columns.Partition, columns.Offset, columns.Key}

// keyColumnNames returns the present names of keyColumns.
func (t *Table) keyColumnNames() (names []string) {
	for _, name := range keyColumns {
		names = append(names, t.layout.BuiltinColumn(name).Name)
	}
	return names
}

// columnNamed returns nil if the batch lacks the column.
func columnNamed(batch arrow.RecordBatch, name string) arrow.Array {
	if found := batch.Schema().FieldIndices(name); found != nil {
		return batch.Column(found[0])
	}
	return nil
}

// visitKeys visits each row of a batch with its index. names come from keyColumnNames.
func visitKeys(batch arrow.RecordBatch, names []string, visit func(int, rules.Row)) error {
	partitions, okPartitions := columnNamed(batch, names[0]).(*array.Int32)
	offsets, okOffsets := columnNamed(batch, names[1]).(*array.Int64)
	keys, okKeys := columnNamed(batch, names[2]).(*array.Binary)
	if !okPartitions || !okOffsets || !okKeys {
		return rules.Stopf("another engine has changed the type of one of the columns %s; start a new table",
			strings.Join(names, ", "))
	}
	for i := range int(batch.NumRows()) {
		row := rules.Row{Partition: partitions.Value(i), Offset: offsets.Value(i)}
		if keys.IsValid(i) {
			if row.Key = keys.Value(i); row.Key == nil {
				row.Key = []byte{} // an empty key is a key
			}
		}
		visit(i, row)
	}
	return nil
}

// VisitRows visits each row of a latest-value table, and none if the table does not exist. visit must not keep the key.
func (t *Table) VisitRows(ctx context.Context, visit func(row rules.Row, timestampMs int64)) error {
	if t.meta == nil {
		return nil
	}
	if t.layout.BuiltinColumn(columns.Timestamp).Type != iceberg.PrimitiveTypes.TimestampTz {
		return rules.Stopf("another engine has dropped or changed the column %s; start a new table", columns.Timestamp)
	}
	return t.VisitContents(ctx, func(row rules.Row, content rules.Content) { visit(row, content.TimestampMs) })
}

// VisitContents visits each row of a latest-value table. visit must keep neither the key nor the value.
func (t *Table) VisitContents(ctx context.Context, visit func(rules.Row, rules.Content)) error {
	names := t.keyColumnNames()
	timestamp, value := t.layout.BuiltinColumn(columns.Timestamp).Name, t.layout.BuiltinColumn("_value").Name
	selected := slices.DeleteFunc(
		append(t.keyColumnNames(), timestamp, value),
		func(name string) bool { return name == "" },
	)
	tasks, err := t.planWholeFiles(ctx, iceberg.AlwaysTrue{})
	if err != nil {
		return err
	}
	for _, task := range tasks {
		err := t.readFile(ctx, task, selected, func(batch arrow.RecordBatch) error {
			micros, _ := columnNamed(batch, timestamp).(*array.Timestamp)
			values, _ := columnNamed(batch, value).(*array.String)
			return visitKeys(batch, names, func(i int, row rules.Row) { visit(row, contentAt(micros, values, i)) })
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// contentAt reads one row. A column is nil if another engine has dropped it.
func contentAt(micros *array.Timestamp, values *array.String, i int) (content rules.Content) {
	if micros != nil && micros.IsValid(i) {
		content.TimestampMs = int64(micros.Value(i)) / 1000
		content.HasTimestamp = true
	}
	if values != nil && values.IsValid(i) {
		content.Value = []byte(values.Value(i))
	}
	return content
}
