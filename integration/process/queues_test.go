package process

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/report"
	"strandline/broker/extension"
	"strandline/integration/kit"
	"strandline/metadata/config"
)

// shareGroup is the JSON of group describe.
type shareGroup struct {
	Type     string
	TotalLag int64
	Members  []struct{ MemberID string }
	Queue    report.QueueWork
}

func (s shell) shareGroup(name string) (g shareGroup) {
	s.t.Helper()
	require.NoError(s.t, json.Unmarshal([]byte(s.does("", "group", "describe", name, "-o", "json")), &g))
	return g
}

func (s shell) awaitQueue(name, what string, holds func(shareGroup) bool) (g shareGroup) {
	s.t.Helper()
	kit.Eventually(s.t, time.Minute, what, func() bool {
		out, _, code := s.CLI("", "group", "describe", name, "-o", "json")
		g = shareGroup{}
		return code == 0 && json.Unmarshal([]byte(out), &g) == nil && holds(g)
	})
	return g
}

func (s shell) jobs(topic string, values ...string) {
	s.does("", "topic", "create", topic)
	s.does(strings.Join(values, "\n")+"\n", "produce", topic)
}

func TestQueueCommands(t *testing.T) {
	t.Parallel()
	settings := map[string]string{
		"offsets.topic.num.partitions": "2", "group.share.min.record.lock.duration.ms": "1000",
		"authorizer.class.name": config.StandardAuthorizer, "allow.everyone.if.no.acl.found": "true",
	}
	server := kit.Start(t, maps.Clone(settings))
	// on its own server, since a hidden topic withholds the texts that the others read
	t.Run("rights", func(t *testing.T) {
		t.Parallel()
		queueRights(shell{kit.Start(t, settings), t}, "rights")
	})
	for name, run := range map[string]func(shell, string){
		"manual":   queuesOfTheManual,
		"print":    printedIsAccepted,
		"start":    queueBegins,
		"held":     heldRecords,
		"stuck":    stuckDeadLetters,
		"pipe":     closedPipeReleases,
		"mistakes": queueMistakes,
		"dropped":  droppedRecords,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(shell{server, t}, name)
		})
	}
}

func queuesOfTheManual(s shell, _ string) {
	content, err := os.ReadFile("../../docs/queues.md")
	require.NoError(s.t, err)
	_, example, _ := strings.Cut(string(content), "## Try it")
	example, _, _ = strings.Cut(example, "\n## ")
	script := strings.Join(regexp.MustCompile(`(?m)^    .*\n`).FindAllString(example, -1), "")
	cmd := exec.CommandContext(s.t.Context(), "sh", "-ec", strings.ReplaceAll(script, "bin/strandline", `"$0"`),
		kit.Binary(s.t))
	cmd.Env = append(os.Environ(), "STRANDLINE_BOOTSTRAP="+s.Addr)
	out, err := cmd.CombinedOutput()
	require.NoError(s.t, err, "%s", out)
	for _, want := range []string{
		`finished easy`, `finished flaky`, `rejected jobs partition 0 offset 2 after attempt 1`, `total lag +0`,
		`retries +3 made, 0 waiting`,
		`dead letters +2 written, 0 waiting`, `delivery.count=1,.*\tinvalid`, `delivery.count=3,.*\tbroken`,
	} {
		require.Regexp(s.t, want, string(out))
	}
}

func printedIsAccepted(s shell, name string) {
	s.jobs(name, "a", "b", "c", "d", "e")
	require.Equal(s.t, "a\nb\n", s.does("", "consume", name, "--share", name, "--count", "2"))
	g := s.shareGroup(name)
	require.Equal(s.t, []any{"share", int64(3), 0}, []any{g.Type, g.TotalLag, len(g.Members)})
	require.Positive(s.t, *g.Queue.OldestAgeMs, "known without a member")
	require.Regexp(s.t, `(?m)^print +share +share +Empty +\d+ +3$`, s.does("", "group", "list", "--type", "share"))
	require.Contains(s.t, s.does("", "group", "describe", "--all"), "oldest unfinished")
	label := `group="` + name + `"`
	require.Equal(s.t, []float64{3, 2}, []float64{
		s.Metric("strandline_group_lag", label), s.Metric("strandline_group_committed_offset", label),
	})
	require.Positive(s.t, s.Metric("strandline_share_oldest_unfinished_seconds", label))

	record := keysOf(s.t, s.does("", "consume", name, "--share", name, "--count", "1", "-o", "json"))
	require.Equal(s.t, "c", record["value"])
	// kgo can start one more fetch while a poll returns, so c and d may have been acquired before, but never e.
	require.Contains(s.t, []any{1.0, 2.0}, record["deliveryCount"])
	rest := s.does("", "consume", name, "--share", name, "--exit-at-end", "--format", "%o=%v",
		"--exec", `cat; echo ":$RECORD_ATTEMPT"`)
	require.Regexp(s.t, `^3=d:[123]\n4=e:1\n$`, rest, "--count limits what a fetch acquires")
	require.Zero(s.t, *s.shareGroup(name).Queue.OldestAgeMs)

	require.Contains(s.t, s.does("", "group", "reset-offsets", name, "--all-topics", "--shift-by", "-1", "--execute",
		"-o", "json"), `"oldOffset":5,"newOffset":4,"executed":true`)
	require.Equal(s.t, "e\n", s.does("", "consume", name, "--share", name, "--exit-at-end"))
	s.fails(2, "", []string{"group", "delete-offsets", name, "--topic", name + ":0"}, "without partitions")
	deleted := s.does("", "group", "delete-offsets", name, "--topic", name, "-o", "json")
	require.Equal(s.t, []string{"5"}, kit.JSONFields(deleted, "oldOffset"))
	require.Equal(s.t, []string{"true"}, kit.JSONFields(deleted, "deleted"))
	s.does("", "group", "delete", name)
	s.fails(1, "", []string{"group", "describe", name}, "there is no group")
}

func queueBegins(s shell, name string) {
	s.jobs(name, "a", "b", "c")
	rest := func(group string, flags ...string) string {
		return s.does("", append([]string{"consume", name, "--share", group, "--exit-at-end"}, flags...)...)
	}
	require.Equal(s.t, "c\n", rest("start-offset", "--offset", "2"))
	require.Empty(s.t, rest("start-offset", "--offset", "earliest"), "the group has begun")
	s.does("", "group", "alter", "start-own", "--config", "share.auto.offset.reset=latest")
	require.Regexp(s.t, `share.auto.offset.reset +latest +group`, s.does("", "group", "configs", "start-own"))
	require.Empty(s.t, rest("start-own"))
	s.does("", "group", "alter", "start-own", "--delete-config", "share.auto.offset.reset")
	var configs []map[string]any
	for _, line := range lines(s.does("", "group", "configs", "start-own", "-o", "json")) {
		configs = append(configs, keysOf(s.t, line))
	}
	require.Contains(s.t, configs, keysOf(s.t, `{"key":"share.auto.offset.reset","value":"latest","own":false}`))
	s.does("", "group", "reset-offsets", "start-reset", "--share", "--topic", name, "--to", "1", "--execute")
	require.Equal(s.t, "b\nc\n", rest("start-reset"))
}

// The first command outlasts its lock, and goes on after a signal.
func heldRecords(s shell, name string) {
	s.does("", "topic", "create", name)
	s.does("k:a\nk:b\nk:c\n", "produce", name, "--key-separator", ":")
	const lockMs = 12_000 // the worker renews after a third, and the rest must outlast a stall of a busy machine
	s.does("", "group", "alter", name, "--config", "share.record.lock.duration.ms="+itoa(lockMs))
	gate := filepath.Join(s.t.TempDir(), "gate")
	require.NoError(s.t, syscall.Mkfifo(gate, 0o600))
	worker := s.reader(name, "--share", name, "--format", "%v",
		"--exec", `cat '`+gate+`' -; echo " $RECORD_TOPIC $RECORD_PARTITION $RECORD_OFFSET $RECORD_KEY $RECORD_ATTEMPT"`)
	// The command asks for the members and for the queue in two requests, and the worker can join between them.
	g := s.awaitQueue(name, "a member holds a record", func(g shareGroup) bool {
		return len(g.Members) > 0 && len(g.Queue.Held) > 0
	})
	require.Contains(s.t, []int64{1, 2}, g.Queue.Held[g.Members[0].MemberID],
		"one record, and perhaps that of kgo's extra fetch")
	require.Regexp(s.t, regexp.QuoteMeta(g.Members[0].MemberID)+` +\S+ +\S+ +[12] +held:0`,
		s.does("", "group", "describe", name, "--members"))
	s.fails(1, "", []string{"group", "reset-offsets", name, "--all-topics", "--to", "latest", "--execute"},
		"NON_EMPTY_GROUP")
	since := *g.Queue.OldestAgeMs
	pace := time.Tick(time.Second) // each look costs a command
	s.awaitQueue(name, "the first lock would have ended", func(g shareGroup) bool {
		<-pace
		return *g.Queue.OldestAgeMs > since+lockMs+1000
	})

	require.NoError(s.t, worker.cmd.Process.Signal(syscall.SIGTERM))
	s.does("", "group", "describe", name) // the signal arrives meanwhile
	require.NoError(s.t, os.WriteFile(gate, nil, 0))
	require.Equal(s.t, []string{"a held 0 0 k 1"}, worker.ends(s.t))
	require.EqualValues(s.t, 2, s.shareGroup(name).TotalLag)
}

func stuckDeadLetters(s shell, name string) {
	s.jobs(name, "a", "b")
	s.does("", "group", "alter", name, "--config", "errors.deadletterqueue.topic.name=dlq.late")
	s.does("", "consume", name, "--share", name, "--count", "2", "--exec", "exit 65")
	g := s.awaitQueue(name, "the cause is known", func(g shareGroup) bool { return g.Queue.DeadLetterError != "" })
	require.EqualValues(s.t, 2, g.Queue.AwaitingDeadLetter)
	require.Contains(s.t, s.does("", "group", "describe", name), "topic dlq.late does not exist")
	require.Regexp(s.t, `dead-letter topic\s+dlq.late`, s.does("", "group", "describe", name))
	require.EqualValues(s.t, 2, s.Metric("strandline_share_dead_letters_waiting", `group="stuck"`))
	s.fails(1, "", []string{"consume", name, "--share", name, "--exit-at-end", "--timeout", "3s"}, "no progress")
	s.does("", "topic", "create", "dlq.late", "--config", "errors.deadletterqueue.group.enable=true")
	s.awaitQueue(name, "the letters are written", func(g shareGroup) bool {
		return g.Queue.DeadLetters == 2 && g.Queue.DeadLetterError == ""
	})
	s.does("", "topic", "delete", name)
	require.Regexp(s.t, `dead-letter topic\s+dlq.late`, s.does("", "group", "describe", name), "without any queue")
}

func droppedRecords(s shell, name string) {
	s.jobs(name, "a", "b", "c")
	s.does("", "group", "alter", name, "--config", "share.delivery.count.limit=2")
	out, stderr, code := s.CLI("", "consume", name, "--share", name, "--exit-at-end",
		"--exec", `while read j; do case $j in a) exit 1;; b) exit 65;; esac; echo "did $j"; done`)
	require.Zero(s.t, code, stderr)
	require.Equal(s.t, "did c\n", out)
	require.EqualValues(s.t, 2, s.Metric("strandline_share_dropped_records_total", `group="`+name+`"`))
	require.Contains(s.t, stderr, "offset 0 failed at attempt 2")
	require.EqualValues(s.t, 2, s.shareGroup(name).Queue.Dropped)
	require.Regexp(s.t, `dropped 2 records .*errors.deadletterqueue.topic.name`, s.does("", "group", "describe", name))
}

func closedPipeReleases(s shell, name string) {
	s.jobs(name, "a", "b")
	for _, flags := range [][]string{nil, {"--exec", "echo x"}} {
		read, write, err := os.Pipe()
		require.NoError(s.t, err)
		require.NoError(s.t, read.Close())
		var stderr bytes.Buffer
		cmd := exec.CommandContext(s.t.Context(), kit.Binary(s.t),
			append([]string{"consume", name, "--share", name, "-b", s.Addr}, flags...)...)
		cmd.Stdout, cmd.Stderr = write, &stderr
		require.NoError(s.t, kit.StartChild(cmd))
		require.EqualError(s.t, cmd.Wait(), "signal: broken pipe", &stderr)
		require.NoError(s.t, write.Close())
	}
	s.fails(1, "", []string{"consume", name, "--share", name, "--exec", "/no/such/program"}, "cannot run the command")
	g := s.shareGroup(name)
	require.Empty(s.t, g.Members)
	require.EqualValues(s.t, 2, g.TotalLag)
	require.ElementsMatch(s.t, []string{"a", "b"}, lines(s.does("", "consume", name, "--share", name, "--exit-at-end")))
}

func queueMistakes(s shell, name string) {
	s.jobs(name, "a")
	for _, flag := range []string{
		"--group=g", "--partition=0", "--last=1", "--follow", "--isolation-level=read_committed",
	} {
		s.fails(2, "", []string{"consume", name, "--share", name, flag},
			strings.Split(flag, "=")[0]+" does not go with --share")
	}
	s.fails(2, "", []string{"consume", name, "--exec", "true"}, "--share")
	s.fails(1, "", []string{"consume", "absent", "--share", name}, "UNKNOWN_TOPIC_OR_PARTITION")
	s.does("", "group", "reset-offsets", name, "--topic", name, "--to", "0", "--execute")
	s.fails(1, "", []string{"consume", name, "--share", name}, "is a classic group", "group delete "+name)
	s.fails(1, "", []string{"group", "reset-offsets", name, "--share", "--all-topics", "--to", "0"}, "is a classic group",
		"group delete "+name)
	s.fails(1, "", []string{"group", "alter", name, "--delete-config", "share.delivery.count.limt"},
		"did you mean share.delivery.count.limit?")
	s.fails(1, "", []string{"group", "alter", name, "--config", "share.delivery.count.limit=99"}, "INVALID_CONFIG")
	s.fails(2, "", []string{"group", "alter", name}, "nothing to change")

	warning := func(setting string) string {
		_, stderr, code := s.CLI("", "group", "alter", name, "--config", setting)
		require.Zero(s.t, code, stderr)
		return stderr
	}
	s.does("", "group", "delete", name)
	require.NotContains(s.t, warning("share.auto.offset.reset=earliest"), "warning")
	s.does("", "group", "reset-offsets", name, "--share", "--topic", name, "--to", "0", "--execute")
	require.Contains(s.t, warning("share.auto.offset.reset=latest"), "only to new queues")
	s.fails(1, "", []string{"consume", name, "--group", name}, "is a share group", "--share")

	const letters = "errors.deadletterqueue.topic.name="
	require.Contains(s.t, warning(letters+name), `must begin with "dlq."`)
	require.Contains(s.t, warning(letters+"dlq.mistakes"), "does not exist")
	s.does("", "topic", "create", "dlq.mistakes")
	require.Contains(s.t, warning(letters+"dlq.mistakes"), "topic alter dlq.mistakes")
	s.does("", "topic", "alter", "dlq.mistakes", "--config", "errors.deadletterqueue.group.enable=true")
	require.NotContains(s.t, warning(letters+"dlq.mistakes"), "warning")
}

// The preset is enough to work and to watch. The page of the queues hides what it does not cover.
func queueRights(s shell, name string) {
	s.jobs(name, "a", "b")
	s.does("", "group", "alter", name, "--config", "errors.deadletterqueue.topic.name=dlq.secret")
	s.does("", "acl", "grant", "--principal", "other", "--operation", "Read", "--topic", "dlq.secret")
	s.does("", "acl", "grant", "--principal", "ANONYMOUS", "--consumer", "--topic", name, "--group", name)
	s.does("", "consume", name, "--share", name, "--offset", "earliest", "--count", "1", "--exec", "exit 65")
	g := s.awaitQueue(name, "the letter waits", func(g shareGroup) bool { return g.Queue.DeadLetterError != "" })
	require.NotContains(s.t, g.Queue.DeadLetterError, "secret")
	s.fails(1, "", []string{"group", "configs", name}, "GROUP_AUTHORIZATION_FAILED")

	require.Contains(s.t, kit.JSONFields(s.queuesStatus(name), "topic"), "rights")
	require.NotContains(s.t, s.queuesStatus(name), "secret")
	for _, resource := range []string{"--topic", "--group"} {
		rule := []string{"--principal", "ANONYMOUS", "--deny", "--operation", "Describe", resource, name}
		s.does("", append([]string{"acl", "grant"}, rule...)...)
		require.Contains(s.t, kit.JSONFields(s.queuesStatus(name), "body"), "[null]", resource)
		s.does("", append([]string{"acl", "revoke"}, rule...)...)
	}
}

func (s shell) queuesStatus(group string) string {
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.Addr))
	require.NoError(s.t, err)
	defer cl.Close()
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(extension.Tag, []byte(report.QueuesPath+"?group="+group))
	resp, err := req.RequestWith(s.t.Context(), cl)
	require.NoError(s.t, err)
	return string(extension.TagOf(&resp.UnknownTags))
}
