package tier

import (
	"fmt"
	"slices"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/units"
)

// DataAtRiskText says what tiered topics would lose if all disks failed.
func DataAtRiskText(b *report.Backup, damage []report.DamagedObjects) string {
	lost := "no record"
	if b.UnsavedRecords > 0 {
		lost = fmt.Sprintf("%s, up to %s old", output.Pluralize(b.UnsavedRecords, "record"), units.Millis(1000*max(1, int64(b.UnsavedSeconds))))
	}
	if b.UnknownPartitions > 0 {
		lost += ", and an unknown number in " + output.Pluralize(int64(b.UnknownPartitions), "partition")
	}
	if slices.ContainsFunc(damage, func(d report.DamagedObjects) bool { return d.Partition >= 0 }) {
		lost += ", apart from those of the bad objects"
	}
	return lost
}
