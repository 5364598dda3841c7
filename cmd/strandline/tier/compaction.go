package tier

import (
	"fmt"
	"io"
	"slices"

	"strandline/admin/output"
	"strandline/admin/report"
)

// printTierCompaction lists the partitions that are compacted in the tier, if any.
func printTierCompaction(w io.Writer, partitions []report.TierPartition) {
	if !slices.ContainsFunc(partitions, func(p report.TierPartition) bool { return p.TierCompaction != nil }) {
		return
	}
	var notes output.Footnotes
	fmt.Fprintln(w, "\ntopic\tpartition\tlive\tdead\tnot indexed\treads\tcompaction")
	for _, p := range partitions {
		c := p.TierCompaction
		if c == nil {
			continue
		}
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\t%s\t%s\n", p.Topic, p.Partition, output.SizeText(c.LiveBytes),
			output.SizeText(c.DeadBytes), output.SizeText(c.UnindexedBytes), output.ReadsText(p.Reads),
			output.NextCompactionStepText(c))
		for _, trouble := range output.CompactionWarnings(c) {
			notes.Note(p.Topic, p.Partition, trouble)
		}
	}
	notes.Print(w)
}
