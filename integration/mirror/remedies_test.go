package mirror

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/mirror"
	"strandline/integration/kit"
	"strandline/integration/kit/mirrorcheck"
)

// The tests of remedies read a message as an operator does, carry it out, and compare the records that remain.

const copyAgainOrKeep = "keep the topic with `strandline mirror failover old --topic [a-z-]+ --execute`, or delete the topic here to copy it again"

func (s side) statusSays(pattern string) {
	s.t.Helper()
	var status string
	defer func() {
		if s.t.Failed() {
			s.t.Log("the last status:", status)
		}
	}()
	kit.Eventually(s.t, kit.ClusterTimeout, pattern, func() bool {
		status, _, _ = s.Node(1).CLI("", "mirror", "status", "old")
		return regexp.MustCompile(pattern).MatchString(status)
	})
}

// requireCopiedAgain deletes a topic here, and checks that its next copy has exactly these values.
func (s side) requireCopiedAgain(source side, topic string, values ...string) {
	s.t.Helper()
	s.run("topic delete " + topic)
	s.awaitTopic(topic, mirror.TopicCaughtUp)
	kit.AwaitMirrored(s.t, source.Client(), s.Client(), topic, mirrorcheck.Options{})
	require.Equal(s.t, values, s.Read(topic, 0, len(values), readCommitted))
}

// requireKept fails a topic over, and checks that it takes a write after exactly these values.
func (s side) requireKept(topic string, values ...string) {
	s.t.Helper()
	s.run("mirror failover old --topic " + topic + " --execute")
	s.Write(topic, 0, "last")
	require.Equal(s.t, append(values, "last"), s.Read(topic, 0, len(values)+1))
}

// backUp copies a lone broker's disk. restore starts the broker on that copy.
func (s side) backUp() (restore func()) {
	backup, node := s.t.TempDir(), s.Node(1)
	require.Zero(s.t, node.Stop())
	require.NoError(s.t, os.CopyFS(backup, os.DirFS(node.Dir)))
	s.Start()
	return func() {
		s.Wipe(1)
		require.NoError(s.t, os.CopyFS(node.Dir, os.DirFS(backup)))
		s.Start()
	}
}

func TestRemediesForASourceThatIsRestoredFromABackup(t *testing.T) {
	t.Parallel()
	source, here := start(t, 1), start(t, 1)
	replaced := []string{"again", "kept"}
	for _, topic := range append(replaced, "trimmed", "recreated") {
		source.CreateTopic(topic, 1, 1)
		source.Write(topic, 0, "a", "b")
	}
	restore := source.backUp()
	source.run("topic trim trimmed --before 1 --execute")
	for _, topic := range replaced {
		source.Write(topic, 0, "lost")
	}
	here.create(source, "")
	for _, topic := range append(replaced, "trimmed", "recreated") {
		here.awaitCopy(source, topic)
	}
	require.Zero(t, here.Node(1).Stop())

	restore()
	for _, topic := range replaced {
		source.Write(topic, 0, "x", "y")
	}
	source.run("topic delete recreated")
	source.CreateTopic("recreated", 1, 1)
	here.Start()

	here.statusSays("(?s)again: .*kept: .*lost or replaced records; " + copyAgainOrKeep)
	here.requireCopiedAgain(source, "again", "a", "b", "x", "y")
	here.requireKept("kept", "a", "b", "lost")
	here.statusSays("recreated: .*created again at the source; " + copyAgainOrKeep)
	here.requireKept("recreated", "a", "b")
	here.statusSays("trimmed: .*brought back the deleted offsets 0 to 0 .* delete the topic here to copy it again")
	here.requireCopiedAgain(source, "trimmed", "a", "b")
}

func TestRemediesForANameThatIsTaken(t *testing.T) {
	t.Parallel()
	source, here := start(t, 1), start(t, 1)
	for _, topic := range []string{"excluded", "deleted"} {
		source.CreateTopic(topic, 1, 1)
		source.Write(topic, 0, "a", "b")
		here.CreateTopic(topic, 1, 1)
		here.Write(topic, 0, "own")
	}
	here.create(source, "")
	here.statusSays("use `mirror alter --exclude`, or delete the topic here if its records may be lost")
	here.run("mirror alter old --exclude excluded")
	here.requireCopiedAgain(source, "deleted", "a", "b")
	here.await("no name is taken", func(m mirror.Status) bool { return !has(m.Problems, mirror.CodeNameTaken) })
	here.Write("excluded", 0, "last")
	require.Equal(t, []string{"own", "last"}, here.Read("excluded", 0, 2))
}

// awaitRemoval waits until compaction has removed the batch at an offset. It calls write before each look,
// because only new segments bring the cleaner back to a transaction's marker.
func (s side) awaitRemoval(topic string, offset int64, write func()) {
	conn, fetch := kit.Dial(s.t, s.Node(1).Addr), kit.Fetch(12, topic, 0, offset, 1)
	kit.Eventually(s.t, kit.ClusterTimeout, fmt.Sprint(topic, " has no batch at offset ", offset), func() bool {
		write()
		conn.Send(fetch)
		resp, err := conn.Receive(fetch)
		require.NoError(s.t, err)
		var first kmsg.RecordBatch
		return first.ReadFrom(resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches) == nil &&
			first.FirstOffset > offset
	})
}

// While the mirror is down, the source removes a tombstone of two topics, and a whole transaction of a third.
func TestRemediesForWhatTheSourceHasCompactedUnseen(t *testing.T) {
	t.Parallel()
	source, here := start(t, 1, "log.cleaner.backoff.ms=100", "log.initial.task.delay.ms=100"), start(t, 1)
	for _, topic := range []string{"tombstone", "tombstone-kept", "marker"} {
		source.CreateTopic(topic, 1, 1, "cleanup.policy=compact", "internal.segment.bytes=2048",
			"min.cleanable.dirty.ratio=0")
	}
	source.run("topic alter tombstone --config delete.retention.ms=1")
	source.run("topic alter tombstone-kept --config delete.retention.ms=1")
	plain := source.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	app := source.Client(kgo.TransactionalID("app"), kgo.TransactionTimeout(10*kit.ClusterTimeout))
	write := func(client *kgo.Client, topic, key string, value []byte) {
		record := &kgo.Record{Topic: topic, Key: []byte(key), Value: value}
		require.NoError(t, client.ProduceSync(t.Context(), record).FirstErr())
	}
	write(plain, "tombstone", "deleted", []byte("old"))
	write(plain, "tombstone-kept", "deleted", []byte("old"))
	require.NoError(t, app.BeginTransaction())
	write(app, "marker", "aborted", []byte("never"))
	write(plain, "marker", "shared", []byte("shared")) // the mirror finds its last record at the source, and goes on
	here.create(source, "")
	here.awaitCopy(source, "tombstone")
	here.awaitCopy(source, "tombstone-kept")
	here.awaitCopy(source, "marker")
	require.Zero(t, here.Node(1).Stop())

	source.run("topic alter marker --config delete.retention.ms=1")
	write(plain, "tombstone", "deleted", nil)
	write(plain, "tombstone-kept", "deleted", nil)
	require.NoError(t, app.EndTransaction(t.Context(), kgo.TryAbort))
	require.NoError(t, app.BeginTransaction()) // its first write waits for the marker of the abort
	write(app, "marker", "first", []byte("first"))
	require.NoError(t, app.EndTransaction(t.Context(), kgo.TryCommit))
	values := map[string][]string{"marker": {"shared", "first"}}
	for topic, offset := range map[string]int64{"tombstone": 1, "tombstone-kept": 1, "marker": 2} {
		source.awaitRemoval(topic, offset, func() {
			key := fmt.Sprint(len(values[topic]))
			value := key + strings.Repeat(".", 300)
			write(plain, topic, key, []byte(value))
			values[topic] = append(values[topic], value)
		})
	}
	// With a short retention the mirror would compare whole logs, and might stop for the missing record instead.
	source.run("topic alter marker --config delete.retention.ms=86400000")
	source.Node(1).Restart(false) // a new leader epoch does not promise that markers were kept
	here.Start()

	here.statusSays("(?s)tombstone: .*tombstone-kept: .*raise delete.retention.ms at the source, then " + copyAgainOrKeep)
	source.run("topic alter tombstone --config delete.retention.ms=86400000")
	here.requireCopiedAgain(source, "tombstone", values["tombstone"]...)
	here.run("mirror failover old --topic tombstone-kept --execute")
	write(here.Client(), "tombstone-kept", "last", []byte("last"))
	require.Equal(t, []string{"old", "last"}, here.Read("tombstone-kept", 0, 2), "the deleted key stays")
	here.statusSays("marker: .*with a min.compaction.lag.ms above .*; then delete the topic here to copy it again")
	source.run("topic alter marker --config min.compaction.lag.ms=86400000")
	here.requireCopiedAgain(source, "marker", values["marker"]...)
}

func TestAcceptingTheLossOfHiddenGroupsKeepsTheRecords(t *testing.T) {
	t.Parallel()
	source, login := startWithLogins(t, "false")
	here := start(t, 1)
	source.run("topic create jobs --partitions 1")
	source.pipe("a\nb\n", "produce jobs")
	source.run("group reset-offsets billing --topic jobs --to 1 --execute")
	source.run("acl grant --principal mirror --operation Read,DescribeConfigs --topic *")
	here.create(source, "--source-config "+login)
	here.awaitTopic("jobs", mirror.TopicCaughtUp)

	here.refuses("mirror promote old --execute", "accept the loss with --allow-hidden-groups")
	here.run("mirror promote old --execute --allow-hidden-groups --timeout 60s")
	here.Write("jobs", 0, "last")
	require.Equal(t, []string{"a", "b", "last"}, here.Read("jobs", 0, 3))
	require.NotContains(t, here.run("group list"), "billing")
}

// The source stays shorter than the copy, which the mirror takes for an election during the first 30 s.
func TestRemediesForASourceThatStaysShorter(t *testing.T) {
	t.Parallel()
	source, here := start(t, 1), start(t, 1)
	topics := []string{"again", "kept"}
	for _, topic := range topics {
		source.CreateTopic(topic, 1, 1)
		source.Write(topic, 0, "a")
	}
	restore := source.backUp()
	here.create(source, "")
	for _, topic := range topics {
		source.Write(topic, 0, "lost", "too")
		here.awaitCopy(source, topic)
	}
	restore()

	here.awaitTopic("again", mirror.TopicWaiting)
	kit.Eventually(t, 2*kit.ClusterTimeout, "the mirror gives up", func() bool {
		return !slices.ContainsFunc(here.mirrors()[0].Topics, func(t mirror.TopicStatus) bool {
			return t.State != mirror.TopicStopped
		})
	})
	here.statusSays("(?s)again: .*kept: .*ends below offset 3 at the source, .*; " + copyAgainOrKeep)
	here.requireCopiedAgain(source, "again", "a")
	here.requireKept("kept", "a", "lost", "too")
}

// After a restore, the source gets the same record again, but in a batch that reaches past the copy's end.
func TestRemediesForASourceWithOtherBatches(t *testing.T) {
	t.Parallel()
	source, here := start(t, 1), start(t, 1)
	topics, stamp := []string{"again", "kept"}, time.Now()
	writeBatch := func(topic string, values ...string) {
		client := source.Client(kgo.DisableIdempotentWrite(), kgo.ManualFlushing())
		defer client.Close()
		written := kgo.AbortingFirstErrPromise(client)
		for _, v := range values {
			client.Produce(t.Context(), &kgo.Record{Topic: topic, Value: []byte(v), Timestamp: stamp}, written.Promise())
		}
		require.NoError(t, client.Flush(t.Context()))
		require.NoError(t, written.Err())
	}
	for _, topic := range topics {
		source.CreateTopic(topic, 1, 1)
	}
	restore := source.backUp()
	here.create(source, "")
	for _, topic := range topics {
		writeBatch(topic, "a")
		here.awaitCopy(source, topic)
	}
	require.Zero(t, here.Node(1).Stop())
	restore()
	for _, topic := range topics {
		writeBatch(topic, "a", "b")
	}
	here.Start()

	here.statusSays("(?s)again: .*kept: .*has other batches at the source around offset 1; " + copyAgainOrKeep)
	here.requireCopiedAgain(source, "again", "a", "b")
	here.requireKept("kept", "a")
}
