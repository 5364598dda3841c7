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

func TestADrainRemindsOfTheBootstrapServers(t *testing.T) {
	broker := []string{"broker"}
	s := &report.Cluster{Nodes: []report.Node{
		{ID: 1, Roles: broker, Host: "a:1"},
		{ID: 2, Roles: broker, Host: "b:1", Drain: report.Drained},
		{ID: 3, Roles: []string{"controller"}, Host: "c:2"},
		{ID: 4, Roles: broker, Host: "d:1"},
		{ID: 5, Roles: broker, Host: "e:1"},
	}}
	require.Regexp(t, `bootstrap.servers.*\n  d:1,e:1$`, bootstrapReminder(s.Nodes[0], s))
	require.Empty(t, bootstrapReminder(s.Nodes[2], s))
}
