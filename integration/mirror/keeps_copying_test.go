package mirror

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// runCommandsIn runs the commands of a message that begin with one of the prefixes, in the message's order.
func (s side) runCommandsIn(message string, prefixes ...string) {
	s.t.Helper()
	commands := regexp.MustCompile("`strandline (("+strings.Join(prefixes, "|")+")[^`]*)`").
		FindAllStringSubmatch(message, -1)
	require.Len(s.t, commands, len(prefixes), message)
	for _, command := range commands {
		s.run(command[1])
	}
}

func TestRemediesOfAnArchiveForAnOpenTransactionAndARecreatedTopic(t *testing.T) {
	t.Parallel()
	source := start(t, 1)
	archive := start(t, 3, "remote.store.url=file://"+t.TempDir(), "log.retention.ms=31536000000")
	source.CreateTopic("orders", 1, 1)
	source.Write("orders", 0, "deleted", "old")
	source.run("topic trim orders --before 1 --execute") // so the archive's log does not start at 0
	app := source.Client(kgo.TransactionalID("app"), kgo.TransactionTimeout(10*kit.ClusterTimeout))
	begin := func() {
		require.NoError(t, app.BeginTransaction())
		require.NoError(t, app.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("open")}).FirstErr())
	}
	begin()
	source.Write("orders", 0, "held")
	archive.create(source, "--own-retention")
	archive.awaitCopy(source, "orders")

	const remedy = "`strandline txn find-hanging -b SOURCE`"
	for _, line := range []string{
		"tier flush orders", "tier status", "topic describe orders", "doctor", "txn find-hanging",
		"txn abort --topic orders --partition 0 --start-offset 2",
	} {
		kit.Eventually(t, kit.ClusterTimeout, line+" sends the user to the source", func() bool {
			stdout, stderr, _ := archive.Node(1).CLI("", strings.Fields(line)...)
			return strings.Contains(stdout+stderr, remedy)
		})
	}
	require.Equal(t, "no hanging transactions\n", archive.run("txn find-hanging --check"))
	source.run("txn abort --topic orders --partition 0 --start-offset 2")
	archive.awaitValues("orders", "old\nheld\n")

	// The next transaction is lost with its topic.
	app = source.Client(kgo.TransactionalID("app"), kgo.TransactionTimeout(10*kit.ClusterTimeout))
	begin()
	source.Write("orders", 0, "last")
	archive.awaitCopy(source, "orders")
	source.run("topic delete orders --yes")
	source.CreateTopic("orders", 1, 1)
	source.Write("orders", 0, "new")
	archive.statusSays("created again at the source")
	status, _, _ := archive.Node(1).CLI("", "mirror", "status", "old")
	held, _ := archive.exits(1, "tier flush orders")
	require.Contains(t, held, remedy)
	_, note := archive.exits(0, "txn find-hanging")
	require.Contains(t, note, "if the source has lost it, `strandline mirror failover")
	archive.run("mirror failover old --topic orders --execute")

	archive.runCommandsIn(status, "tier flush", "topic restore")
	require.Equal(t, "old\nheld\nlast\n", archive.values("orders-saved"))
}

func TestARecreatedTopicOfAnArchiveIsSavedAndCopiedAgain(t *testing.T) {
	t.Parallel()
	source := start(t, 1)
	archive := start(t, 1, "remote.store.url=file://"+t.TempDir(), "log.retention.ms=31536000000")
	source.CreateTopic("orders", 1, 1)
	source.Write("orders", 0, "deleted", "uploaded")
	source.run("topic trim orders --before 1 --execute")
	archive.create(source, "--own-retention")
	archive.awaitCopy(source, "orders")
	archive.run("tier flush orders")
	source.Write("orders", 0, "on the disk")
	untiered := start(t, 1, "log.retention.ms=31536000000")
	untiered.create(source, "--own-retention")
	untiered.awaitCopy(source, "orders")
	archive.awaitCopy(source, "orders")
	source.run("topic delete orders --yes")
	source.CreateTopic("orders", 1, 1)
	source.Write("orders", 0, "new")

	const export = "consume orders --offset earliest --exit-at-end -o json"
	untiered.statusSays("`strandline " + export + " > saved.jsonl")
	require.Regexp(t, `^.*"uploaded".*\n.*"on the disk".*\n$`, untiered.run(export))

	archive.statusSays("created again at the source")
	status, _, _ := archive.Node(1).CLI("", "mirror", "status", "old")
	archive.runCommandsIn(status, "tier flush", "topic restore")
	archive.requireCopiedAgain(source, "orders", "new")
	require.Equal(t, "uploaded\non the disk\n", archive.values("orders-saved"))
}
