package status

import (
	"fmt"
	"time"

	"strandline/admin/report"
	"strandline/admin/units"
	"strandline/internal/finding"
	"strandline/metadata/clocks"
)

// refusesWritesFrom is the default of message.timestamp.after.max.ms. A broker whose clock is that far behind takes the
// timestamps of all producers for too far in the future.
const refusesWritesFrom = time.Hour

// clockFindings describes a node's clock if it is too far from the others.
func clockFindings(skew clocks.Skew, isBroker bool) []finding.Finding {
	if skew.Unconfirmed {
		const text = "no other node has confirmed its clock since it started, so nothing expires by age; " +
			"start another node, or remove those that are gone for good with `strandline cluster forget`"
		return []finding.Finding{{Code: report.CodeClockUnconfirmed, Text: text, Fixed: true}}
	}
	if skew.Ahead.Abs() <= clocks.Tolerance {
		return nil
	}
	// The measurement includes the time that a request took, which must not make an hour count as less.
	distance := skew.Ahead.Abs().Round(time.Minute)
	behind := skew.Ahead < 0
	direction := "ahead of"
	if behind {
		direction = "behind"
	}
	clock := fmt.Sprintf("its clock is %s %s", units.Millis(distance.Milliseconds()), direction)
	const remedy = "; synchronise it, for example with NTP"
	f := finding.Finding{Fixed: true}
	switch {
	case !skew.FromMedian:
		f.Code = report.CodeClocksDiffer
		f.Text = clock + " another node's, and no majority tells which is right; synchronise the clocks of all nodes"
	case behind && isBroker && distance >= refusesWritesFrom:
		f.Code = report.CodeClockRefusesWrites
		f.Text = clock + " the other nodes', so it refuses writes with INVALID_TIMESTAMP" + remedy
	default:
		f.Code = report.CodeClockWrong
		f.Text = clock + " the other nodes'" + remedy
	}
	return []finding.Finding{f}
}
