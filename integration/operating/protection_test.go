package operating

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/integration/kit"
)

// TestDeletionProtection tries each way to discard a protected topic's records, after the loss of the controller.
func TestDeletionProtection(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 3, nil)
	c.CreateTopic("ledger", 1, 3, "deletion.protection=true", "retention.ms=-1")
	c.AwaitInSync("ledger")
	c.Write("ledger", 0, "before")
	lost := c.Controller()
	c.Node(lost).Kill()
	c.Controller()
	c.Write("ledger", 0, "after")
	node := c.Node(lost%3 + 1)
	admin, ctx := kadm.NewClient(c.Client()), t.Context()

	kit.Eventually(t, kit.ClusterTimeout, "DeleteRecords is refused", func() bool {
		answers, _ := admin.DeleteRecords(ctx, kadm.OffsetsList{{Topic: "ledger", At: -1}}.Offsets())
		answer, _ := answers.Lookup("ledger", 0)
		return errors.Is(answer.Err, kerr.PolicyViolation)
	})
	kit.Eventually(t, kit.ClusterTimeout, "an old AlterConfigs without the key is accepted", func() bool {
		answers, err := admin.AlterTopicConfigsState(ctx,
			[]kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}}, "ledger")
		return err == nil && answers[0].Err == nil
	})
	kit.Eventually(t, kit.ClusterTimeout, "a lower default is refused", func() bool {
		answers, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "log.retention.bytes", Value: new("1")}})
		return err == nil && strings.Contains(answers[0].ErrMessage, "would lose records: ledger.")
	})
	for _, command := range []string{
		"topic delete ledger", "topic trim ledger --before end --execute",
		"topic alter ledger --delete-config retention.ms",
		"topic alter ledger --config deletion.protection=false --config segment.ms=60000",
	} {
		_, stderr, code := node.CLI("", strings.Fields(command)...)
		require.NotZero(t, code, command)
		require.Contains(t, stderr, "`strandline topic alter ledger --config deletion.protection=false`", command)
	}
	require.Equal(t, []string{"before", "after"}, c.Read("ledger", 0, 2))

	succeed := func(command string) string {
		out, stderr, code := node.CLI("", strings.Fields(command)...)
		require.Zero(t, code, stderr)
		return out
	}
	require.Regexp(t, `protected +true`, succeed("topic describe ledger"))
	require.Regexp(t, `ledger .* protected`, succeed("topic list --long"))
	_, page := node.Get("/console/topic/delete?name=ledger")
	require.Contains(t, page, `id="protected"`)
	require.NotContains(t, page, "to confirm")
	_, page = node.Get("/console/topic/trim?name=ledger")
	require.Contains(t, page, `id="protected"`)
	require.NotContains(t, page, "Preview")
	status, page := node.Get("/console/topic/alter?name=ledger&value.retention.ms=1000&shown.retention.ms=-1")
	require.Equal(t, http.StatusConflict, status)
	require.Regexp(t, `class="notice problem.*deletion.protection`, page)
	require.NotContains(t, page, "to confirm")
	_, page = node.Get("/console/topic/alter?name=ledger&value.deletion.protection=false&shown.deletion.protection=true")
	require.Contains(t, page, ">Apply<")

	_, stderr, code := node.CLI("",
		strings.Fields("topic alter ledger --config deletion.protection=false --partitions 1")...)
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "INVALID_PARTITIONS")
	require.Regexp(t, `protected +true`,
		succeed("topic describe ledger"), "neither a review nor a refused command lifts it")

	succeed("topic alter ledger --config deletion.protection=false")
	kit.Eventually(t, kit.ClusterTimeout, "the audit log has the lifting", func() bool {
		return strings.Contains(c.Node(1).Log()+c.Node(2).Log()+c.Node(3).Log(), "topic ledger, deletion.protection=false")
	})
	succeed("topic delete ledger")
}

func TestABrokersFileCannotShortenAProtectedTopic(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 1, map[string]string{"log.retention.ms": "-1", "log.initial.task.delay.ms": "0"})
	c.CreateTopic("ledger", 1, 1, "deletion.protection=true")
	c.Write("ledger", 0, "kept")
	node := c.Node(1)
	require.Zero(t, node.Stop())
	node.Set("log.retention.ms", "1")
	node.Spawn()
	require.Equal(t, 2, node.Wait(kit.ClusterTimeout))
	require.Contains(t, node.Log(), "would lose records: ledger. Start it with log.retention.ms=-1")

	node.Set("log.retention.ms", "-1")
	node.MustStart()
	_, stderr, code := node.CLI("", "topic", "alter", "ledger", "--config", "retention.ms=-1")
	require.Zero(t, code, stderr)
	node.Set("log.retention.ms", "1")
	node.Restart(false)
	require.Equal(t, []string{"kept"}, c.Read("ledger", 0, 1))
}
