package main

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"strandline/cmd/report"
	"strandline/cmd/units"
	"strandline/tiering/compaction"
)

// printTierCompaction lists the partitions that are compacted in the tier, if any.
func printTierCompaction(w io.Writer, partitions []report.TierPartition) {
	if !slices.ContainsFunc(partitions, func(p report.TierPartition) bool { return p.TierCompaction != nil }) {
		return
	}
	var notes footnotes
	fmt.Fprintln(w, "\ntopic\tpartition\tlive\tdead\tnot indexed\tcompaction")
	for _, p := range partitions {
		c := p.TierCompaction
		if c == nil {
			continue
		}
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\t%s\n", p.Topic, p.Partition, sizeText(c.LiveBytes), sizeText(c.DeadBytes), sizeText(c.UnindexedBytes), nextStepText(c))
		for _, trouble := range compactionTroubles(c) {
			notes.note(p.Topic, p.Partition, trouble)
		}
	}
	notes.print(w)
}

// describeTierCompaction continues a partition's lines in topic describe.
func describeTierCompaction(w io.Writer, c *report.TierCompaction) {
	fmt.Fprintf(w, "\tin the tier: %s live, %s dead, %s not indexed, %s\n\tcompaction: %s\n",
		sizeText(c.LiveBytes), sizeText(c.DeadBytes), sizeText(c.UnindexedBytes), counted(c.Tombstones, "tombstone"), nextStepText(c))
	for _, trouble := range compactionTroubles(c) {
		fmt.Fprintf(w, "\t%s\n", trouble)
	}
}

func nextStepText(c *report.TierCompaction) string {
	text := oneLine(c.Detail)
	if c.Activity == string(compaction.WaitingAfterError) {
		text = "waits for the next try" // the failure has a line of its own
	}
	if c.WaitSeconds != nil && *c.WaitSeconds > 0 {
		text += " (" + secondsText(*c.WaitSeconds) + " left)"
	}
	return text
}

// compactionTroubles returns a sentence for a failure, and one for overdue erasure.
func compactionTroubles(c *report.TierCompaction) (troubles []string) {
	if f := c.Failure; f != nil {
		cause := f.Error
		if !strings.Contains(cause, f.Object) {
			cause = f.Object + ": " + cause
		}
		troubles = append(troubles, fmt.Sprintf("%s failed %s and is tried again: %s", f.During, counted(int64(f.Count), "time"), oneLine(cause)))
	}
	if c.OverdueSeconds > 0 {
		troubles = append(troubles, "erasure is overdue by "+secondsText(c.OverdueSeconds)+": old values may outlive max.compaction.lag.ms")
	}
	return troubles
}

func secondsText(seconds float64) string { return units.Millis(1000 * int64(math.Ceil(seconds))) }

func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }
