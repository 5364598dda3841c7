package cluster

import (
	"fmt"

	"strandline/admin/report"
)

// electionProblem counts the partitions that a forced quorum has left to `cluster elect`. That step comes before the
// recovery.
func electionProblem(s *report.Cluster) *HealthProblem {
	waiting := 0
	for _, p := range s.Partitions {
		if p.AwaitsElection {
			waiting++
		}
	}
	if waiting == 0 {
		return nil
	}
	return &HealthProblem{
		Cause: fmt.Sprintf("the quorum was forced, and offline partitions wait for an election (partitions: %d)", waiting),
		Remedy: "Start the given-up nodes or their replacements. " +
			"When they are up, run `strandline cluster elect --all` before any other step.",
		Severe: true,
	}
}
