package warehouse

import (
	"context"
	"slices"
)

// HasColumnLabels reports whether the table stores column labels, which map each column to a field of the records'
// schema.
func (t *Table) HasColumnLabels() bool { return t.meta.Properties()[columnLabelsProperty] != "" }

// SchemaIDs returns the lowest schema id of each data file, sorted and without repeats.
func (t *Table) SchemaIDs(ctx context.Context) (ids []int, _ error) {
	entries, err := t.liveFiles(ctx)
	for _, e := range entries {
		if e.schemaID > 0 && e.bad < e.rows {
			ids = append(ids, int(e.schemaID))
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), err
}
