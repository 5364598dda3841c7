package cluster

import (
	"time"

	"strandline/admin/report"
	"strandline/admin/units"
)

// StoppedByErrorRemedy is the advice for a node with the finding report.CodeStoppedByError.
const StoppedByErrorRemedy = "Mend that cause before you start the node again. Its log has the whole error."

// stoppedByErrorProblem names a node that an error has stopped. Like stateProblem, it leaves out drained nodes.
func stoppedByErrorProblem(s *report.Cluster) *HealthProblem {
	h := HealthProblem{Code: report.CodeStoppedByError, Remedy: StoppedByErrorRemedy}
	return notedProblem(s, h, func(n report.Node) string {
		if n.Drain == report.Drained {
			return ""
		}
		return findingText(n, report.CodeStoppedByError)
	})
}

// UptimeText says how long a node has run, or "-" if that is unknown.
func UptimeText(n report.Node) string {
	switch {
	case n.UptimeSeconds == nil:
		return "-"
	case *n.UptimeSeconds <= 0:
		return "0 s"
	}
	return units.Millis(*n.UptimeSeconds * time.Second.Milliseconds())
}
