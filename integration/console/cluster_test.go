package console_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

func TestClusterPageShowsHealthNodesAndTraffic(t *testing.T) {
	t.Parallel()
	c, topic := plain(t), unique(t, "traffic")
	c.CreateTopic(topic, 3, 3)
	b := browse(t, c.Node(1))
	require.Equal(t, http.StatusOK, b.Open("/"))
	b.See("#health", "Healthy.", "3 of 3", "in 3 racks")
	b.See("#nodes", "zone-a", "zone-c", c.Node(2).Addr, "controller")
	b.Await(`document.querySelectorAll('#nodes .dir .meter').length === 3`)

	b.until("both graphs have left the zero line", func() bool {
		for p := range int32(3) {
			c.Write(topic, p, strings.Repeat("x", 10_000))
		}
		c.Read(topic, 0, 1)
		return b.holds(`[...document.querySelectorAll('.graph')].every(g =>
			[...g.querySelectorAll('polyline')].some(l => l.getBBox().y < g.querySelector('line').getBBox().y - 1))`)
	})
	b.See(".graph .legend", "Broker 1", "Broker 3")
	require.GreaterOrEqual(t, b.Count(".graph polygon"), 6)
	b.Shoot("cluster")

	for _, section := range []string{"Clients", "Load", "Doctor"} {
		b.Follow(".top nav a", section)
		b.See("h1", section)
		require.Equal(t, section, b.Text(".top nav [aria-current]"))
	}
	b.See("#no-recovery-window", "warning", "Remedy:")
	b.Shoot("doctor")
}

func TestClusterPageNamesTheCauseAndTheRemedy(t *testing.T) {
	t.Parallel()
	b := browse(t, degraded(t).Node(1))
	b.Open("/")
	b.See("#health .notice.bad", "Not healthy: node 3 is fenced.", "Start it.", "An offline partition recovers")
	b.See("#nodes tbody tr:nth-child(3)", "fenced", "refuses connections", "No answer since 20")
	b.See("#attention tbody tr:first-child", "stranded", "offline")
	b.See("#attention", "replicated", "under-replicated")
	b.See("#traffic-gap", "lack the traffic of broker", "3")
	b.Shoot("cluster-degraded")
}

func TestClusterPageFollowsMovesAndTheLossOfTheQuorum(t *testing.T) {
	t.Parallel()
	c := newCluster(t, nil)
	c.Start()
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic:             "crowded",
		NumPartitions:     -1,
		ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{
			{Partition: 0, Replicas: []int32{1}}, {Partition: 1, Replicas: []int32{1}},
		},
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "remote.storage.enable", Value: new("false")}},
	}}
	_, err := create.RequestWith(t.Context(), c.Client())
	require.NoError(t, err)
	c.AwaitInSync("crowded")
	for p := range int32(2) {
		c.Write("crowded", p, slices.Repeat([]string{strings.Repeat("x", 100<<10)}, 120)...)
	}
	b := browse(t, c.Node(1))
	b.Open("/")

	cli(t, c, "cluster", "rebalance", "--execute", "--no-wait", "--rate", "1KiB") // takes hours
	b.See("#health", "Moving replicas", "before you stop a node")
	b.See("#moves", "Rebalance", "1 partition", "1.0 KiB/s")
	b.See("#attention", "crowded", "moving (adding")
	b.Shoot("cluster-moving")

	c.Node(2).Kill()
	c.Node(3).Kill()
	b.See("#health .notice.bad", "there is no quorum", "start the missing voters")
	b.Shoot("cluster-without-quorum")
}

func TestClusterAndTierNeedDescribeOnTheCluster(t *testing.T) {
	t.Parallel()
	c := secured(t)
	guest := browse(t, c.Node(1))
	guest.LogIn("guest")
	guest.Reloading(".denied", "needs Describe on the cluster")
	guest.Reloading("#nodes", "zone-b", c.Node(3).Addr)
	guest.Shoot("cluster-denied")
	guest.until("the traffic is denied", func() bool {
		return eval[int](guest, `fetch('/console/traffic').then(r => r.status)`) == http.StatusForbidden
	})
	guest.Open("/console/tier")
	guest.See(".denied", "needs Describe on the cluster")
	require.Equal(t, http.StatusForbidden, guest.Status())
	guest.Shoot("tier-denied")

	admin := browse(t, c.Node(2))
	admin.LogIn("admin")
	admin.See("#health", "3 of 3")
	admin.See(".graph .legend", "Broker 3")
	admin.Follow(".top nav a", "Tier")
	admin.See("#loss", "If all disks were lost now")
}

func TestALoneBrokerByKeyboardUntilItStops(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{"broker.rack": markup})
	b := browse(t, s)
	b.Open("/")
	b.See("#health", "Healthy.", "1 of 1")
	b.See("#nodes", markup, "free")
	b.See(".graph output", "0 B/s")
	b.Shoot("cluster-empty")

	b.Press(kb.Tab)
	b.See(":focus-visible", "Skip to the content")
	b.Press(strings.Repeat(kb.Tab, 7))
	b.Navigating(func() { b.Press(kb.Enter) })
	b.See("#tier-topics", "No topic is tiered")
	b.Shoot("tier-empty")

	b.Open("/")
	b.See("#health", "Healthy.")
	s.Kill()
	b.See("#stale", "may be out of date")
}
