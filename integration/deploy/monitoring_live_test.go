//go:build deploy

package deploy

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// watched is a Prometheus with the shipped configuration, read through the dashboards.
type watched struct {
	*kit.Prometheus
	t       *testing.T
	queries map[string]dashQuery
}

func watchNodes(t *testing.T, nodes ...*kit.Server) *watched {
	var targets []string
	for _, s := range nodes {
		targets = append(targets, strconv.Quote(strings.TrimPrefix(s.Admin, "http://")))
	}
	text := strings.NewReplacer("15s", "2s", "alerts.yml", monitoringPath(t, "alerts.yml")).
		Replace(string(monitoringFile(t, "prometheus.yml")))
	text = regexp.MustCompile(`targets: \[.*\]`).ReplaceAllString(text, "targets: ["+strings.Join(targets, ", ")+"]")
	require.NotContains(t, text, "localhost", "only this test's nodes are scraped")
	w := &watched{kit.StartPrometheusWith(t, text), t, dashQueries(t)}
	w.gives("count(count_over_time(strandline_node_id[5m]) > 1)", float64(len(nodes)))
	return w
}

var dashVariables = strings.NewReplacer("$job", "strandline", "$topic", "orders", "$group", ".*",
	"$__rate_interval", "5m")

func (w *watched) eventually(check func(*assert.CollectT)) {
	w.t.Helper()
	require.EventuallyWithT(w.t, check, kit.ClusterTimeout, 500*time.Millisecond)
}

func (w *watched) values(c *assert.CollectT, expr string) []float64 {
	values, err := w.Query(dashVariables.Replace(expr))
	require.NoError(c, err)
	slices.Sort(values)
	return values
}

// gives waits until an expression has exactly these values, in rising order.
func (w *watched) gives(expr string, want ...float64) {
	w.t.Helper()
	w.eventually(func(c *assert.CollectT) { assert.Equal(c, want, w.values(c, expr), expr) })
}

func (w *watched) shows(query string, want ...float64) {
	w.t.Helper()
	w.gives(w.queries[query].expr, want...)
}

// total turns a panel's rates into the counts behind them, which do not depend on timing.
func (w *watched) total(query string) string {
	return strings.NewReplacer("rate(", "(", "deriv(", "(", "[$__rate_interval]", "").Replace(w.queries[query].expr)
}

// near waits until an expression has one value within a share of what want returns.
func (w *watched) near(expr string, share float64, want func() float64) {
	w.t.Helper()
	w.eventually(func(c *assert.CollectT) { assert.InEpsilonSlice(c, []float64{want()}, w.values(c, expr), share, expr) })
}

// alerts waits until exactly these rules' conditions hold, for however short a time.
func (w *watched) alerts(want ...string) {
	w.t.Helper()
	rules := alertRules(w.t)
	// The first two depend on the machine's disk. The conditions of the others hold for
	// a while after one event, and alerts_test.yml covers their durations.
	skipped := []string{"DiskLow", "DiskFilling", "ReplicasFlapping", "TierUpkeepFailing"}
	w.eventually(func(c *assert.CollectT) {
		var active []string
		for _, r := range rules {
			if name := strings.TrimPrefix(r.Alert, "Strandline"); len(w.values(c, r.Expr)) > 0 &&
				!slices.Contains(skipped, name) {
				active = append(active, name)
			}
		}
		assert.ElementsMatch(c, want, active)
	})
}

// everyQueryHasData also requires the labels of each legend, and a series behind each
// selector of panels and rules. It checks either the queries about mirrors or all others.
func (w *watched) everyQueryHasData(ofMirrors bool) {
	var exprs []string
	for _, r := range alertRules(w.t) {
		exprs = append(exprs, dashSelector.FindAllString(r.Expr, -1)...)
	}
	for _, q := range w.queries {
		exprs = append(append(exprs, q.expr), dashSelector.FindAllString(q.expr, -1)...)
		for _, m := range dashShown.FindAllStringSubmatch(q.shown, -1) {
			exprs = append(exprs, fmt.Sprintf("(%s) unless on (%s) vector(1)", q.expr, m[1]))
		}
	}
	exprs = slices.DeleteFunc(exprs, func(expr string) bool {
		return strings.Contains(expr, "strandline_mirror_") != ofMirrors
	})
	// A healthy cluster lacks these. The test reads them after it has killed a broker.
	// Only a cluster with TLS has metrics about it, and only an attached one about that. Those of tables come from
	// another program.
	exprs = slices.DeleteFunc(exprs, regexp.MustCompile(
		`ALERTS|strandline_tls_|strandline_attached_|strandline[_-]table|state!="in_sync"}$`).MatchString)
	w.eventually(func(c *assert.CollectT) {
		exprs = slices.DeleteFunc(exprs, func(expr string) bool {
			return slices.ContainsFunc(w.values(c, expr), func(v float64) bool { return !math.IsNaN(v) })
		})
		assert.Empty(c, exprs, "without data")
	})
}

func TestDashboardsShowAWorkingCluster(t *testing.T) {
	t.Parallel()
	c := startBilled(t, map[string]string{
		"offsets.topic.num.partitions":        "3",
		"group.initial.rebalance.delay.ms":    "0",
		"remote.price.storage.per.gib.month":  "1024",
		"remote.price.put.per.1000":           "0.5",
		"remote.store.part.size.bytes":        "5242880",
		"remote.log.manager.task.interval.ms": "200",
	})
	// No broker hosts all of "single", so a coordinator has to ask for two of its ends.
	c.CreateTopic("single", 3, 1)
	c.CreateTopic("orders", 3, 3, "segment.bytes=12000000", "local.retention.bytes=1")
	c.CreateTopic("table", 1, 3, "cleanup.policy=compact", "remote.storage.enable=true")
	w := watchNodes(t, c.Nodes...)
	w.alerts()

	var commits kadm.Offsets
	for p := range int32(3) {
		c.Write("single", p, kit.Numbered("v", 10*int(p+1))...)
		commits.AddOffset("single", p, 3, -1)
	}
	c.Write("orders", 0, slices.Repeat([]string{strings.Repeat("x", 100_000)}, 130)...)
	c.Write("orders", 1, kit.Numbered("v", 20)...)
	commits.AddOffset("orders", 0, 30, -1)
	admin := kadm.NewClient(c.Client())
	require.NoError(t, admin.CommitAllOffsets(t.Context(), "behind", commits))
	c.awaitOffload(1)
	c.Read("orders", 0, 130)
	member := c.Client(kgo.ConsumerGroup("current"), kgo.ConsumeTopics("single"), kgo.DisableAutoCommit())
	for read := 0; read < 60; {
		read += member.PollFetches(t.Context()).NumRecords()
	}
	require.NoError(t, member.CommitUncommittedOffsets(t.Context()))

	_, err := admin.AlterShareGroupOffsets(t.Context(), "workers",
		kadm.OffsetsList{{Topic: "single", Partition: 2, At: 25}}.Offsets())
	require.NoError(t, err)

	w.everyQueryHasData(false)
	w.alerts()
	remote := c.status("orders").Partitions[0].RemoteBytes
	for query, want := range map[string][]float64{
		"overview/Brokers serving/A":          {3},
		"overview/Nodes down/A":               {0},
		"overview/Object store/A":             {1},
		"overview/In the tier/A":              {remote},
		"overview/Topics/D":                   {0, 0, remote},
		"overview/Largest group lag/A":        {151},
		"topic/Partitions/A":                  {3},
		"topic/Not in sync/A":                 {0},
		"topic/Leaders/A":                     {0, 20, 130},
		"topic/Lag by group/A":                {100},
		"topic/In the tier/A":                 {remote},
		"topic/Storage cost a month/A":        {remote / (1 << 20)},
		"tier/Awaiting upload/A":              {0},
		"tier/The month's bill/A":             {0, 0, 0.0004, 0.005, 0.5, 1024},
		"groups/Partitions furthest behind/A": {0, 0, 0, 5, 7, 17, 27, 100},
		"groups/Groups/B":                     {0, 5, 151},
		"groups/Dead letters waiting/A":       {0},
		"groups/Groups with members/A":        {1},
		"groups/Groups without members/A":     {2},
		"groups/Lag figures/A":                {0},
		"cluster/Controller/A":                {float64(c.Controller())},
		"cluster/Nodes/A":                     {1, 2, 3},
		"cluster/Nodes/E":                     {8, 8, 8},
		"tier/What compaction does/A":         {1},
		"tier/Overdue erasure/A":              {0, 0, 0},
	} {
		w.shows(query, want...)
	}
	w.gives("sum("+w.queries["cluster/Leaders by broker/A"].expr+")", 10)
	w.gives(w.total("topic/Records a second/A"), 150)
	w.gives(w.total("groups/Groups/C"), 25, 39, 60)
	for _, query := range []string{
		"overview/Produced/A", "overview/Consumed/A", "topic/Throughput/A", "topic/Throughput/B",
	} {
		w.near(w.total(query), 0.01, func() float64 { return 13e6 })
	}
	w.near(w.queries["tier/Store cost a month/A"].expr, 0.1, func() float64 { return c.status().Cost.DollarsPerMonth })
	c.checkEstimate(remote)
	// Each byte is written and read by a client without a zone, and goes to two followers.
	w.near(w.total("zones/Between zones/A"), 0.01, func() float64 { return 26e6 })
	w.near(w.total("zones/Clients without a zone, at most/A"), 0.01, func() float64 {
		return 26e6 * 0.02 / (1 << 30) * 730 * 3600
	})
	w.shows("zones/Brokers that do not count/A", 0)

	// A broker's counter of a topic keeps the bytes of a replica that moves away.
	from := c.Leader("orders", 0)
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign("orders", 0, []int32{from%3 + 1, (from+1)%3 + 1})
	_, err = admin.AlterPartitionAssignments(t.Context(), move)
	require.NoError(t, err)
	w.shows("cluster/Nodes/E", 7, 8, 8)
	require.Greater(t, c.Node(from).Metric("strandline_topic_in_bytes_total", `topic="orders"`), 13e6)

	c.Node(from).Kill()
	w.alerts("NodeDown", "BrokerFenced", "PartitionsOffline", "PartitionsUnderReplicated")
	for query, want := range map[string]float64{
		"overview/Brokers serving/A":        2,
		"overview/Nodes down/A":             1,
		"zones/Brokers that do not count/A": 1,
		"overview/Offline partitions/A":     1,
		"overview/Under-replicated/A":       7,
		"topic/Partitions/A":                3,
		"topic/Not in sync/A":               2,
		"topic/In the tier/A":               remote,
		"topic/Lag by group/A":              100,
	} {
		w.shows(query, want)
	}
	w.gives("count("+w.queries["overview/Alerts/A"].expr+") >= bool 4", 1)
	require.Equal(t, []int32{from}, c.status().Cost.MissingBrokers)
}

func TestIdleNodesWithoutABucketHaveNoAlertAndNoCost(t *testing.T) {
	t.Parallel()
	c := kit.NewCluster(t, 3, nil)
	c.Node(3).Set("process.roles", "controller")
	c.Node(3).Set("listeners", "CONTROLLER://"+c.Site(3).BindController)
	c.Start()
	lone := kit.Start(t, nil)
	w := watchNodes(t, append([]*kit.Server{lone}, c.Nodes...)...)
	w.alerts()
	w.shows("tier/Store cost a month/A")
	for _, s := range []*kit.Server{lone, c.Node(1)} {
		out, errOut, code := s.CLI("", "tier", "status", "--prices", monitoringPath(t, "prices.properties"))
		require.Zero(t, code, errOut)
		require.Contains(t, out, "not a bucket")
		require.NotContains(t, out, "$")
	}
}

func TestDashboardsCountATransactionOnce(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 3, map[string]string{"transaction.state.log.num.partitions": "3"})
	c.CreateTopic("orders", 1, 3)
	w := watchNodes(t, c.Nodes...)
	producer := c.Client(kgo.TransactionalID("watched"), kgo.TransactionTimeout(5*time.Minute))
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
	w.shows("overview/Partitions with open transactions/A", 1)
	w.gives(w.queries["overview/Oldest open transaction/A"].expr+" > bool 0", 0, 0, 1)
	w.alerts()
	require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	w.shows("overview/Partitions with open transactions/A", 0)
	w.gives(w.total("overview/Transactions ended/A"), 0, 1)
}

func TestDashboardsShowAMirror(t *testing.T) {
	t.Parallel()
	source, c := kit.StartCluster(t, 1, nil), kit.StartCluster(t, 3, nil)
	source.CreateTopic("orders", 3, 1)
	source.Write("orders", 0, "a", "b")
	_, errOut, code := c.Node(1).CLI("", "mirror", "create", "old", "--source", source.Node(1).Addr)
	require.Zero(t, code, errOut)
	w := watchNodes(t, c.Nodes...)
	w.everyQueryHasData(true)
	w.shows("mirrors/Mirror topics/A", 1)
	w.shows("mirrors/Records behind/A", 0)
	w.alerts()
	source.KillAll()
	w.shows("mirrors/Waiting partitions/A", 3)
	w.alerts("MirrorIncomplete")
}
