package doctor

import (
	ops "strandline/admin/cluster"
	"strandline/admin/report"
	"strandline/internal/finding"
)

const codeNodeDown finding.Code = "node-is-down"

// checkStoppedNodes names the nodes that do not answer. A drained node may be off, and a starting one returns by itself.
func (e *examination) checkStoppedNodes() {
	f := Finding{
		Code: codeNodeDown,
		Text: "These nodes are stopped or cut off, so the cluster has fewer replicas or voters to spare.",
	}
	details := nodesByText{}
	for _, n := range e.statusNodes() {
		if n.Answers || n.Drain == report.Drained || n.State == report.Starting {
			continue
		}
		text := "it does not answer"
		remedy := "Start each stopped node. If it runs, check its network."
		for _, note := range n.Findings {
			if note.Code == report.CodeStoppedByError {
				text = note.Text
				remedy = ops.StoppedByErrorRemedy
			}
		}
		details.add(text, n.ID)
		f.addRemedy(remedy)
	}
	f.addRemedy("`strandline cluster status` shows the effect on partitions.")
	e.addDetailed(details, f)
}

func (e *examination) checkCrashes() {
	e.addDetailed(e.statusNotes(report.CodeKeepsCrashing), Finding{
		Code: report.CodeKeepsCrashing,
		Text: "These nodes crash again and again, and each crash interrupts their clients.",
		Remedy: "After an OOM kill, raise the node's memory limit. Otherwise read its log from just before a start. " +
			"This warning ends within an hour of the last crash.",
	})
}
