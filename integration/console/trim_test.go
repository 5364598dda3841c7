package console_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// refusal runs a command that must fail with a code, and returns its standard error.
func refusal(t *testing.T, c *kit.Cluster, want int, args ...string) string {
	t.Helper()
	_, stderr, code := c.Node(1).CLI("", args...)
	require.Equal(t, want, code, "%v: %s", args, stderr)
	return stderr
}

func TestTrimmingATieredTopic(t *testing.T) {
	t.Parallel()
	c, topic, reader := plain(t), unique(t, "trimmed"), unique(t, "slow")
	c.CreateTopic(topic, 2, 3, "remote.storage.enable=true", "local.retention.ms=1", "retention.ms=-1")
	began := time.Date(2026, 1, 31, 8, 0, 0, 0, time.UTC)
	var records []*kgo.Record
	for i := range 10 {
		records = append(records, &kgo.Record{
			Partition: int32(i % 2),
			Timestamp: began.Add(time.Duration(i) * time.Minute),
			Value:     fmt.Append(nil, i),
		})
	}
	writeRecords(t, c, topic, records...)
	cli(t, c, "tier", "flush", topic)
	commitOffsets(t, c, reader, topic, 1, 5)
	left := func(partition string) string {
		return cli(t, c, "consume", topic, "--partition", partition, "--exit-at-end", "--format", "%v")
	}

	require.Contains(t, cli(t, c, "topic", "trim", topic, "--before", "end"), "would delete 10 offsets")
	require.Contains(t, refusal(t, c, 1, "topic", "trim", topic, "--before", "6", "--execute"), "past the end")
	require.Contains(t, refusal(t, c, 1, "topic", "trim", topic, "--before", "1", "--partition", "2"), "no partition 2")
	refusal(t, c, 2, "topic", "trim", topic, "--before", "", "--execute")
	require.JSONEq(t,
		`{"topic":"`+topic+`","partition":1,"oldStartOffset":0,"newStartOffset":1,"endOffset":5,"executed":true}`,
		cli(t, c, "topic", "trim", topic, "--before", "1", "--partition", "1", "--execute", "-o", "json"))
	require.Equal(t, "02468 3579", left("0")+" "+left("1"))

	b := browse(t, c.Node(2))
	b.Open("/console/topic?name=" + topic)
	b.Follow(".actions a", "Trim")
	b.Fill("[name=time]", "2026-01-31T08:04")
	b.Follow("#target button")
	b.See("#preview", "deletes 3 offsets", "This cannot be undone, because",
		"group "+reader+" has not read 1 of", "--before 2026-01-31T08:04:00Z --execute")
	b.Shoot("trim-preview")
	b.Fill("[name=confirm]", topic)
	b.Follow("#preview button.danger")
	b.See(".notice.ok", "Deleted 3 offsets")
	require.Equal(t, "468 579", left("0")+" "+left("1"))

	// A time after the last record deletes only what the preview has shown.
	b.Open("/console/topic/trim?before=age&age=1s&name=" + topic)
	b.See("#preview", "deletes 6 offsets", "no record is that new")
	c.Write(topic, 0, "late")
	b.Fill("[name=confirm]", topic)
	b.Follow("#preview button.danger")
	require.Equal(t, "late ", left("0")+" "+left("1"))

	b.Open("/console/topic/trim?before=end&name=" + topic)
	cli(t, c, "topic", "delete", topic)
	c.CreateTopic(topic, 2, 3)
	b.Fill("[name=confirm]", topic)
	b.Follow("#preview button.danger")
	require.NotEqual(t, http.StatusOK, b.Status())
}

func TestWhatATrimRefuses(t *testing.T) {
	t.Parallel()
	c, compacted, topic := secured(t), unique(t, "compacted"), unique(t, "ledger")
	c.CreateTopic(compacted, 1, 3, "cleanup.policy=compact")
	require.Contains(t, refusal(t, c, 1, "topic", "trim", compacted, "--before", "end"), "cleanup.policy=compact,delete")

	c.CreateTopic(topic, 1, 3)
	c.Write(topic, 0, "a", "b")
	writer := c.Client(kgo.TransactionalID(topic), kgo.DefaultProduceTopic(topic), kgo.TransactionTimeout(10*time.Minute))
	defer writer.Close()
	require.NoError(t, writer.BeginTransaction())
	require.NoError(t, writer.ProduceSync(t.Context(), kgo.StringRecord("c"), kgo.StringRecord("d")).FirstErr())
	require.Contains(t, refusal(t, c, 1, "topic", "trim", topic, "--before", "3", "--execute"), "open from offset 2")

	adm := kadm.NewClient(c.Client())
	defer adm.Close()
	_, err := adm.CreateACLs(t.Context(), kadm.NewACLs().Topics(topic).ResourcePatternType(kadm.ACLPatternLiteral).Allow(
		"User:alice").Operations(kadm.OpRead))
	require.NoError(t, err)
	b := browse(t, c.Node(1))
	b.LogIn("alice")
	b.Open("/console/topic/trim?before=end&name=" + topic)
	b.Reloading("#preview", "deletes 2 offsets", "open transaction")
	b.Fill("[name=confirm]", topic)
	b.Follow("#preview button.danger")
	b.See(".denied", "needs Delete")

	require.Contains(t, cli(t, c, "topic", "trim", topic, "--before", "end", "--execute"), "deleted 2 offsets")
	require.NoError(t, writer.EndTransaction(t.Context(), kgo.TryCommit))
	require.Equal(t, "c\nd\n", cli(t, c, "consume", topic, "--count", "2", "--isolation-level", "read_committed"))
}
