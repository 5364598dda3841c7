package tier

import (
	"fmt"
	"slices"
	"strings"

	"strandline/admin/report"
	"strandline/admin/units"
)

// DataAtRiskText says what tiered topics would lose if all disks failed. counted formats a number with its noun.
func DataAtRiskText(
	b *report.Backup, damage []report.DamagedObjects, counted func(n int64, noun string) string,
) string {
	if b.StoreIsLocal {
		return "every record, because the store is on the broker itself; for a backup, set remote.store.url to a bucket"
	}
	lost := "no record"
	if b.UnsavedRecords > 0 {
		lost = fmt.Sprintf("%s, up to %s old",
			counted(b.UnsavedRecords, "record"), units.Millis(1000*max(1, int64(b.UnsavedSeconds))))
	}
	if b.UnknownPartitions > 0 {
		lost += ", and an unknown number in " + counted(int64(b.UnknownPartitions), "partition")
	}
	bad := slices.DeleteFunc(slices.Clone(damage), func(d report.DamagedObjects) bool { return d.MayBeIntact })
	if slices.ContainsFunc(bad, func(d report.DamagedObjects) bool { return d.Partition >= 0 }) {
		lost += ", apart from those of the bad objects"
	} else if len(bad) < len(damage) {
		lost += ", provided that the objects whose last read failed can be read again"
	}
	if slices.ContainsFunc(bad, func(d report.DamagedObjects) bool { return d.Metadata }) {
		lost += "; but the backup's metadata has bad objects, so a recovery may lack topics, records, settings or groups"
	}
	if b.Held != nil {
		lost += "; " + heldText(b.Held, counted)
	}
	return lost
}

// heldText names the open transaction that keeps records from the store.
func heldText(h *report.HeldRecords, counted func(n int64, noun string) string) string {
	text := fmt.Sprintf("%s cannot be uploaded before the open transaction of producer id %d in %s-%d ends",
		counted(h.Records, "record"), h.ProducerID, h.Topic, h.Partition)
	if h.OtherPartitions > 0 {
		text += ", and those in " + counted(int64(h.OtherPartitions), "other partition")
	}
	return text
}

// FolderCaveat returns the condition under which DataAtRiskText holds for a store in a folder, or "" for other stores.
func FolderCaveat(b *report.Backup, storeURL string) string {
	if b.StoreIsLocal || !strings.HasPrefix(storeURL, "file:") {
		return ""
	}
	return "the store is a folder, so it is a backup only if it is on other disks than the brokers'"
}
