package operating

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

func TestAPrintedCommandActsOnTheClusterThatWasAsked(t *testing.T) {
	t.Parallel()
	production := kit.Start(t, nil)
	staging := kit.Start(t, map[string]string{
		"remote.store.url":          "file://" + t.TempDir(),
		"remote.recovery.window.ms": "86400000",
	})
	// The shell's default is production.
	run := func(wantCode int, stdin string, args ...string) string {
		stdout, stderr, code := production.CLI(stdin, args...)
		require.Equal(t, wantCode, code, "%v: %s%s", args, stdout, stderr)
		return stdout + stderr
	}
	onStaging := func(wantCode int, stdin string, args ...string) string {
		return run(wantCode, stdin, append([]string{"-b", staging.Addr}, args...)...)
	}
	const topic, usersText = "-orders", "`strandline topic delete x`"
	run(0, "", "topic", "create", "--", topic)
	onStaging(0, "", "topic", "create", "--", topic)
	onStaging(0, usersText+"\n", "produce", "--", topic)
	require.Contains(t, onStaging(0, "", "consume", "--exit-at-end", "--group", usersText, "--", topic), usersText)
	onStaging(0, "", "topic", "delete", "--", topic)
	onStaging(0, "", "topic", "create", "--", topic)

	plan, _, _ := production.CLI("", "tier", "recover", "--topic", topic, "-b", staging.Addr, "-o", "json")
	require.Contains(t, plan, "`strandline topic delete "+topic+"`", "JSON has the broker's words")
	refusal := onStaging(1, "", "tier", "recover", "--topic", topic, "--execute")
	advice := regexp.MustCompile("`strandline (topic delete .*?)`").FindStringSubmatch(refusal)
	require.NotNil(t, advice, refusal)
	run(0, "", strings.Fields(advice[1])...)
	require.Contains(t, run(0, "", "topic", "list"), topic)
	require.NotContains(t, onStaging(0, "", "topic", "list"), topic)
}

func TestANameStaysTextInEveryCommand(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{
		"remote.store.url":                     "file://" + t.TempDir(),
		"remote.recovery.window.ms":            "86400000",
		"offsets.topic.num.partitions":         "1",
		"transaction.state.log.num.partitions": "1",
		"group.initial.rebalance.delay.ms":     "0",
	})
	// run checks that no name begins a line, stands in backquotes, or has got the connection flags.
	forged := regexp.MustCompile(
		"(?m)^ *(warning: MARK|strandline topic delete MARK)|`strandline topic delete MARK|MARK -b ",
	)
	run := func(args ...string) string {
		stdout, stderr, _ := s.CLI("x\n", append([]string{"-b", s.Addr}, args...)...)
		require.NotRegexp(t, forged, stdout+stderr, args)
		return stdout + stderr
	}
	prints := func(line string) { require.Contains(t, run(strings.Fields(line)...), "MARK", line) }
	run("topic", "create", "t", "--partitions", "1")
	run("produce", "t")
	names := []string{
		"a\nwarning: MARK first run:\n  strandline topic delete MARK\nb",
		"run `strandline topic delete MARK` now",
		"strandline topic delete MARK",
	}
	connect := func(opts ...kgo.Opt) *kgo.Client {
		client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.Addr))...)
		require.NoError(t, err)
		t.Cleanup(client.Close)
		return client
	}
	var members []*kgo.Client
	for _, name := range names {
		member := connect(kgo.ClientID(name), kgo.ConsumerGroup(name), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		require.NoError(t, member.PollFetches(t.Context()).Err())
		require.NoError(t, member.CommitUncommittedOffsets(t.Context()))
		members = append(members, member)
	}
	var producers []*kgo.Client
	for _, name := range names {
		producer := connect(kgo.ClientID(name), kgo.TransactionalID(name))
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		producers = append(producers, producer)
	}
	for _, line := range []string{
		"group list", "group list --rebalanced", "group describe --all", "group describe --all --members", "txn list",
		"cluster clients",
	} {
		prints(line)
	}
	for _, line := range []string{"doctor", "cluster status", "tier status", "topic describe t", "txn find-hanging", "tier flush"} {
		run(strings.Fields(line)...)
	}
	for i, name := range names {
		require.Contains(t, run("txn", "describe", name), "MARK")
		require.Contains(t, run("group", "reset-offsets", name, "--topic", "t", "--to", "earliest", "--execute"), "MARK")
		require.NoError(t, producers[i].EndTransaction(t.Context(), kgo.TryCommit))
		members[i].Close()
		run("group", "reset-offsets", name, "--topic", "t", "--to", "earliest", "--execute")
	}
	prints("topic trim t --before end")
	run("topic", "delete", "t")
	prints("tier recover --topic t")
	for _, name := range names {
		run("group", "delete", name)
	}
	prints("cluster events")
}

func TestAUsageErrorShowsNoPassword(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, nil)
	login := "me:se@cret@" + s.Addr
	url := "http://" + login
	for _, line := range []string{
		"tier status --admin ftp://" + login, "tier status --admin " + login, "topic list -b " + url,
		"health --admin ftp://" + login, "topic list --timeout " + url, url, "tier recover " + url,
		"topic list --admin " + url + " --admin " + url + "/other",
	} {
		stdout, stderr, code := s.CLI("", strings.Fields(line)...)
		require.Equal(t, 2, code, "%s: %s", line, stderr)
		require.NotRegexp(t, "se@|cret", stdout+stderr, line)
	}
}
