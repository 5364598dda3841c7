package console_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/metadata/config"
)

func groupPath(name string) string { return "/console/group?name=" + url.QueryEscape(name) }

// commitOffsets commits an offset for each of a topic's first partitions.
func commitOffsets(t *testing.T, c *kit.Cluster, group, topic string, at ...int64) {
	t.Helper()
	var offsets kadm.Offsets
	for p, o := range at {
		offsets.AddOffset(topic, int32(p), o, -1)
	}
	adm := kadm.NewClient(c.Client())
	defer adm.Close()
	kit.Eventually(t, kit.ClusterTimeout, "the group has committed", func() bool {
		return adm.CommitAllOffsets(t.Context(), group, offsets) == nil
	})
}

func committedOffsets(t *testing.T, c *kit.Cluster, group string) (at []int64) {
	t.Helper()
	adm := kadm.NewClient(c.Client())
	defer adm.Close()
	offsets, err := adm.FetchOffsets(t.Context(), group)
	require.NoError(t, err)
	for _, o := range offsets.Sorted() {
		at = append(at, o.At)
	}
	return at
}

// agedTopic has two partitions with ten records. Record i is 10-i days and 90 minutes old.
func agedTopic(t *testing.T, c *kit.Cluster, configs ...string) string {
	t.Helper()
	topic := unique(t, "aged")
	c.CreateTopic(topic, 2, 3, append(configs, "retention.ms=-1")...)
	producer := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer producer.Close()
	var records []*kgo.Record
	for i := range 20 {
		age := time.Duration(10-i/2)*24*time.Hour + 90*time.Minute
		records = append(records, &kgo.Record{
			Topic:     topic,
			Partition: int32(i % 2),
			Value:     []byte("v"),
			Timestamp: time.Now().Add(-age),
		})
	}
	require.NoError(t, producer.ProduceSync(t.Context(), records...).FirstErr())
	return topic
}

// joinGroup starts a member that commits nothing.
func joinGroup(t *testing.T, c *kit.Cluster, group, topic string, opts ...kgo.Opt) {
	t.Helper()
	member := c.Client(append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())...)
	t.Cleanup(member.Close)
}

func TestGroupPages(t *testing.T) {
	t.Parallel()
	c := plain(t)
	topic, prefix := agedTopic(t, c), unique(t, "billing")
	classic, next, done := prefix+markup, prefix+"-next", prefix+"-done"
	commitOffsets(t, c, classic, topic, 7, 4)
	commitOffsets(t, c, next, topic, 9, 10)
	commitOffsets(t, c, done, topic, 10, 10)
	joinGroup(t, c, classic, topic, kgo.ClientID("old"+markup), kgo.InstanceID("host-1"))
	joinGroup(t, c, next, topic, kgo.ClientID("new"+markup), kgo.ServerSideBalancer())

	b := browse(t, c.Node(1))
	b.Open("/console/groups?sort=-lag&q=" + prefix)
	b.Reloading("#groups tbody tr:nth-child(1)", classic, "Stable", "classic", topic, "\t1\t9\t6 days 1 h")
	b.Reloading("#groups tbody tr:nth-child(2)", next, "Stable", "consumer", "\t1\t1\t1 day 1 h")
	b.Reloading("#groups tbody tr:nth-child(3)", done, "Empty", "\t0\t0\tcaught up")
	b.Shoot("groups")

	b.Follow("#groups a", classic)
	b.Reloading("h1", classic)
	b.See("#behind", "6 days 1 h")
	b.See("#partitions tbody tr:nth-child(1)", "\t7\t10\t3\t3 days 1 h", "old"+markup)
	b.See("#members", "old"+markup, "instance host-1", topic+" 0, 1")
	b.See(`#partitions a[href="/console/records?topic=`+topic+`&partition=0&offset=7"]`, "3 days")
	b.Shoot("group")
	c.Write(topic, 0, "one more")
	b.See("#lag", "10")

	b.Open(groupPath(next))
	b.Reloading("#members", "new"+markup, "epoch", topic+" 0, 1")
	b.See("#facts", "consumer", "Epoch")

	adm := kadm.NewClient(c.Client())
	defer adm.Close()
	trimmed, err := adm.DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: topic, Partition: 1, At: 6}}.Offsets())
	require.NoError(t, errors.Join(err, trimmed.Error()))
	b.Open(groupPath(classic))
	b.Reloading("#deleted", "2 offsets")
	b.See("#behind", "4 days 1 h")

	b.Open(groupPath("no" + classic))
	b.Reloading("h1", "Not found")
	require.Equal(t, 400, b.Open("/console/group"))
}

func TestGroupBehindInTheBucket(t *testing.T) {
	t.Parallel()
	c := plain(t)
	topic := agedTopic(t, c, "remote.storage.enable=true", "segment.ms=1000", "local.retention.ms=1")
	name := unique(t, "replay")
	commitOffsets(t, c, name, topic, 2)
	c.Write(topic, 0, "rolls the segment")
	adm := kadm.NewClient(c.Client())
	defer adm.Close()
	kit.Eventually(t, kit.ClusterTimeout, "the records are only in the store", func() bool {
		starts, _ := adm.ListLocalLogStartOffsets(t.Context(), topic)
		return starts[topic][0].Offset > 2
	})
	b := browse(t, c.Node(2))
	b.Open(groupPath(name))
	b.Reloading("#behind", "8 days 1 h")
}

func TestPagesNamePartitionsWithoutACommit(t *testing.T) {
	t.Parallel()
	c := plain(t)
	topic, name := agedTopic(t, c), unique(t, "partial")
	commitOffsets(t, c, name, topic, 10)
	leftOut := "topic " + topic + " partition 1 (10 records)"
	b := browse(t, c.Node(1))
	b.Open("/console/groups?q=" + name)
	b.Reloading("#groups tbody tr", name, "≥ 0\tunknown")
	b.See("#uncommitted", "without a committed offset")
	b.Open("/console/topic?name=" + topic)
	b.Reloading("#readers", leftOut, "at least 0")
	b.Open(groupPath(name))
	b.Reloading("#uncommitted", leftOut)
	b.Open("/console/group/reset?to=earliest&name=" + name)
	b.Reloading("#skipped", leftOut)
	b.Fill("[name=confirm]", name)
	b.Navigating(func() { b.Press(kb.Enter) })
	b.See("#done", "Reset 1 partition")
	b.See("#skipped", leftOut)
}

func TestGroupReset(t *testing.T) {
	t.Parallel()
	c := plain(t)
	topic, name := agedTopic(t, c), unique(t, "-reset")+markup
	commitOffsets(t, c, name, topic, 7, 4)
	b := browse(t, c.Node(1))
	b.Open(groupPath(name))
	b.Reloading("#reset")
	b.Follow("#reset")
	b.Shoot("reset-form")
	preview := func(to, value string) {
		t.Helper()
		b.Click("[name=to][value=" + to + "]")
		if value != "" {
			b.Fill("[name="+to+"]", value)
		}
		b.Follow("#target button")
		kit.Eventually(t, kit.ClusterTimeout, "the cluster answers in time", func() bool {
			return b.Status() != 503 || b.Open(b.Location()) != 503
		})
	}
	newOffsets := func() string { return strings.Join(strings.Fields(b.Text("#moves strong")), " ") }
	twoDaysAgo := time.Now().Add(-48 * time.Hour).UTC().Truncate(time.Minute)
	for _, row := range []struct{ to, value, offsets, flags string }{
		{"earliest", "", "0 0", "--all-topics --to earliest --execute"},
		{"current", "", "7 4", "--to-current"},
		{"offset", "99", "10 10", "--to 99"},
		{"shift", "-5", "2 0", "--shift-by -5"},
		{"age", "3d", "8 8", "--by-duration 3d"},
		{"time", twoDaysAgo.Format("2006-01-02T15:04"), "9 9", fmt.Sprint("--to @", twoDaysAgo.UnixMilli())},
		{"file", topic + ",1,6", "6", "--from-file"},
	} {
		preview(row.to, row.value)
		require.Equal(t, row.offsets, newOffsets(), row.to)
		b.See(".command", row.flags, " -- '-reset")
		require.Equal(t, row.to == "current", b.Count("#apply") == 0, "only a change can be applied: %s", row.to)
	}
	preview("age", markup)
	require.Equal(t, 400, b.Status())
	b.See(".problem", markup)
	require.Equal(t, []int64{7, 4}, committedOffsets(t, c, name), "a preview changes nothing")

	confirm := func(typed string) {
		t.Helper()
		b.Fill("[name=confirm]", typed)
		b.Navigating(func() { b.Press(kb.Enter) })
	}
	preview("latest", "")
	b.See("#preview", "skip 9 offsets")
	b.Shoot("reset-preview")
	require.True(t, eval[bool](b, `document.querySelector("#apply button").disabled`))
	eval[string](b, `document.querySelector("[name=confirm]").dataset.confirm = "wrong"`)
	confirm("wrong")
	b.See(".problem", "nothing was reset")

	preview("latest", "")
	commitOffsets(t, c, name, topic, 8)
	confirm(name)
	b.See(".problem", "changed since the preview")
	require.Equal(t, []int64{8, 4}, committedOffsets(t, c, name))

	b.Fill("[name=topics]", topic+":1")
	preview("latest", "")
	c.Write(topic, 1, "written after the preview")
	confirm(name)
	b.See("#done", "Reset 1 partition")
	b.See(".command", "--topic "+topic+":1 --to latest --execute")
	b.Shoot("reset-done")
	require.Equal(t, []int64{8, 10}, committedOffsets(t, c, name))

	b.Follow("a", "Back to the group")
	b.Reloading("#reset")
	b.Follow("#reset")
	preview("earliest", "")
	joinGroup(t, c, name, topic)
	kit.Eventually(t, kit.ClusterTimeout, "the member has joined", func() bool {
		return strings.Contains(cli(t, c, "group", "describe", "--", name), "Stable")
	})
	confirm(name)
	b.See(".problem", "stop its consumers")
	preview("earliest", "")
	b.See(".problem", "stop its consumers")
	b.Open(groupPath(name))
	b.Reloading("#last-rebalance", "ago: the member")
	require.Equal(t, []int64{8, 10}, committedOffsets(t, c, name))
}

func TestGroupsAndRights(t *testing.T) {
	t.Parallel()
	c := secured(t)
	topic, name := agedTopic(t, c), unique(t, "watched")
	commitOffsets(t, c, name, topic, 7, 4)
	guest := browse(t, c.Node(1))
	guest.LogIn("guest")
	guest.Open("/console/groups")
	guest.Reloading(".empty", "no groups")
	guest.Shoot("groups-empty")
	guest.Open(groupPath(name))
	guest.Reloading("h1", "Denied")
	guest.Open("/console/transactions")
	guest.See("#open .denied")

	cli(t, c, "acl", "grant", "--principal", "User:dave", "--operation", "Describe", "--topic", topic, "--group", name)
	b := browse(t, c.Node(1))
	b.LogIn("dave")
	b.Open(groupPath(name))
	b.Reloading("#lag", "9")
	b.Reloading("#ageless.denied")
	b.Shoot("group-denied")
	reset := func() {
		t.Helper()
		b.Open("/console/group/reset?to=earliest&name=" + name)
		b.Reloading("#preview")
		b.Fill("[name=confirm]", name)
		b.Follow("#apply button")
	}
	reset()
	require.Equal(t, 403, b.Status())
	require.Equal(t, []int64{7, 4}, committedOffsets(t, c, name))

	cli(t, c, "acl", "grant", "--principal", "User:dave", "--operation", "Read", "--topic", topic, "--group", name)
	kit.Eventually(t, kit.ClusterTimeout, "the coordinator allows the reset", func() bool {
		reset()
		return b.Status() == 200
	})
	require.Equal(t, []int64{0, 0}, committedOffsets(t, c, name))
}

func TestGroupsWithABrokerDown(t *testing.T) {
	t.Parallel()
	c := degraded(t)
	b := browse(t, c.Node(1))
	b.Open("/console/groups")
	b.Reloading("#groups", "readers", "≥ 30")
	b.See("#unknown", "stranded")
	b.Follow("#groups a", "readers")
	b.Reloading("#lag", "≥ 30")
	b.See("#partitions", "unknown")
	b.Shoot("group-degraded")
	b.Open("/console/transactions")
	b.See("#hanging .problem")
	b.See("#open", "No transaction is open")

	kit.Eventually(t, kit.ClusterTimeout, "the commands show the known lag", func() bool {
		return strings.Contains(cli(t, c, "group", "list"), " 30+\n") &&
			strings.Contains(cli(t, c, "group", "describe", "--all"), "30, without 1 partition")
	})
}

func TestShareGroupPage(t *testing.T) {
	t.Parallel()
	c := plain(t)
	topic, name := agedTopic(t, c), unique(t, "workers")
	for _, args := range [][]string{
		{
			"group", "alter", name, "--config", "errors.deadletterqueue.topic.name=dlq.absent",
			"--config", "share.record.lock.duration.ms=60000",
		},
		{"group", "reset-offsets", name, "--share", "--topic", topic, "--to", "7", "--execute"},
		{"consume", topic, "--share", name, "--count", "2", "--exec", `[ $RECORD_ATTEMPT = 1 ] && exit 1; exit 65`},
		{"consume", topic, "--share", name, "--count", "1", "--exec", "exit 65"},
	} {
		_, errOut, code := c.Node(1).CLI("", args...)
		require.Zero(t, code, errOut)
	}
	b := browse(t, c.Node(1))
	b.Open("/console/groups?q=" + name)
	b.Reloading("#groups tbody tr", name, "Empty", "share", topic, "3 days 1 h")
	b.Follow("#groups a", name)
	b.Reloading("#stuck", "topic dlq.absent does not exist")

	worker := c.Client(kgo.ShareGroup(name), kgo.ConsumeTopics(topic), kgo.ClientID("worker"+markup),
		kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict())
	require.Equal(t, 1, worker.PollFetches(t.Context()).NumRecords())
	b.Reloading("#held", "1")
	b.See("#members tbody tr", "worker"+markup, "\t1")
	b.See("#letters", "waiting")
	b.See("#dead-letter-topic a", "dlq.absent")
	b.See("#partitions thead", "Start", "Oldest", "Dead letters")
	b.Shoot("queue")

	cli(t, c, "group", "alter", name, "--delete-config", "errors.deadletterqueue.topic.name")
	b.Reloading("#dropped", "The group dropped", "dead-letter topic")
}

func TestATableIsShownToThoseWhoMayDescribeItsTopic(t *testing.T) {
	t.Parallel()
	s := kit.New(t, t.TempDir(), map[string]string{
		"schema.registry.listeners":      "http://" + kit.FreeAddr(t),
		"authorizer.class.name":          config.StandardAuthorizer,
		"allow.everyone.if.no.acl.found": "true",
	})
	s.MustStart()
	command := func(input, line string) {
		_, stderr, code := s.CLI(input, strings.Fields(line)...)
		require.Zero(t, code, stderr)
	}
	const table = "strandline-table-payroll"
	command(`{"type":"record","name":"Pay","fields":[{"name":"amount","type":"long"}]}`,
		"schema register payroll-value -")
	command(strings.Repeat(`{"amount":1}`+"\n", 3), "produce payroll --schema payroll-value")
	for _, name := range []string{table, "strandline-table-fans"} {
		command("", "group reset-offsets "+name+" --topic payroll --to earliest --execute")
	}
	b := browse(t, s)
	b.Open("/console/groups")
	b.Reloading("#stalled", "1 group has", "strandline-table-fans")
	b.See("#groups", table+"\tTable")
	b.Open(groupPath(table))
	b.Reloading("#lag", "3")
	b.See("#table", "Iceberg table of payroll")
	require.Zero(t, b.Count("#stalled, #reset, #members"))
	b.Shoot("group-table")
	b.Follow("#table a")
	b.Reloading("#about", "direct", "payroll-value, version 1", "Iceberg table, lag 3")
	b.Click("#about summary")
	b.See("#about pre", `"amount"`)
	b.Shoot("topic-table")

	command("", "acl grant --principal alice --operation Read --topic payroll")
	b.Open("/console/groups")
	b.Reloading("main", "There are no groups")
	require.Equal(t, http.StatusNotFound, b.Open(groupPath(table)))
}
