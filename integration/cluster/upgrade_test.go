package cluster

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// TestRollingUpgrade upgrades a cluster from the previous release. While a node of that release runs, the cluster
// repairs an object, and gets a protected topic, a recovery window and compression in the tier. Nodes can still go back.
func TestRollingUpgrade(t *testing.T) {
	// The build comes before t.Parallel, so that the compiler does not starve the clusters of other tests.
	previous, _ := kit.EarlierBuild(t, kit.PreviousRelease)
	t.Parallel()
	u := upgradeAllButNode3(t, previous)

	require.NoError(t, os.Remove(u.object))
	kit.Eventually(t, 2*kit.ClusterTimeout, "the object is repaired", u.verifies)
	u.CreateTopic("ledger", 1, -1, "deletion.protection=true")
	u.command("cluster config set remote.recovery.window.ms=86400000")
	u.command("topic alter t --config remote.compression.type=zstd")
	u.stop(1)
	u.start(1, previous)
	require.True(t, u.verifies())
	u.stop(3)
	u.start(3, "")
	u.stop(1)
	u.start(1, "")

	u.damaged.records()
	u.clients.stopAndCheck()
	require.Zero(t, u.Node(1).Metric("strandline_remote_restore_pending"), "going back and forth is no restore")
	require.Equal(t, raisedLevel, u.Node(1).Feature(levelFeature))
	_, err := u.clients.admin.DeleteTopic(t.Context(), "ledger")
	require.ErrorIs(t, err, kerr.PolicyViolation)
}

// rollingUpgrade is three nodes that change their builds under load.
type rollingUpgrade struct {
	*keyedCluster
	clients *upgradeClients
	damaged *keyedTopic
	object  string // the file of an object of damaged, whose records the replicas still have
}

// upgradeAllButNode3 upgrades a cluster from the previous release node by node, goes back, and upgrades
// nodes 1 and 2 again. Meanwhile clients use a tiered bucket topic, a group's offsets and a share
// group. Each mix of the two builds also creates a topic and ends two transactions.
func upgradeAllButNode3(t *testing.T, previous string) *rollingUpgrade {
	u := &rollingUpgrade{keyedCluster: newKeyedCluster(t, 3)}
	for i, s := range u.Nodes {
		s.Build = previous
		s.Set("broker.rack", fmt.Sprint("zone-", i))
		s.Set("offsets.topic.num.partitions", "3")
		s.Set("transaction.state.log.num.partitions", "1")
		s.Set("bucket.write.adaptive.enable", "false") // the producer waits for each record
		s.Set("bucket.write.min.bytes", "0")
		s.Set("bucket.write.linger.ms", "1")
		s.Set("group.share.record.lock.duration.ms", "15000")
	}
	u.Start()
	u.CreateTopic("t", 1, -1, "write.path=bucket", "internal.segment.bytes=4000", "local.retention.bytes=4000")
	u.CreateTopic("once", 1, -1)
	u.damaged = u.topic("damaged")
	u.damaged.overwrite(2)
	u.object = u.damaged.awaitUploaded()[0]
	u.clients = startUpgradeClients(t, u.Cluster)
	u.clients.advance()

	for step, build := range []string{"", "", "", previous, previous, previous, "", ""} {
		id := int32(step%3 + 1)
		u.stop(id)
		u.start(id, build)
	}
	return u
}

func (u *rollingUpgrade) stop(id int32) {
	u.Node(id).Signal(syscall.SIGTERM)
	require.Zero(u.t, u.Node(id).Wait(kit.ClusterTimeout))
}

// start starts a node with a build, and requires that the cluster then serves its clients.
func (u *rollingUpgrade) start(id int32, build string) {
	u.Node(id).Build = build
	u.Start(id)
	u.AwaitInSync("t", "once", "damaged", "__consumer_offsets", "__transaction_state")
	u.clients.advance()
}

func (u *rollingUpgrade) command(line string) {
	_, stderr, code := u.Node(2).CLI("", strings.Fields(line)...)
	require.Zero(u.t, code, stderr)
}

func (u *rollingUpgrade) verifies() bool {
	_, _, code := u.Node(1).CLI("", "tier", "verify", "damaged")
	return code == 0
}

// upgradeClients use the topics "t" and "once" throughout an upgrade.
type upgradeClients struct {
	t             *testing.T
	cluster       *kit.Cluster
	admin         *kadm.Client
	producer      *kgo.Client
	transactional *kgo.Client
	writer        *kit.Workers
	stopped       atomic.Bool
	written       atomic.Int64
	delivered     sync.Map // the values that the share group has received
	steps         int      // calls of advance
}

func startUpgradeClients(t *testing.T, c *kit.Cluster) *upgradeClients {
	reader := kit.NewWorkers(t)
	u := &upgradeClients{
		t:        t,
		cluster:  c,
		writer:   kit.NewWorkers(t),
		admin:    kadm.NewClient(c.Client()),
		producer: c.Client(kgo.DefaultProduceTopic("t"), kgo.ClientID("zone=zone-1")),
		transactional: c.Client(kgo.DefaultProduceTopic("once"), kgo.TransactionalID("app"),
			kgo.TransactionTimeout(10*time.Minute)),
	}
	kit.Eventually(t, kit.ClusterTimeout, "the share group starts at 0", func() bool {
		resets, err := u.admin.AlterShareGroupOffsets(t.Context(), "workers", kadm.OffsetsList{{Topic: "t"}}.Offsets())
		return err == nil && resets.Error() == nil
	})
	member := c.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("t"), kgo.FetchMaxWait(200*time.Millisecond))
	reader.Go(func() {
		for t.Context().Err() == nil {
			member.PollFetches(t.Context()).EachRecord(func(r *kgo.Record) {
				u.delivered.Store(string(r.Value), true)
				r.Ack(kgo.AckAccept)
			})
		}
	})
	u.writer.Go(func() {
		// The pace leaves the processors to the node that restarts.
		for pace := time.Tick(30 * time.Millisecond); !u.stopped.Load(); <-pace {
			require.NoError(t,
				u.producer.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprint("v-", u.written.Load()))).FirstErr())
			commitPatiently(t, u.admin, "g", kadm.OffsetsList{{Topic: "t", At: u.written.Add(1), LeaderEpoch: -1}}.Offsets())
		}
	})
	return u
}

// advance requires that the builds which run now serve each kind of client.
func (u *upgradeClients) advance() {
	t, name, next := u.t, fmt.Sprint("step-", u.steps), fmt.Sprint("v-", u.written.Load()+10)
	u.steps++
	bundled := func() float64 { return u.cluster.Node(2).Metric("strandline_bucket_bundled_bytes_total") }
	before := bundled()
	kit.Eventually(t, kit.ClusterTimeout, "a topic is created", func() bool {
		_, err := u.admin.CreateTopic(t.Context(), 1, -1, nil, name)
		return err == nil || errors.Is(err, kerr.TopicAlreadyExists)
	})
	kit.Transact(t, u.transactional, kgo.TryAbort, "aborted")
	kit.Transact(t, u.transactional, kgo.TryCommit, name)
	kit.Eventually(t, 2*kit.ClusterTimeout, "the producer's zone writes bundles", func() bool {
		u.producer.ForceMetadataRefresh() // otherwise it stays with the partition's leader
		return bundled() > before
	})
	kit.Eventually(t, kit.ClusterTimeout, "new records reach the share group", func() bool {
		_, ok := u.delivered.Load(next)
		return ok
	})
}

// stopAndCheck requires that the cluster has all that it acknowledged.
func (u *upgradeClients) stopAndCheck() {
	u.stopped.Store(true)
	u.writer.Wait()
	t, count := u.t, u.written.Load()
	values := kit.Numbered("v", int(count))
	require.Equal(t, values, u.cluster.Read("t", 0, len(values)))
	committed, err := u.admin.FetchOffsets(t.Context(), "g")
	require.NoError(t, err)
	require.Equal(t, count, committed["t"][0].At)

	kit.Eventually(t, kit.ClusterTimeout, "the share group has accepted every record", func() bool {
		described, err := u.admin.DescribeShareGroupOffsets(t.Context(), "workers")
		return err == nil && described["workers"].Offsets["t"][0].StartOffset == count
	})
	for _, value := range values {
		_, ok := u.delivered.Load(value)
		require.True(t, ok, "the share group skipped %s", value)
	}
	require.Equal(t, kit.Numbered("step", u.steps),
		u.cluster.Read("once", 0, u.steps, kgo.FetchIsolationLevel(kgo.ReadCommitted())))
}
