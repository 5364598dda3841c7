package console_test

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

func TestDeletingATopicNamesStoppedGroupsAndQueues(t *testing.T) {
	t.Parallel()
	c, jobs, queue := plain(t), unique(t, "jobs"), unique(t, "workers")
	dead := unique(t, "dlq.jobs")
	c.CreateTopic(jobs, 1, 3)
	c.CreateTopic(dead, 1, 3, "errors.deadletterqueue.group.enable=true")
	c.Write(dead, 0, "first", "second")
	commitIn(t, c, dead+"-stopped", dead, 1)
	commitIn(t, c, dead+"-done", dead, 2)
	cli(t, c, "group", "alter", queue, "--config", "errors.deadletterqueue.topic.name="+dead)
	cli(t, c, "group", "reset-offsets", queue, "--share", "--topic", jobs, "--to", "earliest", "--execute")

	b := browse(t, c.Node(1))
	b.Open("/console/topic/delete?name=" + dead)
	b.Reloading("form", "before its end: "+dead+"-stopped.", "send their dead letters to "+dead+": "+queue+".")
	b.Shoot("topic-delete-dependents")
}

func TestAStaleCountOfPartitionsIsExplained(t *testing.T) {
	t.Parallel()
	c, name := plain(t), unique(t, "grown")
	c.CreateTopic(name, 1, 1)
	b := browse(t, c.Node(1))
	b.Open("/console/topic/configs?name=" + name)
	review := func(partitions string) {
		b.Fill("[name=partitions]", partitions)
		b.Follow("button", "Review changes")
	}
	review("2000000")
	b.See(".problem", "At most 10000 partitions")
	cli(t, c, "topic", "alter", name, "--partitions", "3")
	require.Contains(t, describedTopic(c, name), "partition 2 ")
	review("2")
	b.See(".problem", "the topic now has 3 partitions")
	b.Shoot("topic-configs-stale")
	b.Fill(`[name="value.retention.ms"]`, "Forever")
	review("3")
	b.See("#grown", "now has 3 partitions")
	b.See("tbody", "-1 (unlimited)")
	b.Shoot("topic-alter-stale")
	b.Follow("a", "Edit")
	review("4")
	reviewPage := b.Location()
	b.Follow("button", "Apply")
	b.See(".notice.ok", name)
	require.Contains(t, describedTopic(c, name), "partition 3 ")
	b.Open(reviewPage)
	b.See("#grown", "now has 4 partitions")
}

// TestTablesFitMediumScreens puts a large cluster's figures and names into the tables, and measures them.
func TestTablesFitMediumScreens(t *testing.T) {
	t.Parallel()
	c, name := plain(t), unique(t, "payments.settlement.instructions.v2")
	c.CreateTopic(name, 1, 1)
	c.Write(name, 0, kit.Numbered("order", 3)...)
	const (
		reader = `<a href="/">fraud-detection-stream-processor</a>`
		host   = "strandline-0.strandline-headless.streaming.svc.cluster.local:9092"
		rate   = "999 MiB/s"
	)
	b := browse(t, c.Node(1))
	for _, page := range []struct {
		name, path, table string
		cells             map[int]string // by column
	}{
		{"topics", "/console/topics?q=" + name, "#topics", map[int]string{
			1: "≤ 12,345,678,901", 2: "1,000",
			4: `999 GiB<small class="note">since <time>2026-12-28</time></small>`,
			5: `999 TiB<small class="note"><span class="nowrap">998 TiB</span> <span class="nowrap">only there</span></small>`,
			6: "≥ 2026-01-08", 7: rate, 8: rate, 9: reader + ", " + reader, 10: "at least 123,456,789",
		}},
		{"nodes", "/", "#nodes", map[int]string{
			2: "eu-central-1a", 3: host, 4: "10,000", 5: "30,000", 7: "0.18.0-dev+0123456789ab", 8: "123 days 23 h",
		}},
		{"clients", "/console/clients", "#clients", map[int]string{
			0: "2001:db8:85a3:1234:5678:8a2e:370:7334", 1: "User:oidc:ann@example.com",
			2: "fraud-detection-StreamThread-1-consumer", 3: "apache-kafka-java 4.1.0",
			4: "1,000", 5: "100,000/s", 6: rate, 7: rate,
		}},
	} {
		b.Open(page.path)
		b.Reloading(page.table + " tbody tr")
		fill := fmt.Sprintf(
			`Object.entries(%s).forEach(([i, html]) => document.querySelector(%s).cells[i].innerHTML = html)`,
			quoted(page.cells),
			quoted(page.table+" tbody tr"),
		)
		for _, width := range []int64{medium, 961, 1024, 1181, wide} {
			run(b, chromedp.EmulateViewport(width, screenDepth))
			overflow := eval[int](b, fill+`, (e => e.scrollWidth - e.clientWidth)(document.querySelector(`+
				quoted(page.table+" .scroll")+`))`)
			assert.Zero(t, overflow, "%s at %d px", page.name, width)
		}
		b.Shoot(page.name + "-large")
	}
}
