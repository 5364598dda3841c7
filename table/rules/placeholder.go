package rules

import (
	"slices"
	"strings"
)

// PostgreSQL stores a row's largest values apart once the row has about 2 kB. Unless the table has REPLICA IDENTITY FULL,
// an update then omits those that it has not changed, and Debezium sends a placeholder that its user can choose.
const (
	LargeValueBytes     = 1000
	placeholderBytesMax = 256
	// These bound the position.
	largeColumnsMax, columnNameBytesMax = 100, 256
)

// ValueSize is the size of a column's value in one event.
type ValueSize struct {
	Column string
	Bytes  int
}

// WithLargeValues returns s after an event with these values.
func (s Source) WithLargeValues(sizes []ValueSize) Source {
	for _, v := range sizes {
		hasRoom := len(s.LargeColumns) < largeColumnsMax && len(v.Column) <= columnNameBytesMax
		if v.Bytes >= LargeValueBytes && hasRoom && !s.hasLargeValues(v.Column) {
			s.LargeColumns = append(slices.Clone(s.LargeColumns), strings.ToValidUTF8(v.Column, "?"))
		}
	}
	return s
}

func (s Source) hasLargeValues(column string) bool {
	return slices.Contains(s.LargeColumns, strings.ToValidUTF8(column, "?"))
}

// CheckShortValues takes the values of an update that lacks the old row. It stops a table that does not know the
// connector's placeholder if one of them may be it (D4).
func (s Source) CheckShortValues(r Row, sizes []ValueSize) error {
	for _, v := range sizes {
		if v.Bytes > 0 && v.Bytes <= placeholderBytesMax && s.hasLargeValues(v.Column) {
			return Stopf(
				"the update at offset %d of partition %d has a short value in the column %q, which has had large ones. The source table lacks REPLICA IDENTITY FULL, so the value may be a placeholder. Run once with --placeholder and the connector's unavailable.value.placeholder, whose default is __debezium_unavailable_value. Also set REPLICA IDENTITY FULL, or unchanged large values become null",
				r.Offset,
				r.Partition,
				v.Column,
			)
		}
	}
	return nil
}
