package output

import (
	"fmt"
	"io"
	"math"

	"strandline/admin/report"
	"strandline/admin/units"
)

// DescribeTierCompaction prints a partition's compaction in the store, for `topic describe`.
func DescribeTierCompaction(w io.Writer, c *report.TierCompaction) {
	fmt.Fprintf(w, "\tin the tier: %s live, %s dead, %s not indexed, %s\n\tcompaction: %s\n",
		SizeText(c.LiveBytes), SizeText(c.DeadBytes), SizeText(c.UnindexedBytes), Pluralize(c.Tombstones, "tombstone"),
		NextCompactionStepText(c))
	for _, trouble := range CompactionWarnings(c) {
		fmt.Fprintf(w, "\t%s\n", trouble)
	}
}

// ReadsText says where a replica of a compacted, tiered partition reads. It is "-" if the replica has not said.
func ReadsText(r report.Reads) string {
	switch {
	case r.WholeLog:
		return "whole log"
	case r.NeedsStore:
		return "need the store"
	}
	return "-"
}

func NextCompactionStepText(c *report.TierCompaction) string {
	text := oneLine(c.Detail)
	if c.Activity == report.ActivityWaitingAfterError {
		text = "waits for the next try" // CompactionWarnings reports the error itself
	}
	if c.WaitSeconds != nil && *c.WaitSeconds > 0 {
		text += " (" + secondsText(*c.WaitSeconds) + " left)"
	}
	return text
}

// CompactionWarnings returns warnings for a failed compaction step and for old values kept past max.compaction.lag.ms.
func CompactionWarnings(c *report.TierCompaction) (warnings []string) {
	if f := c.Failure; f != nil {
		warnings = append(warnings,
			fmt.Sprintf("%s failed %s and is tried again: %s", f.During, Pluralize(int64(f.Count), "time"), oneLine(f.Error)))
	}
	if c.OverdueSeconds > 0 {
		warnings = append(warnings,
			"erasure is overdue by "+secondsText(c.OverdueSeconds)+": old values may outlive max.compaction.lag.ms")
	}
	return warnings
}

func secondsText(seconds float64) string { return units.Millis(1000 * int64(math.Ceil(seconds))) }
