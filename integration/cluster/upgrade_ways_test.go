package cluster

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// A cluster of the previous release begins at firstLevel. A controller of this release gives it raisedLevel.
const (
	firstLevel  = 9
	raisedLevel = 10
)

// upgradedCluster began on the previous release.
type upgradedCluster struct {
	*kit.Cluster
	t            *testing.T
	admin        *kadm.Client
	records      []string // of the topic "t"
	transactions int      // committed to the topic "once"
	level        int      // the format level that the nodes must have
}

func newUpgradedCluster(t *testing.T, voters int) *upgradedCluster {
	c := kit.NewCluster(t, voters, map[string]string{
		"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3",
	})
	return &upgradedCluster{Cluster: c, t: t, admin: kadm.NewClient(c.Client()), level: firstLevel}
}

// begin stores records, an offset, and a transaction.version that is not the default.
func (c *upgradedCluster) begin(previous string) {
	for _, s := range c.Nodes {
		s.Build = previous
	}
	c.Start()
	c.CreateTopic("t", 1, int16(len(c.Nodes)))
	c.CreateTopic("once", 1, int16(len(c.Nodes)))
	_, stderr, code := kit.Run(previous, "cluster", "feature", "set", "transaction.version=1", "--downgrade",
		"-b", c.Node(1).Addr)
	require.Zero(c.t, code, stderr)
	c.writeAndCommit()
	c.AwaitInSync("t", "__consumer_offsets")
}

func (c *upgradedCluster) writeAndCommit() {
	value := fmt.Sprint("v-", len(c.records))
	c.Write("t", 0, value)
	c.records = append(c.records, value)
	commitPatiently(c.t, c.admin, "g",
		kadm.OffsetsList{{Topic: "t", At: int64(len(c.records)), LeaderEpoch: -1}}.Offsets())
}

// requireWhole requires that every node knows the format level, and that the cluster has all its data and takes more.
func (c *upgradedCluster) requireWhole() {
	t := c.t
	c.AwaitInSync("t", "once", "__consumer_offsets")
	if c.Node(c.Controller()).Build == "" {
		c.level = raisedLevel
	}
	for _, s := range c.Nodes {
		kit.Eventually(t, kit.ClusterTimeout, "the node knows the format level", func() bool {
			return s.Feature(levelFeature) == c.level
		})
		require.Equal(t, 1, s.Feature("transaction.version"))
	}
	require.Equal(t, c.records, c.Read("t", 0, len(c.records)))
	kit.Eventually(t, kit.ClusterTimeout, "the group has its offset", func() bool {
		committed, err := c.admin.FetchOffsets(t.Context(), "g")
		return err == nil && committed["t"][0].At == int64(len(c.records))
	})
	c.writeAndCommit()

	producer := c.Client(kgo.DefaultProduceTopic("once"), kgo.TransactionalID("app"))
	defer producer.Close()
	kit.Transact(t, producer, kgo.TryAbort, "aborted")
	kit.Transact(t, producer, kgo.TryCommit, fmt.Sprint("step-", c.transactions))
	c.transactions++
	require.Equal(t, kit.Numbered("step", c.transactions),
		c.Read("once", 0, c.transactions, kgo.FetchIsolationLevel(kgo.ReadCommitted())))
	c.AwaitInSync("__transaction_state")
}

func (c *upgradedCluster) restartAs(id int32, build string) {
	c.Node(id).Build = build
	c.Node(id).Restart(false)
	c.requireWhole()
}

// The metadata still registers the killed node's old process as running.
func TestUpgradeWithAllNodesStopped(t *testing.T) {
	previous, ok := kit.EarlierBuild(t, kit.PreviousRelease)
	if !ok {
		t.Skip("this checkout lacks the previous release")
	}
	t.Parallel()
	c := newUpgradedCluster(t, 3)
	c.begin(previous)

	controller := c.Controller()
	require.Zero(t, c.Node(controller%3+1).Stop())
	c.writeAndCommit()
	c.Node(controller).Kill()
	require.Zero(t, c.Node((controller+1)%3+1).Stop())
	for _, s := range c.Nodes {
		s.Build = ""
	}
	c.Start()
	c.requireWhole()
}

// Node 1 is the only voter, so the previous release keeps the controller until that node's turn.
func TestRollingUpgradeUnderAnOldController(t *testing.T) {
	previous, ok := kit.EarlierBuild(t, kit.PreviousRelease)
	if !ok {
		t.Skip("this checkout lacks the previous release")
	}
	t.Parallel()
	c := newUpgradedCluster(t, 1)
	c.Add(nil)
	c.Add(nil)
	c.begin(previous)

	for _, build := range []string{"", previous} {
		for _, id := range []int32{3, 2, 1} {
			c.restartAs(id, build)
			require.EqualValues(t, 1, c.Controller())
		}
	}
}

// Node 1 has the key in its file. Node 2 runs the previous release until the last step.
func TestThePreviousReleaseHoldsTheKeyIndexBack(t *testing.T) {
	previous, ok := kit.EarlierBuild(t, kit.PreviousRelease)
	if !ok {
		t.Skip("this checkout lacks the previous release")
	}
	t.Parallel()
	bucket := t.TempDir()
	c := kit.NewCluster(t, 1, map[string]string{"remote.store.url": "file://" + bucket})
	c.Node(1).Set("log.remote.key.index.enable", "true")
	c.Add(nil).Build = previous
	c.Start()
	uploadsIndexes := func(topic string) bool {
		before := kit.Files(t, bucket, ".seg")
		onNode1 := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: -1, ReplicationFactor: -1}
		onNode1.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1}}}
		create := kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{onNode1}, TimeoutMillis: 60_000}
		created, err := create.RequestWith(t.Context(), c.Client())
		require.NoError(t, err)
		require.Zero(t, created.Topics[0].ErrorCode)
		noise := make([]byte, 2000)
		_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
		c.Write(topic, 0, string(noise))
		_, stderr, code := c.Node(1).CLI("", "tier", "flush", topic)
		require.Zero(t, code, stderr)
		for name := range kit.Files(t, bucket, ".seg") {
			if _, old := before[name]; !old {
				return kit.HasKeyIndex(t, filepath.Join(bucket, name))
			}
		}
		t.Fatal("nothing was uploaded")
		return false
	}
	require.False(t, uploadsIndexes("early"))
	require.Contains(t, c.Node(1).Log(), "without a key index")
	_, stderr, code := c.Node(1).CLI("", "topic", "alter", "early", "--config", "remote.key.index.enable=true")
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "needs format level 11, which these nodes lack: 2. Upgrade them to 0.18")
	require.Equal(t, raisedLevel, c.Node(1).Feature(levelFeature))

	c.Node(2).Build = ""
	c.Node(2).Restart(false)
	require.True(t, uploadsIndexes("late"))
	require.Equal(t, 11, c.Node(1).Feature(levelFeature))
}

func TestALoneBrokerUpgradesAndGoesBack(t *testing.T) {
	previous, ok := kit.EarlierBuild(t, kit.PreviousRelease)
	if !ok {
		t.Skip("this checkout lacks the previous release")
	}
	t.Parallel()
	c := newUpgradedCluster(t, 1)
	c.begin(previous)
	for _, build := range []string{"", previous, ""} {
		c.restartAs(1, build)
	}
}
