package mirror

import (
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/broker/mirror"
	"strandline/integration/kit"
	"strandline/internal/finding"
)

func (s side) values(topic string) string {
	return s.run("consume " + topic + " --offset earliest --exit-at-end --accept-gap")
}

func (s side) awaitValues(topic, want string) {
	s.t.Helper()
	kit.Eventually(s.t, kit.ClusterTimeout, "topic "+topic+" has "+want, func() bool {
		got, _, code := s.Node(1).CLI("", "consume", topic, "--offset", "earliest", "--exit-at-end", "--accept-gap")
		return code == 0 && got == want
	})
}

func TestAnArchiveOutlastsAGapARecoveryAndItsPromotion(t *testing.T) {
	t.Parallel()
	store := "remote.store.url=file://" + t.TempDir()
	source, archive := start(t, 1), start(t, 1, store)
	source.CreateTopic("orders", 1, 1)
	source.Write("orders", 0, "erased", "old")
	archive.refuses("mirror create old --own-retention --source "+source.Node(1).Addr, "log.retention.ms=1y")
	archive.run("cluster config set log.retention.ms=1y")
	require.Contains(
		t,
		archive.run("mirror create old --source "+source.Node(1).Addr),
		"mirror alter old --own-retention",
	)
	archive.run("mirror alter old --own-retention")
	archive.await("the topic has its own retention", func(m mirror.Status) bool {
		return len(m.Topics) == 1 && m.Topics[0].OwnRetention && m.Topics[0].State == mirror.TopicCaughtUp
	})

	archive.run("mirror delete old")
	source.Write("orders", 0, "lost", "lost", "new")
	source.run("topic trim orders --before 4 --execute")
	archive.create(source, "")
	archive.awaitValues("orders", "erased\nold\nnew\n")
	_, warnings, _ := archive.Node(1).CLI("", "topic", "delete", "orders", "--dry-run")
	require.Contains(t, warnings, "without the records that the source has deleted")
	archive.run("topic trim orders --before 1 --execute")
	archive.run("topic alter orders --config deletion.protection=true")
	archive.refuses("topic trim orders --before 2 --execute", "deletion.protection")
	archive.run("tier flush")
	archive.Node(1).Stop()

	const gap = "2 to 3 of partition 0"
	recovered := start(t, 1, store)
	recovered.run("tier recover --execute")
	recovered.run("tier resume")
	require.Contains(t, recovered.run("mirror status"), gap)
	recovered.refuses("doctor", "mirror-has-stopped")
	recovered.create(source, "")
	require.True(t, recovered.mirrors()[0].Settings.OwnRetention, "further topics are archived too")
	recovered.run("mirror promote old --execute")
	require.Equal(t, "old\nnew\n", recovered.values("orders"))
	recovered.refuses("consume orders --exit-at-end", gap)
	described := recovered.run("topic describe orders")
	require.Contains(t, described, gap)
	require.Regexp(t, `retention.ms +31536000000 `, described)
}

// carryOut runs the command that begins with the given words in the first finding of a code and, unless it is "", a
// topic.
func (s side) carryOut(findings []finding.Finding, code finding.Code, topic, words string) {
	s.t.Helper()
	at := slices.IndexFunc(findings, func(f finding.Finding) bool {
		return f.Code == code && (topic == "" || slices.Contains(f.Topics, topic))
	})
	require.GreaterOrEqual(s.t, at, 0, "%+v", findings)
	command := regexp.MustCompile("`strandline (" + words + " [^`]*)`").FindStringSubmatch(findings[at].Text)
	require.NotNil(s.t, command, findings[at].Text)
	s.run(command[1])
}

func TestAnArchiveKeepsItsRecordsWhateverItsSourceDoes(t *testing.T) {
	t.Parallel()
	source, archive := start(t, 1), start(t, 3, "log.retention.hours=8760")
	switched := []string{"back", "follows", "kept"}
	topics := append([]string{"ledger", "obsolete", "sums-repartition"}, switched...)
	for _, topic := range topics {
		// The records have no keys, so the lag keeps compaction from removing them.
		source.CreateTopic(topic, 1, 1, "retention.ms=-1", "min.compaction.lag.ms=3600000")
		source.Write(topic, 0, "old")
	}
	source.CreateTopic("orders", 2, 1)
	source.Write("orders", 0, "a", "b", "c")
	source.Write("orders", 1, "a", "b", "c")
	archive.create(source, "--own-retention")
	for _, topic := range append(topics, "orders") {
		archive.awaitCopy(source, topic)
	}

	for _, topic := range topics {
		source.Write(topic, 0, "new")
		_, err := source.admin.DeleteRecords(t.Context(), kadm.Offsets{topic: {0: {Topic: topic, At: 1}}})
		require.NoError(t, err)
	}
	archive.awaitValues("sums-repartition", "new\n")
	archive.awaitValues("obsolete", "old\nnew\n")
	source.run("topic delete obsolete --yes")
	for _, topic := range switched {
		source.run("topic alter " + topic + " --config cleanup.policy=compact")
	}
	require.True(t, archive.promotion(1, "promote old --topic kept --execute --timeout 1m").Final)
	problems := archive.awaitTopic("obsolete", mirror.TopicDeleted).Problems
	for _, topic := range append(switched, "ledger") {
		archive.awaitValues(topic, "old\nnew\n")
	}
	kit.Eventually(t, kit.ClusterTimeout, "the deleted topic has no lag", func() bool {
		return !slices.ContainsFunc(archive.Nodes, func(n *kit.Server) bool {
			return n.Metric("strandline_mirror_lag_seconds")+n.Metric("strandline_mirror_waiting_partitions") > 0
		})
	})

	examined, _, _ := archive.Node(1).CLI("", "doctor", "-o", "json")
	require.Contains(t, examined, "strandline mirror failover old --topic kept --execute")

	archive.carryOut(problems, mirror.CodeCopyNeverEnds, "obsolete", "topic delete")
	archive.carryOut(problems, mirror.CodeSourceCompacts, "kept", "mirror failover")
	archive.carryOut(problems, mirror.CodeSourceCompacts, "follows", "topic delete")
	source.run("topic alter back --config cleanup.policy=delete --force")
	archive.await("no problem is left", func(m mirror.Status) bool { return len(m.Problems) == 0 })
	archive.awaitValues("follows", "new\n")

	// The group has read here. It is further at the source in partition 0, and further here in partition 1.
	commit := func(s side, first, second int64) {
		offsets := kadm.Offsets{"orders": {0: {Topic: "orders", At: first}, 1: {Topic: "orders", Partition: 1, At: second}}}
		require.NoError(t, s.admin.CommitAllOffsets(t.Context(), "billing", offsets))
	}
	commit(archive, 1, 2)
	commit(source, 3, 1)
	archive.awaitGroup("billing", mirror.GroupMoved)
	refused := archive.promotion(1, "promote old --execute --timeout 1s")
	archive.carryOut(refused.Obstacles, mirror.CodeGroupOvertaken, "", "group delete-offsets")
	archive.run("mirror promote old --execute --timeout 1m")
	offsets, err := archive.admin.FetchOffsets(t.Context(), "billing")
	require.NoError(t, err)
	require.Equal(t, []int64{3, 2}, []int64{offsets["orders"][0].At, offsets["orders"][1].At})
	for _, topic := range []string{"back", "kept", "ledger"} {
		require.Equal(t, "old\nnew\n", archive.values(topic), topic)
	}
}

func TestACopyExpiresOnceItsSourceHasDeletedIt(t *testing.T) {
	t.Parallel()
	source := start(t, 1, "log.initial.task.delay.ms=3600000", "log.retention.check.interval.ms=3600000")
	copies := start(t, 1, "log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0")
	source.CreateTopic("orders", 1, 1, "retention.ms=1")
	source.Write("orders", 0, "old")
	copies.create(source, "")
	copies.awaitValues("orders", "old\n")
	source.run("topic delete orders --yes")
	copies.await(
		"the deletion is known",
		func(m mirror.Status) bool { return has(m.Notes, "topics-are-deleted-at-source") },
	)
	copies.awaitValues("orders", "")
}
