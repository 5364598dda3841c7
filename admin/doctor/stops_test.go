package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
)

func TestAStoppedNodeIsAFinding(t *testing.T) {
	facts := sound(3)
	node := &facts.Status.Nodes[1]
	node.Answers = false
	node.State = report.Fenced
	r := Examine(facts, nil)
	require.Equal(t, "warning node-is-down [2] []", summary(r))
	require.Contains(t, r.Findings[0].Remedy, "Start")

	noted(report.CodeStoppedByError)(facts)
	r = Examine(facts, nil)
	require.Equal(t, []string{"node 2: a note"}, r.Findings[0].Details)
	require.NotContains(t, r.Findings[0].Remedy, "Start")

	node.Drain = report.Drained
	require.Empty(t, Examine(facts, nil).Findings, "its machine may go")
}
