package samples

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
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

// TestOldBuildOpensTheDirectoriesUntilANodeJoins: a cluster's configuration alone
// changes no format. The first join marks every directory.
func TestOldBuildOpensTheDirectoriesUntilANodeJoins(t *testing.T) {
	t.Parallel()
	c, _ := clusterAround(t, "groups-stopped")
	first := c.Node(1)
	marked := func() (count int) {
		for _, dir := range []string{"a", "b", "metadata"} {
			text, err := os.ReadFile(filepath.Join(first.Dir, dir, "meta.properties"))
			require.NoError(t, err)
			count += strings.Count(string(text), "strandline.format=2")
		}
		return count
	}
	build := "" // in the short form, this build stands in for the old one
	if kit.AllCases() {
		build, _ = kit.EarlierBuild(t, kit.Releases[1])
	}
	t.Run("or a transactional id is used", func(t *testing.T) { untilATransaction(t, build) })
	old := kit.New(t, first.Dir, settings(first.Dir))
	old.Build = build

	for _, end := range []string{"stopped", "killed"} {
		c.Start(1)
		c.CreateTopic(end, 2, 1, "internal.segment.bytes=4000")
		for range 10 {
			c.Write(end, 1, kit.Numbered("new", 100)...)
		}
		commit(t, client(t, first.Addr), end, nil, kadm.Offset{Topic: end, Partition: 1, At: 7, LeaderEpoch: -1})
		want := observe(t, first.Addr)
		if end == "stopped" {
			require.Zero(t, first.Stop())
		}
		first.Kill()
		require.Zero(t, marked())
		old.MustStart()
		require.Equal(t, want, observe(t, old.Addr))
		require.Zero(t, old.Stop())
	}

	c.Start(1, 2)
	c.KillAll()
	require.Equal(t, 3, marked())
	if build != "" {
		old.Spawn()
		require.Equal(t, 3, old.Wait(kit.ClusterTimeout))
		require.Contains(t, old.Log(), "format")
	}
}

// untilATransaction moves a lone broker with default settings between the old build and
// this one, and then grows it into a cluster.
func untilATransaction(t *testing.T, build string) {
	c := kit.NewCluster(t, 3, nil)
	s, old := kit.New(t, c.Node(1).Dir, nil), kit.New(t, c.Node(1).Dir, nil)
	old.Build = build
	old.MustStart()
	_, stderr, code := old.CLI("plain\n", "produce", "t")
	require.Zero(t, code, stderr)
	require.Zero(t, old.Stop())

	s.MustStart()
	require.Equal(t, 2, s.Feature("transaction.version"))
	lower := kmsg.NewPtrUpdateFeaturesRequest()
	lower.Version, lower.FeatureUpdates = 1,
		[]kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "transaction.version", MaxVersionLevel: 1, UpgradeType: 2}}
	kit.Dial(t, s.Addr).Call(lower)
	s.Kill()
	old.MustStart()
	require.Zero(t, old.Stop())

	s.MustStart()
	options := []kgo.Opt{kgo.TransactionalID("app"), kgo.DefaultProduceTopic("t")}
	producer := client(t, s.Addr, options...)
	kit.Transact(t, producer, kgo.TryAbort, "aborted")
	kit.Transact(t, producer, kgo.TryCommit, "alone")
	require.Equal(t, 1, s.Feature("transaction.version"))
	s.Kill()
	if build != "" {
		before := kit.Files(t, filepath.Join(s.Dir, "logs"), ".log")
		old.Spawn()
		require.Equal(t, 3, old.Wait(kit.ClusterTimeout))
		require.Contains(t, old.Log(), "written by a newer version")
		require.Equal(t, before, kit.Files(t, filepath.Join(s.Dir, "logs"), ".log"))
	}

	c.Start()
	awaitThreeVoters(t, c)
	kit.Transact(t, c.Client(options...), kgo.TryCommit, "together")
	out, stderr, _ := c.Node(3).CLI("", "consume", "t", "--count", "3", "--isolation-level", "read_committed")
	require.Equal(t, "plain\nalone\ntogether\n", out, stderr)
}
