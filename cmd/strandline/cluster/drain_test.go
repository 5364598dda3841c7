package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/cluster"
)

func TestACancelDoesNotWaitForAnotherDrain(t *testing.T) {
	type ids = []cluster.BrokerID
	s := report.MoveProgress{Draining: ids{2}, Running: []report.Move{{From: ids{1, 2}, To: ids{4, 5}}}}
	require.True(t, drainCancelComplete(s, 1))
	s.Running = append(s.Running, report.Move{From: ids{1, 3}, To: ids{4, 3}})
	require.False(t, drainCancelComplete(s, 1))
}
