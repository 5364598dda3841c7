package console_test

import (
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAGroupWithoutMembersAndAGrowingLagStandsOut(t *testing.T) {
	t.Parallel()
	c, topic, name := plain(t), unique(t, "unread"), unique(t, "stopped")
	c.CreateTopic(topic, 1, 3)
	writeRecords(t, c, topic, &kgo.Record{Timestamp: time.Now().Add(-time.Hour)})
	commitOffsets(t, c, name, topic, 0)
	b := browse(t, c.Node(1))
	b.Open("/console/groups?q=" + name)
	b.Reloading("#groups", name, "1 h")
	require.NotContains(t, b.Text("#groups"), "lag grows")

	c.Write(topic, 0, "new")
	b.Reloading("#groups", "lag grows")
	b.See("#stalled", "no members and a growing lag")
	b.Shoot("groups-stalled")
	b.Follow("#groups a", name)
	b.Reloading("#stalled", "no members and a growing lag")
	b.Follow("#stalled a", "delete the group")
	b.Reloading("h1", "Delete the group")
}

func TestATransactionThatHoldsBackUploadsStandsOut(t *testing.T) {
	t.Parallel()
	c, topic := secured(t), unique(t, "held")
	c.CreateTopic(topic, 1, 3, "remote.storage.enable=true", "segment.ms=100")
	writer := c.Client(kgo.TransactionalID(topic), kgo.DefaultProduceTopic(topic), kgo.TransactionTimeout(10*time.Minute))
	defer writer.Close()
	require.NoError(t, writer.BeginTransaction())
	for _, at := range []time.Time{time.Now().Add(-time.Minute), time.Now()} { // the second record seals a segment
		require.NoError(t, writer.ProduceSync(t.Context(), &kgo.Record{Timestamp: at}).FirstErr())
	}
	b := browse(t, c.Node(1))
	b.LogIn("admin")
	for _, path := range []string{"/console/tier", "/console/topic?name=" + topic, "/console/transactions"} {
		b.Open(path)
		b.Reloading(".held", "holds back the uploads", topic)
	}
	b.Reloading("#open", topic+" holds back uploads")
	b.Shoot("transactions-held")
	var start kadm.Offsets
	start.AddOffset(topic, 0, 0, -1)
	require.NoError(t, kadm.NewClient(writer).CommitAllOffsets(t.Context(), topic, start))
	b.Open("/console/group?name=" + topic)
	b.Reloading("#transaction", "stands at an open transaction", "transactional id "+topic)
	b.Shoot("group-at-transaction")
	require.NoError(t, writer.EndTransaction(t.Context(), kgo.TryCommit))
}

func TestTheCauseComesBeforeTheGraphs(t *testing.T) {
	t.Parallel()
	const above = `['health', 'nodes', 'attention'].every(id => document.getElementById(id).offsetTop < document.getElementById('traffic').offsetTop)`
	b := browse(t, degraded(t).Node(1))
	b.Open("/")
	b.Reloading("#attention", "stranded")
	require.True(t, eval[bool](b, above))
}

func TestConfigsAreFilteredAndKeepTheirEdits(t *testing.T) {
	t.Parallel()
	c, topic := plain(t), unique(t, "filtered")
	c.CreateTopic(topic, 1, 3, "segment.ms=60000")
	b := browse(t, c.Node(1))
	b.Open("/console/topic/configs?name=" + topic)
	b.Reloading(".configs .section", "Set on this topic\nRetention\nCompaction\nTier\n")
	b.Shoot("configs-sections")
	b.Fill(`[name="value.retention.ms"]`, "999999999999")
	b.Fill("[type=search]", "compaction")
	b.Press(kb.Enter)
	b.Await(`document.getElementById('row.segment.ms').hidden`)
	b.Fill(`[name="value.delete.retention.ms"]`, "5000")
	b.Follow(".configs button")
	b.See(".command", "delete.retention.ms=5000", "'retention.ms=999999999999")
	b.Follow("a", "Edit")
	require.Equal(t, "5000", b.Value(`[name="value.delete.retention.ms"]`))
	b.Fill("[type=search]", "partitions")
	b.Fill("[name=partitions]", "2")
	b.Follow(".configs button")
	b.Go("history.back()")
	require.Equal(t, "2", b.Value("[name=partitions]"))
	require.Equal(t, "999999999999", b.Value(`[name="value.retention.ms"]`))
}

func TestFollowingATopicThatIsCreatedAgain(t *testing.T) {
	t.Parallel()
	c, topic := plain(t), unique(t, "reborn")
	c.CreateTopic(topic, 1, 3)
	c.Write(topic, 0, "old-0", "old-1")
	b := browse(t, c.Node(1))
	b.Open("/console/records?follow=1&topic=" + topic)
	b.Reloading("#rows", "old-1")
	cli(t, c, "topic", "delete", topic)
	b.See("#problems", "waits until it is created again")
	c.CreateTopic(topic, 2, 3)
	c.Write(topic, 0, "new-0", "new-1", "new-2")
	c.Write(topic, 1, "new-3")
	b.See("#rows", "new-0", "new-1", "new-2", "new-3", "created again")
	require.Equal(t, 7, b.Count("#rows tr"))
}
