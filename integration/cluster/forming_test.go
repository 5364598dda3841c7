package cluster

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

func askSeed[R kmsg.Response](t *testing.T, c *kit.Cluster, id int32, req kmsg.Request) R {
	t.Helper()
	client := c.Client(kgo.SeedBrokers(c.Site(id).Client))
	defer client.Close()
	resp, err := client.SeedBrokers()[0].Request(t.Context(), req)
	require.NoError(t, err)
	return resp.(R)
}

// awaitQuorumMembers waits until a broker reports these voters and observers, all with a log.
func awaitQuorumMembers(t *testing.T, c *kit.Cluster, id int32, want string) {
	t.Helper()
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{
		Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1),
	}}
	following := func(states []kmsg.DescribeQuorumResponseTopicPartitionReplicaState) (ids []int32) {
		for _, s := range states {
			ids = append(ids, s.ReplicaID)
			if s.LogEndOffset <= 0 {
				return []int32{-1}
			}
		}
		return ids
	}
	kit.Eventually(t, kit.ClusterTimeout, "the quorum is "+want, func() bool {
		resp := askSeed[*kmsg.DescribeQuorumResponse](t, c, id, req)
		for _, n := range resp.Nodes {
			require.Equal(t, c.Site(n.NodeID).Controller, fmt.Sprintf("%s:%d", n.Listeners[0].Host, n.Listeners[0].Port))
		}
		p := resp.Topics[0].Partitions[0]
		return fmt.Sprint(following(p.CurrentVoters), following(p.Observers)) == want
	})
}

func exitsSaying(t *testing.T, s *kit.Server, code int, text string) {
	t.Helper()
	s.Spawn()
	require.Equal(t, code, s.Wait(kit.ClusterTimeout))
	require.Contains(t, s.Log(), text)
}

// Node 1 is only a controller. Node 4 is only a broker, with no controller listener and no host.
func TestOrderOfStartAndRoles(t *testing.T) {
	c := kit.NewCluster(t, 3, nil)
	controller := c.Node(1)
	controller.Set("process.roles", "controller")
	controller.Set("listeners", "CONTROLLER://"+c.Site(1).Controller)
	broker := c.Add(map[string]string{"process.roles": "broker"})
	broker.Set("listeners", "PLAINTEXT://"+strings.TrimPrefix(c.Site(4).Client, "127.0.0.1"))

	broker.Spawn()
	c.Node(3).Spawn()
	kit.Eventually(t, kit.ClusterTimeout, "node 3 says what it waits for", func() bool {
		return strings.Contains(c.Node(3).Log(), "node 1 at "+c.Site(1).Controller+" does not answer")
	})
	require.Zero(t, c.Node(3).Stop())
	c.Start()
	require.NoError(t, broker.AwaitReady(kit.ClusterTimeout))
	require.Equal(t, c.Site(4).Client, broker.Addr)
	awaitQuorumMembers(t, c, 4, "[1 2 3] [4]")
	c.CreateTopic("t", 1, 3)
	c.Write("t", 0, "one")

	require.NoDirExists(t, filepath.Join(controller.Dir, "logs"))
	for _, page := range []string{"/readyz", "/metrics", "/cluster/status", "/tier/status"} {
		kit.Eventually(t, kit.ClusterTimeout, "the controller serves "+page, func() bool {
			status, _ := controller.Get(page)
			return status == http.StatusOK
		})
	}
	for _, dir := range []string{"logs", "metadata"} {
		data, err := os.ReadFile(filepath.Join(broker.Dir, dir, "meta.properties"))
		require.NoError(t, err)
		require.Contains(t, string(data), "strandline.format=2")
	}

	remove, add := &kmsg.RemoveRaftVoterRequest{VoterID: 3}, &kmsg.AddRaftVoterRequest{VoterID: 3, TimeoutMillis: 30_000}
	kit.Eventually(t, kit.ClusterTimeout, "node 3 is no voter", func() bool {
		return askSeed[*kmsg.RemoveRaftVoterResponse](t, c, 4, remove).ErrorCode == kerr.VoterNotFound.Code
	})
	awaitQuorumMembers(t, c, 2, "[1 2] [3 4]")
	kit.Eventually(t, kit.ClusterTimeout, "node 3 is a voter", func() bool {
		return askSeed[*kmsg.AddRaftVoterResponse](t, c, 4, add).ErrorCode == kerr.DuplicateVoter.Code
	})
	awaitQuorumMembers(t, c, 3, "[1 2 3] [4]")
	require.Zero(t, controller.Stop())
	c.Write("t", 0, "two")
	for _, s := range c.Nodes {
		require.NotContains(t, s.Log(), "level=ERROR")
	}
}

func TestBadConfiguration(t *testing.T) {
	c := kit.StartCluster(t, 3, nil)
	c.CreateTopic("t", 1, 3)
	c.Write("t", 0, "before")

	s := c.Add(map[string]string{"node.id": "2"})
	exitsSaying(t, s, 2, "node.id=2 is already in use")
	s.Set("node.id", "4")
	s.Set("controller.quorum.voters", "1@"+c.Site(1).Controller+",4@"+c.Site(4).Controller)
	exitsSaying(t, s, 2, "the voters disagree")
	s.Set("listeners", "PLAINTEXT://"+c.Site(4).Client)
	exitsSaying(t, s, 2, "listeners lacks the controller listener")
	s.Set("controller.quorum.voters", "-")
	s.MustStart()
	require.Zero(t, s.Stop())
	s.Set("controller.quorum.voters", c.Voters)
	exitsSaying(t, s, 3, "belongs to another cluster")

	require.Zero(t, c.Node(3).Stop())
	clone := c.Add(map[string]string{"node.id": "3"})
	require.NoError(t, os.CopyFS(clone.Dir, os.DirFS(c.Node(3).Dir)))
	c.Start(3)
	exitsSaying(t, clone, 2, "node.id=3 is already in use")

	awaitQuorumMembers(t, c, 1, "[1 2 3] []")
	c.Write("t", 0, "after")
	require.Equal(t, []string{"before", "after"}, c.Read("t", 0, 2))
}

// Each refusal names a command, and that command brings the node back.
func TestOneOfTwoDisksIsLost(t *testing.T) {
	c := kit.StartCluster(t, 3, nil)
	s := c.Node(3)
	metadata, backup := filepath.Join(s.Dir, "metadata"), filepath.Join(t.TempDir(), "backup")
	require.Zero(t, s.Stop())
	require.NoError(t, os.CopyFS(backup, os.DirFS(metadata)))
	c.Start(3)
	c.CreateTopic("replicated", 1, 3)
	c.CreateTopic("single", 3, 1)
	c.Write("replicated", 0, "precious")
	for p := range int32(3) {
		c.Write("single", p, "only copy")
	}

	for _, restored := range []bool{true, false} {
		s.Kill()
		require.NoError(t, os.RemoveAll(metadata))
		if restored {
			require.NoError(t, os.Rename(backup, metadata))
		}
		exitsSaying(t, s, 3, "touch "+filepath.Join(metadata, "rejoin"))
		require.NoError(t, os.WriteFile(filepath.Join(metadata, "rejoin"), nil, 0o600))
		c.Start(3)
		awaitQuorumMembers(t, c, 3, "[1 2 3] []")
		c.AwaitInSync("replicated", "single")
		for p := range int32(3) {
			require.Equal(t, []string{"only copy"}, c.Read("single", p, 1))
		}
	}

	s.Kill()
	require.NoError(t, os.RemoveAll(filepath.Join(s.Dir, "logs")))
	exitsSaying(t, s, 3, "rm "+filepath.Join(metadata, "log-dirs.json"))
	require.NoError(t, os.Remove(filepath.Join(metadata, "log-dirs.json")))
	c.Start(3)
	c.AwaitInSync("replicated")
	segment, err := os.ReadFile(filepath.Join(s.Dir, "logs", "replicated-0", "00000000000000000000.log"))
	require.NoError(t, err)
	require.Contains(t, string(segment), "precious")
}

// A clean-up of *.log takes Pebble's write-ahead logs, and with them the votes and entries
// since the last start. The checkpoint in the log directories then has a later index.
func TestWriteAheadLogsAreLost(t *testing.T) {
	c := kit.StartCluster(t, 3, nil)
	s := c.Node(3)
	c.CreateTopic("t", 1, 3)
	c.Write("t", 0, "precious")
	s.Kill()
	c.Start(3)
	c.AwaitInSync("t")
	s.Kill()

	metadata := filepath.Join(s.Dir, "metadata")
	for name := range kit.Files(t, metadata, ".log") {
		require.NoError(t, os.Remove(filepath.Join(metadata, name)))
	}
	exitsSaying(t, s, 3, "touch "+filepath.Join(metadata, "rejoin"))
	require.NoError(t, os.WriteFile(filepath.Join(metadata, "rejoin"), nil, 0o600))
	c.Start(3)
	awaitQuorumMembers(t, c, 3, "[1 2 3] []")
	c.AwaitInSync("t")
	require.Equal(t, []string{"precious"}, c.Read("t", 0, 1))
}
