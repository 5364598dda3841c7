package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	ops "strandline/admin/cluster"
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/command"
)

func TestANodeKeepsCrashingFromItsThirdCrash(t *testing.T) {
	require.Empty(t, crashFindings(2, 2))
	s := &report.Cluster{Quorum: true, Nodes: []report.Node{{ID: 2, State: report.Active, Findings: crashFindings(2, 3)}}}
	require.Nil(t, ops.FirstProblem(s), "--check passes")
	require.Regexp(t, "^node 2: it keeps crashing: 3 starts.*memory limit.*--node 2", ops.Headlines(s, nil)[0].Cause)
}

func TestTheStatusSaysWhichErrorStoppedANode(t *testing.T) {
	bubble(t, func(k *kit) {
		k.SetBroker(command.BrokerState{ID: 3, Fenced: true})
		k.net.Host("b3").Kill()
		k.answer(1, report.ProbeMethod, report.ProbeResult{Serving: true}) // as from release 0.13
		k.answer(2, report.ProbeMethod, report.ProbeResult{
			Serving:       true,
			UptimeSeconds: new(int64(90)),
			StopReasons:   map[cluster.BrokerID]string{1: "an old error", 3: "write /logs/secret-0: read-only file system"},
		})
		c := fetch[report.Cluster](k, report.ClusterPath)
		problem := ops.FirstProblem(&c)
		require.Regexp(k, "^node 3: it stopped because of an error: .*read-only file system$", problem.Cause)
		require.Equal(k, ops.StoppedByErrorRemedy, problem.Remedy)
		require.Empty(k, c.Nodes[0].Findings, "node 1 runs again")
		require.Equal(k, "-", ops.UptimeText(c.Nodes[0]))
		require.Equal(k, "1 min 30 s", ops.UptimeText(c.Nodes[1]))
	})
}

func TestAStopsReasonNamesNoHiddenTopic(t *testing.T) {
	nodes := []report.Node{{ID: 3, State: report.Fenced}}
	noteStopReasons(hideEveryTopic, nodes, []map[cluster.BrokerID]string{{3: "write /logs/secret-0"}})
	require.Contains(t, nodes[0].Note, "stopped by an error")
	require.NotContains(t, nodes[0].Note, "secret")
}
