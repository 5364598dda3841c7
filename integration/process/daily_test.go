package process

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// forKeys repeats a line, whose verb stands for the numbers 1 to 40.
func forKeys(format string) (input string) {
	for i := range 40 {
		input += fmt.Sprintf(format+"\n", i+1)
	}
	return input
}

func TestKeysStayInTheirPartitions(t *testing.T) {
	t.Parallel()
	s := shell{kit.Start(t, nil), t}
	for _, topic := range []string{"old --partitions 3", "same --partitions 3", "wide --partitions 6"} {
		s.line(0, "topic create %s --config cleanup.policy=compact", topic)
	}
	places := func(topic string) []string {
		return lines(s.does("", "consume", topic, "--exit-at-end", "-f", `%p %k\n`))
	}
	write := strings.Fields("produce old --key-separator = --null-marker NULL")
	s.does(forKeys("user-%d=v"), append(write, "--partitioner", "crc32")...)
	values, saved := places("old"), s.does("", "consume", "old", "--exit-at-end", "-o", "json")
	s.does(forKeys("user-%d=NULL"), write...)
	require.ElementsMatch(t, append(values, values...), places("old"), "each tombstone follows its key")

	s.does(saved, "produce", "same", "--input", "json")
	require.ElementsMatch(t, values, places("same"))
	s.line(0, "topic create java --partitions 3 --config cleanup.policy=compact")
	s.does(forKeys("user-%d=v"), "produce", "java", "--key-separator", "=")
	s.fails(1, saved, strings.Fields("produce java --input json"), "to fill an empty topic", "otherwise --by-key")
	s.does(saved, strings.Fields("produce java --input json --by-key")...)
	require.Len(t, setOf(places("java")), 40, "the advice splits no key of a target with another hash")
	load := strings.Fields("produce wide --input json")
	s.fails(1, saved, load, "--by-key", "--keep-partitions", "produced 0 records")
	s.fails(1, saved, append(load, "--by-key"), "--partitioner", "produced 0 records")
	s.does(saved, append(load, "--by-key", "--partitioner", "crc32")...)
	s.does(saved, append(load, "--by-key")...)
	moved := places("wide")
	require.Len(t, moved, 80)
	require.Len(t, setOf(moved), 40, "the second copy has learnt the hash")

	s.fails(2, "", strings.Fields("topic alter old --partitions 4 --dry-run"), "--force")
	s.fails(2, "", strings.Fields("topic alter old --partitions 4"), "keys", "--force")
	s.line(0, "topic alter old --partitions 4 --force")
	s.fails(1, "user-1=NULL", write, "no known hash", "--partition ", "--partitioner", "produced 0 records")
	s.does(saved, "produce", "old", "--input", "json", "--keep-partitions")
	s.does("user-1=NULL", append(write, "--partition", "0")...)
}

func TestKeysFollowTodaysProducersWithoutCompaction(t *testing.T) {
	t.Parallel()
	s := shell{kit.Start(t, nil), t}
	write := strings.Fields("produce t --key-separator =")
	s.line(0, "topic create t --partitions 2")
	s.does(forKeys("early-%d=v"), write...)
	s.line(0, "topic alter t --partitions 3")
	s.does(forKeys("no-hash-fits-%d=v"), write...)
	s.does(strings.Repeat(forKeys("user-%d=v"), 50), append(write, "--partitioner", "crc32")...)
	places := func() map[string]bool {
		return setOf(lines(s.does("", "consume", "t", "--exit-at-end", "-f", `%p %k\n`)))
	}
	before := places()
	s.does(forKeys("user-%d=added"), write...)
	require.Equal(t, before, places())
}

func setOf(texts []string) map[string]bool {
	set := map[string]bool{}
	for _, text := range texts {
		set[text] = true
	}
	return set
}

func TestConsumeLeavesOutWhatIsNotCommitted(t *testing.T) {
	t.Parallel()
	s := shell{kit.Start(t, map[string]string{"group.initial.rebalance.delay.ms": "0"}), t}
	s.does("first\n", "produce", "t")
	writer, err := kgo.NewClient(
		kgo.SeedBrokers(s.Addr),
		kgo.TransactionalID("w"),
		kgo.TransactionTimeout(10*time.Minute),
	)
	require.NoError(t, err)
	defer writer.Close()
	begin := func(value string) {
		require.NoError(t, writer.BeginTransaction())
		require.NoError(t, writer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
	}
	begin("aborted")
	require.NoError(t, writer.EndTransaction(t.Context(), kgo.TryAbort))
	begin("open")
	reads := func(flags, wantOut, wantSaid string, wantCode int) {
		t.Helper()
		out, said, code := s.CLI("", strings.Fields("consume t --exit-at-end "+flags)...)
		require.Equal(t, wantCode, code, said)
		require.Equal(t, wantOut, out, flags)
		require.Contains(t, said, wantSaid, flags)
	}
	reads("", "first\n", "an open transaction holds back", 0)
	s.does("hidden\n", "produce", "t")
	reads("", "first\n", "--isolation-level", 1)
	reads("--until 3", "first\n", "", 0)
	for _, flags := range []string{"--isolation-level read_committed", "--group g", "--share q"} {
		reads(flags, "first\n", "an open transaction holds back", 0)
	}
	reads("--isolation-level read_uncommitted", "first\naborted\nopen\nhidden\n", "", 0)
	require.NoError(t, writer.EndTransaction(t.Context(), kgo.TryCommit))
	kit.Eventually(t, time.Minute, "another try has all records", func() bool {
		out, _, code := s.CLI("", "consume", "t", "--exit-at-end")
		return code == 0 && out == "first\nopen\nhidden\n"
	})
}

func TestARangeOfTimeIgnoresTheTimesOfMarkers(t *testing.T) {
	t.Parallel()
	s := shell{kit.Start(t, map[string]string{"group.initial.rebalance.delay.ms": "0"}), t}
	s.line(0, "topic create t --partitions 1")
	writer, err := kgo.NewClient(kgo.SeedBrokers(s.Addr), kgo.TransactionalID("w"))
	require.NoError(t, err)
	defer writer.Close()
	for _, hours := range []time.Duration{7, 5, 3, 1} {
		r := &kgo.Record{Topic: "t", Value: fmt.Appendf(nil, "%d", hours), Timestamp: time.Now().Add(-hours * time.Hour)}
		require.NoError(t, writer.BeginTransaction())
		require.NoError(t, writer.ProduceSync(t.Context(), r).FirstErr())
		require.NoError(t, writer.EndTransaction(t.Context(), kgo.TryCommit))
	}
	for flags, want := range map[string]string{
		"--until=-2h":              "753",
		"--offset=-6h --until=-4h": "5",
		"--offset=-4h --until=-2h": "3",
		"--until=-4h --group g":    "75",
	} {
		require.Equal(t, want, s.does("", strings.Fields("consume t -f %v "+flags)...), flags)
	}
}

func TestRangesSearchesAndReaders(t *testing.T) {
	t.Parallel()
	s := shell{kit.Start(t, map[string]string{"group.initial.rebalance.delay.ms": "0"}), t}
	var input string
	now := time.Now()
	for i, minutes := range []int64{180, 100, 90, 1} {
		input += fmt.Sprintf(`{"key":"k%d","value":{"n":%[1]d},"timestamp":%d}`, i, now.UnixMilli()-minutes*60_000)
	}
	s.does(input, "produce", "t", "--input", "json")
	s.does("x\n", "produce", "other")
	for _, c := range [][2]string{
		{"--offset 1 --until 3", "12"},
		{"--offset -2h --until=-1h", "12"},
		{"--until 99", "0123"},
		{"--until earliest", ""},
		{"--last 1 --until=-1h", "2"},
		{"--search k1 --exit-at-end", "1"},
		{"--search k1 --in value --exit-at-end", ""},
		{"--search n>0 --in field --count 2", "12"},
		{"--search n<2 --in field --last 1", "1"},
		{"--search n>0 --search n<3 --in field --exit-at-end", "12"},
		{"--group billing --until 3 --search k1", "1"},
	} {
		require.Equal(t, c[1], s.does("", strings.Fields("consume t -f %o "+c[0])...), c[0])
	}
	for _, flags := range []string{"--offset 3 --until 1", "--in key", "--search=", "--search a --in x", "--share q --until 1"} {
		s.line(2, "consume t %s", flags)
	}

	s.fails(2, "", []string{"consume", "t", "--in", "field", "--search", "n>0 and n<3"}, "one condition")
	require.Contains(t, s.line(1, "consume t --in field --search n=1,2 --exit-at-end"), "fits no record")
	require.Contains(t, s.line(2, "consume t --partition 0 --partition 1"), "already given as 0")
	require.Contains(t, s.line(2, "topic alter t --config retention.ms=1y --config retention.ms=1h"), "already given")

	s.line(0, "consume other --group audit --exit-at-end")
	require.Equal(t, []string{"billing"}, kit.JSONFields(s.line(0, "group list --topic t -o json"), "group"))
	s.line(1, "group list --topic absent")
	described := s.line(0, "topic describe t")
	require.Contains(t, described, "billing (Empty, lag 1)")
	require.Regexp(t, "newest timestamp +"+now.Add(-time.Minute).UTC().Format(time.RFC3339), described)
	require.NotContains(t, described, "audit")

	require.Contains(t, s.line(1, "group reset-offsets copy --from-group absent"), "there is no group absent")
	s.line(0, "group reset-offsets copy --from-group billing --execute")
	require.Equal(t, "3", s.does("", "consume", "t", "-f", "%o", "--group", "copy", "--exit-at-end"))

	for i := range 6 {
		s.line(0, "group reset-offsets job-%d --from-group billing --execute", i)
	}
	described = s.line(0, "topic describe t")
	require.Contains(t, described, "job-2 (Empty, lag 1)")
	require.NotContains(t, described, "job-3")
	require.Contains(t, described, "and 3 more without members")
	require.Contains(t, s.line(0, "topic describe t -o json"), "job-5")

	var beyond kadm.Offsets
	beyond.AddOffset("t", 0, 99, -1)
	require.NoError(t, s.admin().CommitAllOffsets(t.Context(), "copy", beyond))
	for _, command := range []string{"group describe copy", "group list", "topic describe t"} {
		printed := s.line(0, "%s", command)
		require.Contains(t, printed, "beyond the end", command)
		require.NotContains(t, printed, "caught up", command)
	}
}

func TestTheConsoleSaysWhenItCannotSearchKeys(t *testing.T) {
	t.Parallel()
	s := shell{kit.Start(t, nil), t}
	s.does("\x00\x00\x12\x63=secret\n", "produce", "t", "--key-separator", "=", "--raw")
	require.Regexp(t, "(?s)00 00 12 63.* as an integer.*Incomplete", s.page("/console/records?topic=t&in=exact&q=4707"))
	code, page := s.Get("/console/records/export?topic=t&in=exact&q=4707")
	require.Equal(t, http.StatusBadRequest, code, page)
	require.Contains(t, page, "binary key")
	require.Contains(t, s.page("/console/records/export?topic=t&in=exact&q=00+00+12+63"), "secret")
}

func TestTheConsoleSaysWhenItCannotDecodeValues(t *testing.T) {
	t.Parallel()
	s := shell{kit.Start(t, nil), t}
	s.does("\x00\x00\x00\x00\x2a\x0e\n", "produce", "t", "--raw")
	for _, search := range []string{"in=field&q=n%3D7", "q=7"} {
		require.Regexp(t, "(?s)no schema registry.*The search is incomplete", s.page("/console/records?topic=t&"+search))
	}
	require.Contains(t, s.line(1, "consume t --search 7 --exit-at-end"), "no schema registry")
}

func TestDryRunsOfTopicsChangeNothing(t *testing.T) {
	t.Parallel()
	s := shell{kit.Start(t, nil), t}
	s.line(0, "topic create t --partitions 2 --config retention.ms=1d")
	s.line(0, "topic create kept --config deletion.protection=true")
	before := s.line(0, "topic describe t")
	for _, c := range []struct {
		code       int
		line, want string
	}{
		{0, "create new --partitions 3", "would create topic new with 3 partitions"},
		{1, "create t", "already exists"},
		{1, "create new --config log.retention.hours=2", "retention.ms=2h"},
		{0, "alter t --partitions 3 --config retention.ms=1h", "Retention gets shorter"},
		{1, "alter t --partitions 1", "INVALID_PARTITIONS"},
		{1, "alter t --config segment.ms=x", "INVALID_CONFIG"},
		{1, "alter t --replication-factor 2", "INVALID_REPLICATION_FACTOR"},
		{0, "delete t", "would delete topic t"},
		{1, "delete kept", "deletion.protection"},
		{1, "delete absent", "there is no topic"},
	} {
		require.Contains(t, s.line(c.code, "topic %s --dry-run", c.line), c.want)
		if c.code != 0 {
			require.Contains(t, s.line(c.code, "topic %s", c.line), c.want)
		}
	}
	require.Equal(t, "kept\nt\n", s.does("", "topic", "list"))
	require.Equal(t, settingsPart(before), settingsPart(s.line(0, "topic describe t")))

	require.Equal(t, "topic t already exists\n", s.line(0, "topic create t --if-not-exists --config retention.ms=24h"))
	require.Contains(
		t,
		s.line(0, "topic create t --if-not-exists --partitions 6"),
		"partitions is 2, where you asked for 6",
	)
}

// settingsPart cuts the output of topic describe before the times of its next steps.
func settingsPart(described string) string {
	part, _, _ := strings.Cut(described, "active segment seals")
	return part
}

func TestATrimByAgeNeedsTimestamps(t *testing.T) {
	t.Parallel()
	s := shell{kit.Start(t, nil), t}
	s.does(`{"value":"a","timestamp":-1} {"value":"b"}`, "produce", "t", "--input", "json")
	require.Contains(t, s.line(1, "topic trim t --older-than 1h --execute"), "give --before an offset")
	_, page := s.Get("/console/topic/trim?name=t&before=age&age=1h")
	require.Contains(t, page, "has no timestamp")
	require.NotContains(t, page, "Delete 1 offset")
	require.Equal(t, "a\nb\n", s.does("", "consume", "t", "--exit-at-end"))
	s.line(0, "topic trim t --before 1 --execute")
	require.Equal(t, "b\n", s.does("", "consume", "t", "--exit-at-end"))

	s.does(fmt.Sprintf(`{"value":"a","timestamp":%d}`, time.Now().Unix()), "produce", "seconds", "--input", "json")
	require.Contains(t, s.line(1, "topic trim seconds --older-than 1h --execute"), "give --before an offset")
}

func TestATrimByAgeSaysThatTimestampsAreOutOfOrder(t *testing.T) {
	t.Parallel()
	s := shell{kit.Start(t, nil), t}
	s.does(strings.Repeat("live\n", 5000), "produce", "t")
	require.NotContains(t, s.line(0, "topic trim t --older-than 1h"), "out of order")
	history := fmt.Sprintf(`{"value":"old","timestamp":%d}`, time.Now().Add(-2*time.Hour).UnixMilli())
	s.does(history, "produce", "t", "--input", "json")
	require.Regexp(t, "out of order.* offset 5000,", s.line(0, "topic trim t --older-than 1h --execute"))
	s.line(0, "topic trim t --before 5001 --execute")
	require.Empty(t, s.does("", "consume", "t", "--exit-at-end"))
}

func TestADeletionOnATerminalWaitsForRunningGroups(t *testing.T) {
	t.Parallel()
	script := kit.Tool(t, "script")
	if runtime.GOOS != "linux" {
		t.Skip("the flags are those of util-linux's script")
	}
	s := shell{kit.Start(t, map[string]string{"group.initial.rebalance.delay.ms": "0"}), t}
	s.does("first\n", "produce", "t")
	billing := s.reader("t", "--group", "billing")
	kit.Eventually(t, time.Minute, "the group reads", func() bool { return len(billing.lines(t)) > 0 })
	const warning = "These groups are running, and read t: billing."
	require.Contains(t, s.line(0, "topic delete t --dry-run"), warning)

	began := time.Now()
	terminal := exec.CommandContext(t.Context(), script, "-qec", kit.Binary(t)+" topic delete t -b "+s.Addr, os.DevNull)
	said, err := terminal.CombinedOutput()
	require.NoError(t, err, "%s", said)
	require.Regexp(t, "(?s)"+warning+".*Ctrl-C cancels it.*deleted topic t", string(said))
	require.GreaterOrEqual(t, time.Since(began), 10*time.Second)
}
