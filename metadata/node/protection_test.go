package node_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

func (n *beatingNode) createOn(t *testing.T, name string, replicas ...cluster.BrokerID) {
	topic := request.NewTopic{Name: name, Partitions: -1, Replication: -1, Assignment: [][]cluster.BrokerID{replicas}}
	result := submit[request.CreateTopicsResult](t, n.Node, request.CreateTopics{Topics: []request.NewTopic{topic}})
	require.NoError(t, result.Topics[0].Err)
}

func (n *beatingNode) protect(t *testing.T, name string) error {
	result := submit[request.Outcomes](t, n.Node, request.AlterConfigs{Resources: []request.AlterConfig{{
		Kind: request.TopicResource,
		Name: name,
		Ops:  []request.ConfigOp{{Key: config.ProtectionKey, Value: "true"}},
	}}})
	require.NoError(t, result.Errs[0])
	return n.AwaitProtection(t.Context(), []string{name})[name]
}

func TestProtectionWaitsForASlowLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		c.b.createOn(t, "t", c.b.id)
		c.net.Slow(c.boss.name, c.b.name, 100*time.Millisecond)
		require.NoError(t, c.a.protect(t, "t"))
		topic, _ := c.b.Image().Topic("t")
		require.True(t, topic.Protected())
	})
}

func TestProtectionWaitsUntilACutOffLeaderIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		c.b.createOn(t, "replicated", c.b.id, c.a.id)
		c.b.createOn(t, "sole", c.b.id)
		c.net.Cut(c.b.name, c.boss.name)
		c.net.Cut(c.b.name, c.a.name)
		require.NoError(t, c.a.protect(t, "replicated"))
		require.True(t, c.a.fences(c.b))

		for _, n := range []*beatingNode{c.a, c.boss} { // the second attempt changes nothing
			require.ErrorContains(t, n.protect(t, "sole"), fmt.Sprintf("broker %d has not confirmed", c.b.id))
		}
		c.net.RepairAll()
		require.NoError(t, c.a.protect(t, "sole"))
	})
}

func TestProtectionDoesNotWaitForAnEndedProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		c.b.createOn(t, "sole", c.b.id)
		c.b.host.Kill()
		require.NoError(t, c.a.protect(t, "sole"))
	})
}
