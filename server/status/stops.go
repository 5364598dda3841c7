package status

import (
	"fmt"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/finding"
)

// crashLoopMin is the number of crashes within events.CrashWindow from which a node keeps crashing.
const crashLoopMin = 3

// crashFindings describes a node that keeps crashing.
func crashFindings(self cluster.BrokerID, recentCrashes int) []finding.Finding {
	if recentCrashes < crashLoopMin {
		return nil
	}
	text := fmt.Sprintf("it keeps crashing: %d starts within an hour followed an unclean stop. "+
		"The usual cause is a memory limit, so look for an OOM kill in the kernel's log or the container's status. "+
		"`strandline cluster events --node %d` has the times and any errors", recentCrashes, self)
	return []finding.Finding{{Code: report.CodeKeepsCrashing, Text: text, Fixed: true}}
}

// noteStopReasons gives a finding to each node that an error has stopped. heard has each node's
// report.ProbeResult.StopReasons. One node's word is enough, since the stopping node waits for only one answer.
func noteStopReasons(f finding.Filter, nodes []report.Node, heard []map[cluster.BrokerID]string) {
	for i := range nodes {
		node := &nodes[i]
		if node.State == report.Active { // a voter that cannot reach it may not know of its restart
			continue
		}
		for _, reasons := range heard {
			if reason := reasons[node.ID]; reason != "" {
				found := finding.Finding{Code: report.CodeStoppedByError, Text: "it stopped because of an error: " + reason}
				node.Findings = append(node.Findings, f.Redact(found))
				node.Note = joinTexts(node.Findings)
				break
			}
		}
	}
}
