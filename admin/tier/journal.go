package tier

import (
	"fmt"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/units"
)

// JournalText gives the state of the journal in a line.
func JournalText(j *report.Journal) string {
	switch {
	case j.Unused != "":
		return "covers no topic, because " + j.Unused
	case j.IntervalMs == 0:
		return "off; its last " + output.SizeText(j.Bytes) + " go once segments have their records"
	}
	return fmt.Sprintf("written every %s, up to %s behind, %s in the store",
		units.Millis(j.IntervalMs), units.Millis(1000*(1+int64(j.LagSeconds))), output.SizeText(j.Bytes))
}
