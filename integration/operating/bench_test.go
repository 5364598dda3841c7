package operating

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/bench"
	"strandline/admin/report"
	"strandline/integration/kit"
)

// benchRun is a `strandline bench` in the background.
type benchRun struct {
	t              *testing.T
	cmd            *exec.Cmd
	stdout, stderr bytes.Buffer
}

func startBench(t *testing.T, bootstrap, flags string) *benchRun {
	b := &benchRun{t: t}
	b.cmd = exec.CommandContext(t.Context(), kit.Binary(t), strings.Fields("bench -o json -b "+bootstrap+" "+flags)...)
	b.cmd.Stdout, b.cmd.Stderr = &b.stdout, &b.stderr
	require.NoError(t, kit.StartChild(b.cmd))
	return b
}

// result waits for the command, and requires an exit code and some words on standard error.
func (b *benchRun) result(code int, words string) (r bench.Result) {
	b.t.Helper()
	_ = b.cmd.Wait()
	require.Equal(b.t, code, b.cmd.ProcessState.ExitCode(), b.stderr.String())
	require.Contains(b.t, b.stderr.String(), words)
	if code == 0 || b.stdout.Len() > 0 {
		require.NoError(b.t, json.Unmarshal(b.stdout.Bytes(), &r))
	}
	if code == 0 {
		require.True(b.t, r.Verified)
		require.Positive(b.t, r.Write.Records)
		require.Equal(b.t, r.Write.Records, r.Read.Records)
	}
	return r
}

func awaitBenchWrites(t *testing.T, s *kit.Server, topic string) {
	kit.Eventually(t, time.Minute, "the first records", func() bool {
		_, page := s.Get("/metrics")
		_, rest, found := strings.Cut(page, `strandline_topic_in_bytes_total{topic="`+topic+`"} `)
		return found && rest[0] != '0'
	})
}

func TestBenchMeasuresAndCleansUp(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{
		"remote.store.url":                "file://" + t.TempDir(),
		"log.cleanup.policy":              "compact",
		"log.local.retention.ms":          "86400000",
		"log.initial.task.delay.ms":       "100",
		"log.retention.check.interval.ms": "200",
		"topic.policy.max.partitions":     "10",
	})
	r := startBench(t, s.Addr, "--rate 0 --max-bytes 2MB --compression zstd --replay").result(0, "five minutes")
	require.True(t, r.StoppedAtMaxBytes)
	require.EqualValues(t, 2000, r.Replay.Records)
	require.EqualValues(t, 2000, r.Replay.TierRecords)

	r = startBench(
		t,
		s.Addr,
		"--max-bytes 9KB --replay --replay-wait 1s --config local.retention.ms=30m",
	).result(1, "still on the leaders' disks")
	require.EqualValues(t, 9, r.Replay.Records)
	require.Zero(t, r.Replay.TierRecords)

	stdout, stderr, code := s.CLI("", "bench", "--duration", "100ms", "--config", "remote.storage.enable=true")
	require.Zero(t, code, stderr)
	require.Contains(t, stdout, "once, whole and in order")

	b := startBench(t, s.Addr, "--topic strandline-bench-1 --duration 1h --rate 100KB")
	awaitBenchWrites(t, s, "strandline-bench-1")
	require.NoError(t, b.cmd.Process.Signal(os.Interrupt))
	require.False(t, b.result(1, "interrupted").Verified)

	b = startBench(t, s.Addr, "--topic orders --duration 1h --rate 100KB")
	awaitBenchWrites(t, s, "orders")
	require.NoError(t, b.cmd.Process.Signal(syscall.SIGSTOP))
	mustRun(t, s, "topic delete orders")
	mustRun(t, s, "topic create orders") // someone else's, which must stay
	require.NoError(t, b.cmd.Process.Signal(os.Interrupt))
	require.NoError(t, b.cmd.Process.Signal(syscall.SIGCONT))
	b.result(1, "")
	startBench(t, s.Addr, "--topic orders").result(1, "already exists")
	startBench(t, s.Addr, "--partitions 11").result(1, "topic.policy.max.partitions")
	startBench(t, s.Addr, "--record-size 2MB").result(1, "max.message.bytes")
	startBench(t, s.Addr, "--config cleanup.policy=compact,delete").result(2, "compaction")
	startBench(t, s.Addr, "--config deletion.protection=TRUE").result(2, "protection")
	startBench(t, s.Addr, "--config retention.ms=-1").result(2, "at most 1h")
	startBench(t, s.Addr, "--topic __consumer_offsets").result(2, "own topics")
	topics, _, _ := s.CLI("", "topic", "list")
	require.Contains(t, topics, "orders")
	require.NotContains(t, topics, bench.TopicPrefix)
}

// With a recovery window, the deletion of a topic first uploads its records.
func TestBenchLeavesNoRecordsOrWarningBehind(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{
		"remote.store.url":            "file://" + t.TempDir(),
		"remote.recovery.window.ms":   "86400000",
		"log.remote.compression.type": "zstd",
	})
	startBench(t, s.Addr, "--rate 0 --max-bytes 30MB --record-size 10KB").result(0, "")
	require.Zero(t, s.Metric("strandline_remote_segments_copied_total"))
	found, _, _ := examine(t, s)
	require.NotContains(t, found, string(report.CodeCompressionSkipped))
}

func TestBenchFailsForLostRecords(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{
		"remote.store.url":                "file://" + t.TempDir(),
		"log.initial.task.delay.ms":       "100",
		"log.retention.check.interval.ms": "200",
	})
	// The replay waits until the local retention is lowered, which is after the trim.
	b := startBench(
		t,
		s.Addr,
		"--topic t --partitions 1 --rate 0 --max-bytes 9KB --replay --config local.retention.ms=30m",
	)
	kit.Eventually(
		t,
		time.Minute,
		"the flush",
		func() bool { return s.Metric("strandline_remote_segments_copied_total") > 0 },
	)
	mustRun(t, s, "topic trim t --partition 0 --before 4 --execute")
	mustRun(t, s, "topic alter t --config local.retention.ms=1")
	require.False(t, b.result(1, "4 missing").Verified)
}

func TestBenchNamesMissingRights(t *testing.T) {
	t.Parallel()
	s, fileOf := startWithCertificates(t, map[string]string{
		"remote.store.url":                "file://" + t.TempDir(),
		"log.initial.task.delay.ms":       "100",
		"log.retention.check.interval.ms": "200",
	})
	s.CommandConfig = fileOf("admin")
	flags := "--duration 100ms --command-config " + fileOf("tester")
	grant := func(topic string, rights ...string) {
		mustRun(
			t,
			s,
			"acl grant --principal User:CN=tester --topic "+topic+" --operation "+strings.Join(rights, " --operation "),
		)
	}
	all := []string{"Write", "Create", "Read", "Delete"}
	for i, missing := range all {
		grant(missing, slices.Delete(slices.Clone(all), i, i+1)...)
		startBench(t, s.Addr, flags+" --topic "+missing).result(1, "you lack "+missing)
	}
	mustRun(t, s, "topic delete Delete")
	grant("t", all...)
	r := startBench(t, s.Addr, flags+" --topic t --replay").result(0, "Alter on the cluster")
	require.EqualValues(t, 1, r.ReplicationFactor)
	require.Equal(t, r.Write.Records, r.Replay.TierRecords)
}

func TestBenchOutlastsAKilledBroker(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 3, nil)
	// The run must outlast a stall before the kill, because its topic and that topic's metric end with it.
	b := startBench(t, c.Node(1).Addr, "--topic t --duration 15s --rate 30KB --replication-factor 3 --timeout 2m")
	awaitBenchWrites(t, c.Node(1), "t")
	c.Node(1).Kill()
	b.result(0, "")
}

func TestBenchMeasuresApacheKafka(t *testing.T) {
	t.Parallel()
	k := kit.NewKafka(t, t.TempDir(), "256m", nil)
	k.Start()
	for range 2 { // the first run has deleted the topic
		startBench(t, k.Addr, "--topic t --duration 2s").result(0, "")
	}
	startBench(t, k.Addr, "--replay").result(1, "tiered topic for --replay")
	t.Run("topic describe", func(t *testing.T) { requireOutlineOfATopic(t, k.Addr) }) // spares the start of another Kafka
}

// requireOutlineOfATopic checks what `topic describe` shows of Apache Kafka, which has no status requests.
func requireOutlineOfATopic(t *testing.T, bootstrap string) {
	run := func(line string) (string, error) {
		cmd := exec.CommandContext(t.Context(), kit.Binary(t), strings.Fields(line+" -b "+bootstrap)...)
		cmd.Stdin = strings.NewReader("a\nb\n")
		said, err := cmd.CombinedOutput()
		return string(said), err
	}
	said, err := run("topic create orders --config retention.ms=86400000")
	require.NoError(t, err, said)
	kit.Eventually(t, time.Minute, "the topic has a leader that answers", func() bool {
		said, err = run("topic describe orders")
		return err == nil && regexp.MustCompile(`\n0 +1 +0 +0 `).MatchString(said)
	})
	said, err = run("produce orders")
	require.NoError(t, err, said)

	said, err = run("topic describe orders")
	require.NoError(t, err, said)
	require.Regexp(t, `\nretention.ms +86400000 `, said)
	require.Regexp(t, `\n0 +1 +0 +2 +1 +1\n`, said)
	require.Regexp(t, `oldest timestamp +unknown: the broker is no Strandline broker`, said)
	require.Contains(t, said, "only a Strandline broker reports them")
	said, err = run("topic describe orders -o json")
	require.NoError(t, err, said)
	require.Contains(t, said, `"logStartOffset":0,"highWatermark":2`)
}

func TestBenchReplaysFromKafkasTier(t *testing.T) {
	t.Parallel()
	set := kit.KafkaTierSettings(t, t.TempDir())
	set["log.initial.task.delay.ms"] = "100"
	set["log.retention.check.interval.ms"] = "200"
	set["remote.log.manager.task.interval.ms"] = "200"
	k := kit.NewKafka(t, t.TempDir(), "256m", set)
	k.Start()
	r := startBench(t, k.Addr, "--duration 2s --replay --replay-wait 2m").result(0, "this cluster has no flush")
	require.Equal(t, r.Write.Records, r.Replay.TierRecords)
}
