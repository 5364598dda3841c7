package cluster

import (
	"encoding/json"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/integration/kit"
)

func accepted(t *testing.T, s *kit.Server, command string) string {
	t.Helper()
	out, said, code := s.CLI("", strings.Fields(command)...)
	require.Zero(t, code, "%s: %s", command, said)
	return out
}

func lacksRoom(t *testing.T, s *kit.Server, command, fill string) {
	t.Helper()
	_, said, code := s.CLI("", strings.Fields(command)...)
	require.Equal(t, 1, code, "%s: %s", command, said)
	require.Contains(t, said, fill)
	require.Contains(t, said, "ulimit -n")
}

func TestReplicaLimitHoldsAcrossAFailover(t *testing.T) {
	t.Parallel()
	c := kit.NewCluster(t, 3, map[string]string{"broker.replicas.max": "20"})
	c.Node(1).Set("broker.replicas.max", "4")
	c.Start()
	accepted(t, c.Node(1), "topic create t --partitions 12 --replication-factor 1")
	lacksRoom(t, c.Node(2), "topic alter t --replication-factor 3", "broker 1 holds 4 and its limit is 4")
	accepted(t, c.Node(2), "topic alter t --replication-factor 2")

	var status report.Cluster
	require.NoError(t, json.Unmarshal([]byte(accepted(t, c.Node(3), "cluster status -o json")), &status))
	require.Equal(t, []int{4, 4}, []int{status.Nodes[0].ReplicasCounted, status.Nodes[0].ReplicaLimit})
	require.InDelta(t, 4, c.Node(1).Metric("strandline_replica_limit"), 0)

	controller := c.Controller()
	c.Node(controller).Kill()
	lacksRoom(t, c.Node(controller%3+1), "topic create u --partitions 1 --replication-factor 3",
		"broker 1 holds 4 and its limit is 4")
}

func TestBrokersBeyondTheirLimitServeAllReplicas(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 3, nil)
	c.CreateTopic("wide", 200, 3)
	c.Write("wide", 199, "kept")
	c.KillAll()
	for _, s := range c.Nodes {
		s.LimitOpenFiles(300)
		s.Set("broker.replicas.max", "100")
	}
	c.Start()
	c.Write("wide", 0, "served")
	lacksRoom(t, c.Node(1), "topic create more --partitions 1 --replication-factor 1", "holds 200")

	// Clients that say nothing must not take the descriptors that are left.
	for _, s := range c.Nodes {
		for _, address := range []string{s.Addr, strings.TrimPrefix(s.Admin, "http://")} {
			for range 150 {
				idle, err := net.Dial("tcp", address)
				require.NoError(t, err)
				defer idle.Close()
			}
		}
		code, _ := s.Get("/livez")
		require.Equal(t, http.StatusOK, code)
	}
	require.Equal(t, []string{"kept"}, c.Read("wide", 199, 1))
	c.AwaitInSync("wide")
	for _, s := range c.Nodes {
		require.True(t, s.Running())
	}
}
