package recovery

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// said returns the groups of a pattern in a text.
func said(t *testing.T, text, pattern string) []string {
	t.Helper()
	groups := regexp.MustCompile(pattern).FindStringSubmatch(text)
	require.NotNil(t, groups, "%s in:\n%s", pattern, text)
	return groups[1:]
}

func TestRemediesForALostObject(t *testing.T) {
	t.Parallel()
	// lose removes the object of offset 1, which no disk has. It returns the topic's records and the status.
	lose := func(t *testing.T, configs ...string) (s *site, records []string, status string, putBack func()) {
		dir, store := folderStore(t)
		s = startSite(t, 1, store)
		s.create("t", 1, append(configs, "local.retention.bytes=1")...)
		s.fill("t", 1, 3, "first")
		records = s.records("t")["t-0"]
		s.flush("t")
		kit.Eventually(t, kit.ClusterTimeout, "no local copy is left for a repair", func() bool {
			return s.tier("t").Partitions[0].LocalStartOffset >= 2
		})
		object := filesIn(t, dir, ".seg")[1]
		aside := t.TempDir() + "/copy"
		require.NoError(t, os.Rename(object, aside))
		require.Len(t, s.verified().Bad, 1)
		status, _, _ = s.try("tier", "status", "t")
		return s, records, status, func() { require.NoError(t, os.Rename(aside, object)) }
	}
	t.Run("put it back", func(t *testing.T) {
		s, records, status, putBack := lose(t)
		require.Contains(t, status, "put the object back from a copy of the bucket")
		putBack()
		require.Empty(t, s.verified().Bad)
		require.Equal(t, records, s.records("t")["t-0"])
	})
	t.Run("trim", func(t *testing.T) {
		s, records, status, _ := lose(t)
		offset := said(t, status, "seek to offset (\\d+). `strandline topic trim` on this partition with that offset")[0]
		s.run("topic", "trim", "t", "--partition", "0", "--before", offset, "--execute")
		require.Equal(t, records[2:], s.records("t")["t-0"])
	})
	t.Run("trim a compacted topic", func(t *testing.T) {
		s, records, status, _ := lose(t, "cleanup.policy=compact", "min.compaction.lag.ms=3600000")
		steps := said(t, status,
			"set (\\S+), (\\S+) and (\\S+), and run `strandline topic trim` on this partition with offset (\\d+)")
		s.run("topic", "alter", "t", "--config", steps[0], "--config", steps[1], "--config", steps[2])
		s.run("topic", "trim", "t", "--partition", "0", "--before", steps[3], "--execute")
		require.Equal(t, records[2:], s.records("t")["t-0"])
	})
}

func TestTheHintForATopicThatIsLeftOutBringsThatTopicBack(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	old := startSite(t, 1, store)
	old.create("t", 1)
	old.fill("t", 1, 3, "earlier")
	old.flush("t")
	want := old.records("t")
	objects := map[string][]byte{}
	for _, name := range slices.Concat(filesIn(t, dir, ".seg"), filesIn(t, dir, "manifest-")) {
		objects[name], _ = os.ReadFile(name)
	}
	old.run("topic", "delete", "t")
	kit.Eventually(t, kit.ClusterTimeout, "the objects are gone", func() bool {
		return len(filesIn(t, dir, ".seg"))+len(filesIn(t, dir, "manifest-")) == 0
	})
	old.create("t", 1)
	old.fill("t", 1, 1, "later")
	old.flush("t")
	old.KillAll()
	for name, data := range objects { // as from a copy of the bucket
		require.NoError(t, os.MkdirAll(name[:strings.LastIndex(name, "/")], 0o700))
		require.NoError(t, os.WriteFile(name, data, 0o600))
	}

	s := startSite(t, 1, store)
	hint := said(t, s.run("tier", "recover"), `t is left out, .*; to bring it back, use --topic (\S+)`)[0]
	s.recover("--topic", hint, "--execute")
	require.Equal(t, want, s.records("t"))
}

func TestLeavingTheRestKeepsWhatWasRecovered(t *testing.T) {
	t.Parallel()
	_, store := folderStore(t)
	old := startSite(t, 1, store)
	for _, name := range []string{"rest", "urgent"} {
		old.create(name, 1)
		old.fill(name, 1, 2, "old")
	}
	old.flush("rest", "urgent")
	urgent, rest := old.records("urgent"), old.records("rest")
	old.KillAll()

	s := startSite(t, 1, store)
	s.recover("--topic", "urgent", "--execute")
	s.run("tier", "resume")
	flag := said(t, s.run("tier", "status"), "`strandline tier recover` plans the rest, and (\\S+) gives it up")[0]
	s.recover(flag, "--execute")
	require.NotContains(t, s.run("tier", "status"), "only chosen topics")
	require.NotContains(t, s.run("topic", "list", "--names"), "rest")
	require.Equal(t, urgent, s.records("urgent"))

	hint := said(t, s.run("tier", "recover"), `rest, which this cluster lacks; to bring it back, use --topic (\S+)`)
	s.recover("--topic", hint[0], "--execute")
	require.Equal(t, rest, s.records("rest"))
}

func TestTheHintForAnUndeletedTopicKeepsItsRecords(t *testing.T) {
	t.Parallel()
	_, store := folderStore(t)
	store[windowKey] = "3600000"
	s := startSite(t, 1, store)
	s.create("t", 1)
	s.fill("t", 1, 3, "early")
	s.run("topic", "delete", "t")
	s.flush()
	restore := s.snapshotDisks()
	s.recover("--topic", "t", "--execute")
	s.run("tier", "resume")
	s.fill("t", 1, 1, "late")
	s.flush("t")
	records := s.records("t")["t-0"]
	require.Len(t, records, 4)
	restore()
	s.Start()

	hint := s.says("t was undeleted after the backup.* first run `strandline (.*?)`", "tier", "recover")[0]
	s.run(strings.Fields(hint)...)
	s.recover("--execute")
	s.run("tier", "resume")
	s.requireRecordsAndUploads(records)
}
