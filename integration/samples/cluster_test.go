package samples

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// clusterAround prepares three nodes, the first on a sample's directories. The
// sample's bucket is their shared tier.
func clusterAround(t *testing.T, sample string) (*kit.Cluster, Expected) {
	c := kit.NewCluster(t, 3, nil)
	for key, value := range settings(c.Node(1).Dir) {
		for _, s := range c.Nodes {
			s.Set(key, value)
		}
	}
	return c, restore(t, filepath.Join("testdata", sample), c.Node(1).Dir)
}

func awaitThreeVoters(t *testing.T, c *kit.Cluster) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{
		Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
	}}
	cl := c.Client()
	kit.Eventually(t, kit.ClusterTimeout, "all three nodes vote", func() bool {
		resp, err := req.RequestWith(t.Context(), cl)
		return err == nil && len(resp.Topics) == 1 && len(resp.Topics[0].Partitions[0].CurrentVoters) == 3
	})
}

// TestSamplesBecomeAClusterAndLoseTheirMachine: after the first node is gone for
// good, clients see every record, topic setting, group and offset of the sample.
func TestSamplesBecomeAClusterAndLoseTheirMachine(t *testing.T) {
	for _, sample := range []string{"groups-killed", "groups-stopped", "main-job-killed", "main-job-stopped"} {
		t.Run(sample, func(t *testing.T) {
			t.Parallel()
			c, want := clusterAround(t, sample)
			c.Start()
			_, stderr, code := c.Node(2).CLI("", "topic", "alter", "--all", "--replication-factor", "3")
			require.Zero(t, code, stderr)
			awaitThreeVoters(t, c)
			c.Await("every partition has three replicas in sync", func(m *kmsg.MetadataResponse) bool {
				return !slices.ContainsFunc(m.Topics, func(topic kmsg.MetadataResponseTopic) bool {
					return slices.ContainsFunc(topic.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
						return len(p.ISR) < 3
					})
				})
			})
			c.Node(1).Kill()
			c.Await("the first node is fenced", func(m *kmsg.MetadataResponse) bool { return len(m.Brokers) == 2 })
			admin := kadm.NewClient(c.Client())
			kit.Eventually(t, kit.ClusterTimeout, "the new leaders serve", func() bool {
				ends, err := admin.ListEndOffsets(t.Context())
				return err == nil && ends.Error() == nil
			})
			require.Equal(t, want, observe(t, c.Node(2).Addr))
			membersGoOn(t, c.Node(3).Addr, want)
			c.Write("tiered", 0, "after")
		})
	}
}
