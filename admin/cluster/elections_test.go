package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
)

func TestAnElectionComesBeforeTheRecovery(t *testing.T) {
	status := &report.Cluster{
		Quorum:     true,
		Offline:    1,
		Nodes:      []report.Node{{ID: 1, State: report.Fenced}, {ID: 3, State: report.Active, Recovery: "recover"}},
		Partitions: []report.Partition{{Topic: "t", Leader: -1, AwaitsElection: true}},
	}
	first := Headlines(status, FirstProblem(status))[0]
	require.Contains(t, first.Cause, "wait for an election")
	require.Contains(t, first.Remedy, "`strandline cluster elect --all`")

	status.Partitions[0].AwaitsElection = false
	require.Equal(t, report.CodeNeedsRecovery, FirstProblem(status).Code)
}
