package console_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/report"
	"strandline/integration/kit"
)

// commitIn sets a group's offsets in the first partitions of a topic.
func commitIn(t *testing.T, c *kit.Cluster, group, topic string, offsets ...int64) {
	client := c.Client()
	defer client.Close()
	var read kadm.Offsets
	for p, offset := range offsets {
		read.AddOffset(topic, int32(p), offset, -1)
	}
	kit.Eventually(t, waitTimeout, "the group has committed", func() bool {
		return kadm.NewClient(client).CommitAllOffsets(t.Context(), group, read) == nil
	})
}

// describedTopic returns the words of `topic describe`, or none if the topic does not exist. It
// asks each broker first, which makes that broker catch up with the controller.
func describedTopic(c *kit.Cluster, topic string) string {
	for _, node := range c.Nodes {
		node.Get(report.TopicPath + "?topic=" + topic)
	}
	stdout, _, _ := c.Node(1).CLI("", "topic", "describe", topic)
	return strings.Join(strings.Fields(stdout), " ")
}

func TestTopicListSortsAndFilters(t *testing.T) {
	t.Parallel()
	c, family := plain(t), unique(t, "shop")
	small, large := family+".carts", family+".orders"
	c.CreateTopic(small, 1, 1)
	c.CreateTopic(large, 2, 3)
	c.Write(large, 0, kit.Numbered("order", 100)...)
	commitIn(t, c, family+markup, large, 30, 0)
	commitIn(t, c, family+"-billing", large, 90)

	b := browse(t, c.Node(1))
	b.Open("/console/topics")
	b.Fill("input[type=search]", family)
	b.Await(`document.querySelectorAll('#topics tbody tr').length === 2 && location.search.includes('q=')`)
	b.Reloading("#topics tbody tr:first-child", small)
	b.Follow("th a", "On disks")
	b.Reloading("#topics tbody tr:first-child", large, "KiB", markup, family+"-billing")
	b.Reloading("#topics tbody tr:first-child td:last-child", "70")
	b.Follow("th a", "On disks")
	b.Reloading("#topics tbody tr:first-child", small)

	writer := c.Client(kgo.DefaultProduceTopic(small))
	b.until("the topic shows traffic", func() bool {
		require.NoError(t, writer.ProduceSync(t.Context(), kgo.StringRecord("cart")).FirstErr())
		return b.holds(`document.querySelector('#topics tbody tr:first-child td:nth-child(8):not(.muted)')`) ||
			b.Open(b.Location()) == 0
	})
	b.Shoot("topics")
	b.Follow("td a", large)
	b.Reloading("h1", large)

	b.Open("/console/topics?q=" + url.QueryEscape(markup))
	b.Reloading(".empty", "No topic matches", markup)
	require.Equal(t, http.StatusNotFound, b.Open("/console/topic?name="+family))
	b.Open("/console/topic?name=" + url.QueryEscape(markup))
	b.See(".problem", markup)
}

func TestStripsShowWhereTheRecordsAre(t *testing.T) {
	t.Parallel()
	c, name := plain(t), unique(t, "events")
	c.CreateTopic(name, 3, 3, "segment.bytes=1048576", "local.retention.bytes=1500000", "compression.type=uncompressed")
	write := func(records int) {
		for range records {
			c.Write(name, 0, strings.Repeat("x", 250_000))
		}
	}
	write(24)
	c.Write(name, 1, kit.Numbered("event", 50)...)
	commitIn(t, c, name+markup, name, 3, 50)
	commitIn(t, c, name+"-search", name, 20, 49)

	b := browse(t, c.Node(1))
	b.Open("/console/topic?name=" + name)
	reloadUntil := func(what, selector string, step func()) {
		b.until(what, func() bool {
			step()
			b.Open(b.Location())
			return b.Count(".strips tbody tr:first-child "+selector) > 0
		})
	}
	reloadUntil("the oldest records are only in the store", `.span-disk:not([x="0%"])`, func() {})
	cli(t, c, "topic", "alter", name, "--config", "local.retention.bytes=1000000000",
		"--config", "remote.copy.lag.ms=1800000")
	reloadUntil("a sealed segment is held back", ".span-waiting", func() { write(5) })
	b.Reloading(".legend", "In the store", "Waits for upload", "On disk", "reads here")
	b.Reloading(".strips tbody tr:nth-child(3)", "Empty")
	b.Reloading("#readers", markup, name+"-search")
	b.Reloading(".strips tbody tr:first-child .tick text", "A\nB")
	b.Reloading(".strips tbody tr:nth-child(2) .tick text", "B A")
	b.Reloading(fmt.Sprintf(`.tick[href="/console/records?topic=%s&partition=0&offset=3"]`, name))

	// A point of a strip links to its offset.
	require.Contains(t, eval[string](b, `(a => {
		a.dispatchEvent(new PointerEvent('pointermove', {bubbles: true, clientX: a.getBoundingClientRect().right}));
		return a.getAttribute('href');
	})(document.querySelector('.strips tbody tr:nth-child(2) .span-disk').parentElement)`), "partition=1&offset=49")

	// The keyboard reaches the same facts and links.
	b.Await(`(e => (e.focus(), document.activeElement === e))(document.querySelector('.partition summary'))`)
	b.Press(kb.Enter, kb.Tab)
	b.See(".partition[open]", "In the store", "offsets 0 to", "Waits for upload", markup, "offset 3")
	b.Shoot("topic")
	b.Navigating(func() { b.Press(kb.Enter) })
	require.Equal(t, fmt.Sprintf("/console/records?topic=%s&partition=0&offset=0", name), b.Location())
}

func TestStripsShowWhatCompactionCanRemove(t *testing.T) {
	t.Parallel()
	c, name := plain(t), unique(t, "settings")
	// With this ratio, the few dead records are not worth a rewrite.
	c.CreateTopic(name, 1, 3, "cleanup.policy=compact", "min.cleanable.dirty.ratio=1")
	var records []*kgo.Record
	for i := range 100 {
		records = append(records, &kgo.Record{Topic: name, Key: fmt.Append(nil, i%90), Value: []byte(markup)})
	}
	require.NoError(t, c.Client().ProduceSync(t.Context(), records...).FirstErr())
	cli(t, c, "tier", "flush", name)
	b := browse(t, c.Node(1))
	b.Open("/console/topic?name=" + name)
	b.Reloading(".span-dead title, .strip", "Compaction can remove")
	b.Shoot("topic-compacted")
}

func TestManyPartitionsArePaged(t *testing.T) {
	t.Parallel()
	c, name := plain(t), unique(t, "clicks")
	c.CreateTopic(name, 52, 1, "remote.storage.enable=false")
	defer cli(t, c, "topic", "delete", name)
	c.Write(name, 51, kit.Numbered("click", 9)...)
	b := browse(t, c.Node(1))
	b.Open("/console/topic?name=" + name)
	b.Reloading(".card h2", "the longest has 9 offsets")
	require.NotContains(t, b.Text("#partitions .legend"), "store")
	require.Equal(t, 50, b.Count(".strips tbody tr"))
	b.Follow("a[rel=next]")
	b.Reloading(".strips tbody th", "50\n51")
	b.Follow("th a", "Offsets")
	b.Reloading(".strips tbody tr:first-child th", "51")
}

func TestCreateConfigureAndDeleteATopic(t *testing.T) {
	t.Parallel()
	c, name := plain(t), unique(t, "made")
	b := browse(t, c.Node(1))
	b.Open("/console/topics?q=" + name)
	b.Follow("a", "Create a topic")
	b.Fill("[name=name]", markup)
	b.Fill("[name=partitions]", "2")
	b.Fill(`[name="retention.ms"]`, "86400000")
	b.Fill("[name=configs]", "max.message.bytes = 2048\n")
	b.Follow("button", "Create")
	b.See(".problem", "Not valid")
	b.Fill("[name=name]", name)
	b.See(".command", "strandline topic create "+name+
		" --partitions 2 --config 'retention.ms=86400000' --config 'max.message.bytes=2048'")
	b.Shoot("topic-create")
	require.Empty(t, describedTopic(c, name), "the preview creates nothing")
	b.Navigating(func() { b.Press(kb.Enter) })
	b.See(".notice.ok", name)
	c.AwaitInSync(name)
	b.Follow("a", "Open the topic")
	b.Shoot("topic-empty")

	b.Follow(".tabs a", "Configs")
	b.See(".configs tbody tr:nth-child(4)", "retention.ms", "topic")
	b.See(".configs", "default")
	b.Shoot("topic-configs")
	b.Fill(`[name="value.compression.type"]`, markup)
	b.Follow("button", "Review changes")
	b.See(".problem", "Not valid", "compression.type")
	require.Equal(t, markup, b.Value(`[name="value.compression.type"]`))
	b.Fill(`[name="value.compression.type"]`, "")

	// A change that keeps more needs no name, and leaves alone what others have set meanwhile.
	cli(t, c, "topic", "alter", name, "--config", "flush.ms=5000")
	b.Fill(`[name="value.retention.ms"]`, "-1")
	b.Fill(`[name="value.max.message.bytes"]`, "")
	b.Fill("[name=partitions]", "3")
	b.Follow("button", "Review changes")
	b.See(".command",
		"strandline topic alter "+name+" --config 'retention.ms=-1' --delete-config max.message.bytes --partitions 3")
	b.Follow("button", "Apply")
	b.See(".notice.ok", name)
	text := describedTopic(c, name)
	require.Contains(t, text, "retention.ms -1 (topic)")
	require.Contains(t, text, "flush.ms 5000 (topic)")
	require.Contains(t, text, "partition 2 ")
	require.NotContains(t, text, "max.message.bytes")

	// The server asks for the name too, not only the script.
	sendUnconfirmed := func() {
		b.Fill("[name=confirm]", markup)
		b.Await(`document.querySelector('button.danger').disabled`)
		b.Navigating(func() { eval[bool](b, `document.querySelector('[name=confirm]').form.submit(), true`) })
		b.See(".problem", "nothing was changed")
		require.Contains(t, describedTopic(c, name), "topic "+name)
	}
	b.Follow("a", "Back to the configs")
	b.Reloading(`[id="row.retention.ms"]`, "retention.ms", "unlimited")
	b.Fill(`[name="value.retention.ms"]`, "")
	b.Follow("button", "Review changes")
	b.See("form", "Retention gets shorter", "--delete-config retention.ms")
	b.Shoot("topic-alter")
	sendUnconfirmed()
	require.Contains(t, describedTopic(c, name), "retention.ms -1 (topic)")
	b.Fill("[name=confirm]", name)
	b.Follow("button", "Apply")
	require.Contains(t, describedTopic(c, name), "retention.ms 604800000 (default)")

	b.Follow(".crumbs a", name)
	b.Follow("a", "Delete")
	b.See(".command", "strandline topic delete "+name)
	b.Shoot("topic-delete")
	sendUnconfirmed()
	b.Fill("[name=confirm]", name)
	b.Navigating(func() { b.Press(kb.Enter) })
	b.See(".notice.ok", "Deleted topic "+name)
	require.Empty(t, describedTopic(c, name))
}

func TestTopicsFollowTheACLs(t *testing.T) {
	t.Parallel()
	c, family := secured(t), unique(t, "vault")
	seen, hidden := family+".seen", family+".hidden"
	c.CreateTopic(seen, 1, 3)
	c.CreateTopic(hidden, 1, 3)
	cli(t, c, "acl", "grant", "--principal", "alice", "--operation", "Describe", "--topic", seen)
	require.NotEmpty(t, describedTopic(c, seen))

	b := browse(t, c.Node(1))
	b.LogIn("alice")
	b.Open("/console/topics?q=" + family)
	b.Reloading("#topics", seen+"\t0\t")
	require.NotContains(t, b.Text("main"), hidden)
	b.Shoot("topics-denied")
	b.Follow("td a", seen)
	b.Reloading("#readers", "No group")
	b.See("#partitions .denied", "Describe on the cluster")
	require.NotContains(t, b.Text("#about"), "Oldest record\nunknown")
	b.Shoot("topic-denied")
	b.Follow(".tabs a", "Configs")
	b.See(".denied", "TOPIC_AUTHORIZATION_FAILED")
	b.Follow("a", "Delete")
	b.Fill("[name=confirm]", seen)
	b.Follow("button", "Delete")
	b.See(".denied", "TOPIC_AUTHORIZATION_FAILED")
	b.Open("/console/topics/create?name=" + family)
	b.Follow("button", "Create")
	b.See(".denied", "AUTHORIZATION_FAILED")
	require.Equal(t, http.StatusForbidden, b.Open("/console/topic?name="+hidden))

	b = browse(t, c.Node(2))
	b.LogIn("admin")
	b.Open("/console/topic?name=" + seen)
	b.Reloading("#partitions", "Empty")
	b.Follow("a", "Delete")
	b.Fill("[name=confirm]", seen)
	b.Follow("button", "Delete")
	b.See(".notice.ok", seen)

	// A login that has ended loses no field.
	b.Open("/console/topics/create")
	b.Fill("[name=name]", seen)
	eval[bool](b, `fetch('/console/logout', {method: 'POST'}).then(() => true)`)
	b.Click("button", "Create")
	b.See(".unsent", "Your login has ended")
	require.Equal(t, seen, b.Value("[name=name]"))
}

func TestTopicsWithABrokerDown(t *testing.T) {
	t.Parallel()
	b := browse(t, degraded(t).Node(1))
	b.Open("/console/topics")
	b.Reloading("#topics", "Broker 3 did not answer", "1 offline", "3 under-replicated", "readers")
	b.Reloading("#topics", "under-replicated\t30\t", "offline\tunknown\t")
	b.Shoot("topics-degraded")
	b.Follow("td a", "stranded")
	b.Reloading("#readers", "readers", "at least 12")
	b.Reloading("#partitions", "Offsets unknown")
	b.See("#oldest", "unknown: not every partition has a leader")
	b.Shoot("topic-degraded")
	b.Follow(".notice a", "1 partition is offline")
	require.Equal(t, 1, b.Count(".strips tbody tr"))
}

func TestCreatingATopicWithoutABackupWarns(t *testing.T) {
	t.Parallel()
	c, name := plain(t), unique(t, "local")
	b := browse(t, c.Node(1))
	b.Open("/console/topics/create?remote.storage.enable=false&name=" + name)
	b.Follow("button", "Create")
	b.See("#no-backup", name, "is not covered by the backup")
	c.AwaitInSync(name)
}
