package warehouse

import (
	"slices"

	"github.com/apache/iceberg-go/table"
)

// Edited reports whether another engine may have deleted or updated rows of a latest-value table. The writer's next
// snapshot stores that in a property, because the engine's own snapshot expires.
func (t *Table) Edited() bool {
	return t.meta.Properties()[editedProperty] != "" || slices.ContainsFunc(t.meta.Snapshots(), isForeignEdit)
}

func isForeignEdit(s table.Snapshot) bool {
	summary := orZero(s.Summary)
	own := summary.Properties[latestPositionKey] != "" || summary.Properties[flattenedPositionKey] != ""
	return !own && (summary.Operation == table.OpDelete || summary.Operation == table.OpOverwrite)
}
