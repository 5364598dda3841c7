package integration

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// The gate has each case in TestThePositionAfterAnotherEngineHasCommitted of table/warehouse, and pyiceberg's rollbacks
// in TestPositionSurvivesAnotherEngine and TestLatestAfterARollbackThatKeepsTheNumberOfRows.
func TestARollbackPastExpiredSnapshots(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "events")
	location, records := s.location("events"), numbered("events", 0, 0, 6)
	s.produce(records[:2]...)
	s.copyAll("events")
	s.engines(nil, "rewrite", location)
	s.produce(records[2:5]...)
	s.copyAll("events")
	s.engines(nil, "rollback", location)
	require.Contains(t, s.copyAll("events"), "added 3 rows", "earlier metadata files have the position")

	forget := func() {
		for n := 1; fmt.Sprint(n) != hint(location); n++ {
			_ = os.Remove(fmt.Sprintf("%s/metadata/v%d.metadata.json", strings.TrimPrefix(location, "file://"), n))
		}
	}
	s.engines(nil, "rewrite", location)
	forget()
	s.produce(records[5:]...)
	require.Contains(t, s.copyAll("events"), "added 1 row,", "the table has as many rows as before")
	s.engines(nil, "rollback", location)
	s.engines(nil, "rewrite", location)
	forget()
	require.Regexp(t, `rolled back.*offsets \[6\].*--accept-gap`, s.fails(1, "run", "events"))
	require.Contains(t, s.status("events").Stopped, "rolled back")
	s.copyAll("events", "--accept-gap")
	got := s.status("events")
	require.Equal(t, []any{5, "", "rolled_back"}, []any{got.Rows, got.Stopped, got.Gaps[0]["cause"]})
}

// The restored broker uses the leader epoch of the lost records again. The new logs are shorter
// than the lost ones, as long, and longer.
func TestRestoredDisksStopTheTable(t *testing.T) {
	t.Parallel()
	s := newSite(t, map[string]string{"listeners": "PLAINTEXT://" + kit.FreeAddr(t)})
	added := map[string]int{"shorter": 5, "same": 10, "longer": 15, "watched": 15}
	for topic := range added {
		s.cli("", "topic", "create", topic)
		s.produce(numbered(topic, 0, 0, 10)...)
	}
	s.broker.Kill()
	backup := t.TempDir() + "/backup"
	require.NoError(t, exec.Command("cp", "-a", s.broker.Dir, backup).Run())
	s.broker.MustStart()
	for topic := range added {
		s.produce(numbered(topic, 0, 10, 10)...)
	}
	s.copyAll("shorter", "same", "longer")
	w := s.start("watched")
	s.awaitRows("watched", 20)
	require.NoError(t, w.Process.Signal(syscall.SIGSTOP))
	s.broker.Kill()
	require.NoError(t, os.RemoveAll(s.broker.Dir))
	require.NoError(t, exec.Command("cp", "-a", backup, s.broker.Dir).Run())
	s.broker.MustStart()
	s.producer = s.client()
	const cut = "cut at offset 10, .* up to 20.*--accept-gap"
	for topic, count := range added {
		s.produce(numbered(topic, 0, 100, count)...)
		if topic == "watched" {
			require.NoError(t, w.Process.Signal(syscall.SIGCONT))
			w.await(t, "has stopped")
			require.Regexp(t, cut, w.log())
		}
		require.Regexp(t, cut, s.fails(1, "run", topic, "--exit-at-end"), topic)
		require.Contains(t, s.copyAll(topic, "--accept-gap"), fmt.Sprintf("added %d rows", count), topic)
	}
}

func TestCompactionAheadOfTheTable(t *testing.T) {
	t.Parallel()
	s := newSite(t, map[string]string{"log.initial.task.delay.ms": "100", "log.cleaner.backoff.ms": "100"})
	s.cli("", "topic", "create", "users", "--config", "cleanup.policy=compact", "--config", "max.compaction.lag.ms=200")
	put := func(key string, value []byte) { s.produce(&kgo.Record{Topic: "users", Key: []byte(key), Value: value}) }
	awaitGone := func(text string) {
		kit.Eventually(t, waitTimeout, "compaction removes "+text, func() bool {
			put("bob", []byte("new"))
			return !strings.Contains(s.cli("", "consume", "users", "--offset", "0", "--exit-at-end", "-o", "json"), text)
		})
	}
	run := []string{"run", "users", "--keep-history", "--exit-at-end"}
	put("ann", []byte("secret"))
	put("bob", []byte("first"))
	awaitGone("first")
	require.Empty(t, s.fails(0, run...), "a new table misses nothing")
	put("bob", []byte("second"))
	awaitGone("second")
	require.Contains(t, s.fails(0, run...), "as by compaction", "no tombstone is old enough to be gone")

	s.cli("", "topic", "alter", "users", "--config", "delete.retention.ms=100")
	put("ann", nil)
	awaitGone(`"ann"`)
	require.Regexp(t, `offsets \d+ to \d+ of partition 0.*tombstone.*--accept-gap`, s.fails(1, run...))
	s.cli("", "topic", "alter", "users", "--config", "delete.retention.ms=86400000")
	require.Contains(t, s.fails(1, run...), "tombstone", "a longer retention brings none back")
	s.fails(0, append(run, "--accept-gap")...)
	require.Equal(t, "removed", s.status("users").Gaps[0]["cause"])
	require.Empty(t, s.fails(0, run...))
}

func TestRestoredDisksStopTheTableAfterCompaction(t *testing.T) {
	t.Parallel()
	s := newSite(t, map[string]string{
		"listeners":                 "PLAINTEXT://" + kit.FreeAddr(t),
		"log.initial.task.delay.ms": "100",
		"log.cleaner.backoff.ms":    "100",
	})
	s.cli("", "topic", "create", "users", "--config", "cleanup.policy=compact", "--config", "max.compaction.lag.ms=200")
	put := func(lines string) { s.cli(lines, "produce", "users", "--key-separator", "=") }
	put("a=kept")
	s.broker.Kill()
	backup := t.TempDir() + "/backup"
	require.NoError(t, exec.Command("cp", "-a", s.broker.Dir, backup).Run())
	s.broker.MustStart()
	put("b=lost\nc=lost")
	s.copyAll("users", "--keep-history")
	s.broker.Kill()
	require.NoError(t, os.RemoveAll(s.broker.Dir))
	require.NoError(t, exec.Command("cp", "-a", backup, s.broker.Dir).Run())
	s.broker.MustStart()
	s.cli("", "tier", "resume")
	put("d=new\ne=replaced\ne=new")
	kit.Eventually(t, waitTimeout, "compaction removes the record at the table's last offset", func() bool {
		return !strings.Contains(s.cli("", "consume", "users", "--offset", "0", "--exit-at-end"), "replaced")
	})
	require.Contains(t, s.fails(1, "run", "users", "--keep-history", "--exit-at-end"), "cut at offset 1,")
	require.Contains(t, s.copyAll("users", "--keep-history", "--accept-gap"), "added 2 rows")
}

func TestATableRecordsTheGapsOfAnArchive(t *testing.T) {
	t.Parallel()
	source, s := newSite(t, nil), newSite(t, nil)
	source.cli("", "topic", "create", "events", "--config", "retention.ms=3153600000000")
	copyUpTo := func(end int) {
		s.cli("", "mirror", "create", "old", "--own-retention", "--source", source.broker.Addr)
		kit.Eventually(t, waitTimeout, "the archive catches up", func() bool {
			return strings.Contains(s.cli("", "mirror", "status", "-o", "json"), fmt.Sprintf(`"highWatermark":%d,`, end))
		})
		s.cli("", "mirror", "delete", "old")
	}
	source.produce(numbered("events", 0, 0, 2)...)
	copyUpTo(2)
	source.produce(numbered("events", 0, 2, 4)...)
	source.cli("", "topic", "trim", "events", "--before", "4", "--execute")
	copyUpTo(6)
	run := []string{"run", "events", "--exit-at-end"}
	require.NotContains(t, s.fails(0, run...), "compaction")

	// The archive puts a marker at the only offset of this gap.
	source.produce(numbered("events", 0, 6, 1)...)
	source.cli("", "topic", "trim", "events", "--before", "7", "--execute")
	copyUpTo(7)
	require.Regexp(t, `archive has a gap at offsets 6 to 6 of partition 0.*--accept-gap`, s.fails(1, run...))
	s.fails(0, append(run, "--accept-gap")...)
	require.Equal(t, []map[string]any{
		{"cause": "not_copied", "partition": 0.0, "offset": 2.0, "resume": 4.0},
		{"cause": "not_copied", "partition": 0.0, "offset": 6.0, "resume": 7.0},
	}, s.status("events").Gaps)
}
