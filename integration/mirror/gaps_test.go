package mirror

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/mirror"
	"strandline/integration/kit"
)

// writeOn writes three records on a day of January 2020.
func (s side) writeOn(day int) {
	s.t.Helper()
	line := fmt.Sprintf(`{"timestamp": %d, "value": "day %d"}`+"\n", 1577836800000+int64(day-1)*86400000, day)
	_, stderr, code := s.Node(1).CLI(strings.Repeat(line, 3), "produce", "orders", "--input", "json")
	require.Zero(s.t, code, stderr)
}

// loseDay lets the source delete a day's records while the archive has no mirror, and copies those of the next day.
func loseDay(source, archive side, day, end int) {
	archive.run("mirror delete old")
	source.writeOn(day)
	source.writeOn(day + 1)
	source.run(fmt.Sprintf("topic trim orders --before %d --execute", end-3))
	archive.create(source, "--own-retention")
	archive.await("the mirror passes the gap", func(m mirror.Status) bool {
		return int(m.Topics[0].Partitions[0].HighWatermark) == end
	})
}

func TestAReadThatMayTouchAGapFails(t *testing.T) {
	t.Parallel()
	store := "file://" + t.TempDir()
	source := start(t, 1)
	archive := start(t, 3, "remote.store.url="+store, "log.retention.ms=-1", "console.enable=true",
		"remote.recovery.window.ms=3600000")
	source.CreateTopic("orders", 1, 1, "retention.ms=3153600000000")
	source.writeOn(1)
	archive.create(source, "--own-retention")
	archive.awaitValues("orders", strings.Repeat("day 1\n", 3))
	loseDay(source, archive, 10, 9)

	const gap = "3 to 5 of partition 0"
	check := func(s side, flags string, records, exit int) {
		t.Helper()
		stdout, stderr := s.exits(exit, "consume orders "+flags)
		require.Equal(t, records, strings.Count(stdout, "\n"), flags)
		require.Equal(t, exit == 1 || strings.Contains(flags, "accept"), strings.Contains(stderr, gap), flags)
	}
	check(archive, "--exit-at-end", 6, 1)
	check(archive, "--exit-at-end --accept-gap", 6, 0)
	check(archive, "--until 3", 3, 0)
	check(archive, "--offset 6 --exit-at-end", 3, 0)
	check(archive, "--offset 2019-12-01 --until 2020-01-01", 0, 0)
	check(archive, "--offset 2020-01-12 --until 2020-02-01", 0, 0)
	check(archive, "--offset 2020-01-09 --until 2020-01-11", 0, 1)
	check(archive, "--offset 2020-01-09 --until 2020-01-11 --assume-ordered", 0, 1)
	check(archive, "--exit-at-end --search 10", 0, 1)
	check(archive, "--count 3", 3, 0)
	check(archive, "--count 4", 4, 1)
	check(archive, "--last 3", 3, 0)
	check(archive, "--last 4", 4, 1)
	check(archive, "--group g --exit-at-end", 6, 1)
	check(archive, "--group g --exit-at-end", 0, 0)
	check(archive, "--group dated --offset 2020-01-09 --until 2020-01-11", 0, 1)

	report, _, _ := archive.Node(1).CLI("", "doctor")
	require.Contains(t, report, gap)
	require.Equal(t, 3.0, archive.Node(2).Metric("strandline_mirror_gap_offsets", `mirror="old"`))
	for path, want := range map[string]string{
		"/":                                  gap,
		"/console/records?topic=orders&q=10": "The search is incomplete",
		"/console/records?topic=orders&q=10&offset=6":       "No record from that offset on matches",
		"/console/records/export?topic=orders&accept-gap=1": "day 11",
	} {
		_, page := archive.Node(2).Get(path)
		require.Contains(t, page, want, path)
	}

	archive.run("tier flush")
	attached := start(t, 1, "remote.attach.url="+store, "remote.attach.interval.ms=200")
	attached.run("tier attach --execute")
	check(attached, "--exit-at-end", 6, 1)
	loseDay(source, archive, 20, 15)
	archive.run("tier flush")
	kit.Eventually(t, kit.ClusterTimeout, "the attached cluster learns of a new gap", func() bool {
		_, stderr, code := attached.Node(1).CLI("", "consume", "orders", "--offset", "6", "--exit-at-end")
		return code == 1 && strings.Contains(stderr, "9 to 11 of partition 0")
	})

	restore := "topic restore orders --as-of now --to saved --execute --set remote.store.url=" + store
	plan, refusal := archive.exits(1, restore)
	require.Contains(t, plan+refusal, gap)
	archive.run(restore + " --accept-loss")

	archive.run("topic trim orders --before 2020-01-05 --execute")
	check(archive, "--offset 2020-01-09 --until 2020-01-11", 0, 1)
	archive.run("topic trim orders --before 6 --execute")
	check(archive, "--until 9", 3, 0)

	// The source adds a partition and trims it while nothing is copied.
	archive.run("mirror delete old")
	source.run("topic alter orders --partitions 2")
	_, stderr, code := source.Node(1).CLI("lost\nlost\nkept\n", "produce", "orders", "--partition", "1")
	require.Zero(t, code, stderr)
	source.run("topic trim orders --partition 1 --before 2 --execute")
	archive.create(source, "--own-retention")
	const firstOffsets = "0 to 1 of partition 1"
	kit.Eventually(t, kit.ClusterTimeout, "the added partition has a gap", func() bool {
		stdout, stderr, code := archive.Node(1).CLI("", "consume", "orders", "--partition", "1", "--exit-at-end")
		return stdout == "kept\n" && code == 1 && strings.Contains(stderr, firstOffsets)
	})

	archive.run("mirror delete old")
	archive.run("tier flush")
	asOf := time.Now().UTC().Format(time.RFC3339Nano)
	archive.run("topic delete orders")
	plan, refusal = archive.exits(
		1,
		"topic restore orders --as-of "+asOf+" --to again --execute --set remote.store.url="+store,
	)
	require.Contains(t, plan+refusal, "9 to 11 of partition 0")
	require.Contains(t, plan+refusal, firstOffsets)
}

func TestAnArchiveNamesTheGapsOfATopicThatIsYoungerThanItself(t *testing.T) {
	t.Parallel()
	const partitions = 70 // their gaps do not fit the saved settings of a deleted topic
	store := "file://" + t.TempDir()
	source := start(t, 1)
	archive := start(t, 1, "remote.store.url="+store, "log.retention.ms=-1", "remote.recovery.window.ms=3600000")
	createTrimmed := func(topic string, partitions int) {
		source.run(fmt.Sprintf("topic create %s --partitions %d", topic, partitions))
		var lines strings.Builder
		for n := range 2 * partitions {
			fmt.Fprintf(&lines, `{"partition": %d, "value": "v"}`+"\n", n/2)
		}
		source.pipe(lines.String(), "produce "+topic+" --input json")
		source.run("topic trim " + topic + " --before 1 --execute")
	}
	gapsOf := func(topic string) int {
		for _, status := range archive.awaitTopic(topic, mirror.TopicCaughtUp).Topics {
			if status.Name == topic {
				return len(status.GapsInLog())
			}
		}
		return -1
	}
	createTrimmed("older", 1)
	createTrimmed("excluded", 1)
	archive.create(source, "--own-retention --exclude excluded")
	require.Zero(t, gapsOf("older"))
	archive.await("a whole round has ended", func(m mirror.Status) bool { return !m.CheckedAt.IsZero() })

	archive.Node(1).Stop()
	createTrimmed("younger", partitions)
	archive.Node(1).MustStart()
	require.Equal(t, partitions, gapsOf("younger"))
	archive.run("mirror alter old --exclude none")
	require.Zero(t, gapsOf("excluded"))

	archive.run("mirror delete old")
	archive.run("tier flush")
	asOf := time.Now().UTC().Format(time.RFC3339Nano)
	archive.run("topic delete younger")
	archive.run("tier flush") // the backup now knows the topic only as a deleted one
	plan, refusal := archive.exits(1,
		"topic restore younger --as-of "+asOf+" --to again --execute --set remote.store.url="+store)
	require.Contains(t, plan+refusal, "0 to 0 of partition 0")
}
