package mirror

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/mirror"
	"strandline/integration/kit"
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
	recovered.run("mirror promote old --execute")
	require.Equal(t, "old\nnew\n", recovered.values("orders"))
	recovered.refuses("consume orders --exit-at-end", gap)
	described := recovered.run("topic describe orders")
	require.Contains(t, described, gap)
	require.Regexp(t, `retention.ms +31536000000 `, described)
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
