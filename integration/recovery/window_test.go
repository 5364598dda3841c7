package recovery

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

const windowKey = "remote.recovery.window.ms"

// notes runs a command that must succeed, and returns its standard error.
func (s *site) notes(args ...string) string {
	s.t.Helper()
	_, stderr, code := s.try(args...)
	require.Zero(s.t, code, "%v: %s", args, stderr)
	return stderr
}

// createUnuploaded creates a topic with three partitions, whose two records each stay in the active segments.
func (s *site) createUnuploaded(name string, configs ...string) {
	s.create(name, 3, append(configs, "internal.segment.bytes=1048576", "segment.ms=3600000")...)
	s.fill(name, 3, 2, name)
}

// awaitSettings waits until `cluster config list` shows these lines of value, source and nodes for a key.
func (s *site) awaitSettings(key string, want ...string) {
	s.t.Helper()
	kit.Eventually(s.t, kit.ClusterTimeout, fmt.Sprint(key, " is ", want), func() bool {
		var got []string
		for line := range strings.Lines(s.run("cluster", "config", "list", key)) {
			got = append(got, strings.Join(strings.Fields(line)[1:], " "))
		}
		return slices.Equal(want, got[1:])
	})
}

func TestDeletionsUploadFirstUnderAWindowSetAtRunTime(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	s := &site{Cluster: kit.NewCluster(t, 3, shortIntervals(store)), t: t}
	s.Node(1).Set(windowKey, "1000")
	s.Node(2).Set(windowKey, "1000")
	s.Start()
	s.createUnuploaded("trimmed")
	s.awaitSettings(windowKey, "1000 file 1,2", "0 default 3")
	require.Contains(t, s.run("cluster", "status"), windowKey+" is 0 on node 3 and 1000 on node 1,2")
	trim := []string{"topic", "trim", "trimmed", "--before", "end"}
	require.Contains(t, s.notes(trim...), "can be undone for 1", "the longest window applies")

	require.Contains(t, s.notes("cluster", "config", "set", windowKey+"=3600000"), "delays erasure")
	s.awaitSettings(windowKey, "3600000 cluster 1,2,3")
	require.NotContains(t, s.run("tier", "status")+s.run("cluster", "status"), windowKey)
	require.Contains(t, s.notes(trim...), "can be undone for ")
	require.Empty(t, filesIn(t, dir, ".seg"), "a preview uploads nothing")
	require.Contains(t, s.notes(append(trim, "--execute")...), "can be undone until 20")
	require.Len(t, filesIn(t, dir, ".seg"), 3)

	s.createUnuploaded("deleted")
	want := s.records("deleted")
	_, err := s.admin().DeleteTopic(t.Context(), "deleted")
	require.NoError(t, err)
	kit.Eventually(t, kit.ClusterTimeout, "the status names the deleted topic", func() bool {
		return strings.Contains(s.run("tier", "status"), "strandline tier recover --topic deleted")
	})
	s.recover("--topic", "deleted", "--execute")
	s.run("tier", "resume")
	require.Equal(t, want, s.records("deleted"))
	s.refused("outlasts --timeout", "topic", "delete", "deleted", "--wait")

	s.create("local", 1, "remote.storage.enable=false")
	require.Contains(t, s.notes("topic", "delete", "local"), "cannot be undone, because the topic is not tiered")

	s.flush("trimmed")
	s.KillAll()
	s = startSite(t, 1, store)
	s.recover("--topic", "deleted", "--execute")
	require.Equal(t, want, s.records("deleted"), "the lost cluster's window counts")
}

func TestADeletionDoesNotPromiseTheWindowOfANodeThatIsDown(t *testing.T) {
	t.Parallel()
	const doubt = "the recovery window of nodes [3] is unknown"
	_, store := folderStore(t)
	store[windowKey] = "3600000"
	s := startSite(t, 3, store)
	s.create("empty", 1)
	s.createUnuploaded("t")
	trim := []string{"topic", "trim", "t", "--before", "end"}
	require.NotContains(t, s.notes(trim...), "unknown")
	require.Zero(t, s.Node(3).Stop())
	require.Contains(t, s.notes(trim...), doubt)
	require.Empty(t, kit.JSONFields(s.run("topic", "delete", "empty", "-o", "json"), "undoUntilMs"))
	s.run("cluster", "config", "set", windowKey+"=3600000")
	kit.Eventually(t, kit.ClusterTimeout, "the cluster's window counts for every node", func() bool {
		return !strings.Contains(s.notes(trim...), doubt)
	})
}

func TestADeletionNamesWhatItCouldNotUpload(t *testing.T) {
	t.Parallel()
	_, store := folderStore(t)
	store[windowKey] = "3600000"
	s := startSite(t, 1, store)
	s.createUnuploaded("t", "remote.log.copy.disable=true", "local.retention.bytes=-2")
	require.Contains(t, s.notes("topic", "delete", "t"),
		"cannot return: offsets 0 to 1 and any later ones in partition 0")
	require.Regexp(t, "cannot return.*offsets 0 to 1.*remote.log.copy.disable", s.Node(1).Log())
}

func TestADeletionUploadsTheRecordsBeforeAnOpenTransaction(t *testing.T) {
	t.Parallel()
	_, store := folderStore(t)
	store[windowKey] = "3600000"
	s := startSite(t, 1, store)
	s.create("t", 1, "internal.segment.bytes=1048576", "segment.ms=3600000")
	s.fill("t", 1, 2, "v")
	want := s.records("t")
	producer := s.transactor("t")
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(t.Context(), kgo.StringRecord("open")).FirstErr())
	require.Regexp(t, `would lose [0-9] records?, .*; 1 record cannot be uploaded before the open transaction .* t-0`,
		s.run("tier", "status"))
	require.Contains(t, s.notes("topic", "delete", "t"), "cannot return: offsets 2 to 2 ")
	s.recover("--topic", "t", "--execute")
	s.run("tier", "resume")
	require.Equal(t, want, s.records("t"))
}

func TestRemediesForAnUndoWhoseNameIsInUse(t *testing.T) {
	t.Parallel()
	_, store := folderStore(t)
	store[windowKey] = "3600000"
	s := startSite(t, 1, store)
	for _, policy := range []string{"delete", "compact"} {
		s.create(policy, 2, "cleanup.policy="+policy, "remote.storage.enable=true")
		s.fill(policy, 2, 3, "old")
		old := s.records(policy)
		s.run("topic", "delete", policy)
		s.create(policy, 1)
		s.fill(policy, 1, 1, "new")
		present := s.records(policy)

		ways := s.says("`strandline (topic restore .*?)`.*`strandline (topic delete .*?)`. Then (--topic \\S+)",
			"tier", "recover", "--topic", policy, "--execute")
		s.run(strings.Fields(ways[0])...)
		restored := s.records(policy + "-restored")
		for _, partition := range []string{"-0", "-1"} {
			require.Equal(t, old[policy+partition], restored[policy+"-restored"+partition])
		}
		require.Equal(t, present, s.records(policy))

		s.run(strings.Fields(ways[1])...)
		s.recover(append(strings.Fields(ways[2]), "--execute")...)
		s.run("tier", "resume")
		require.Equal(t, old, s.records(policy))
	}
}

func TestAnUndoGivesTheSavedOffsetsToAGroupThatRanOn(t *testing.T) {
	t.Parallel()
	_, store := folderStore(t)
	store[windowKey] = "3600000"
	s := startSite(t, 1, store)
	s.create("t", 2, "remote.storage.enable=true")
	s.fill("t", 2, 3, "old")
	s.commit("billing", "t", 0, 2)
	s.flush("t")
	id := kit.JSONFields(s.run("topic", "describe", "t", "-o", "json"), "id")[0]
	s.run("topic", "delete", "t")
	s.create("t", 2, "remote.storage.enable=true")
	s.run("topic", "delete", "t")

	advice := s.says("saved offsets of billing, pipe `(.*?)` into `strandline (.*?)`", "tier", "recover", "--topic", id)
	s.recover("--topic", id, "--execute")
	s.commit("billing", "t", 0, 1)
	s.commit("billing", "t", 1, 1)
	rows, _, _ := kit.Run("sh", "-c", advice[0])
	_, stderr, code := s.Node(1).CLI(rows, strings.Fields(advice[1])...)
	require.Zero(t, code, stderr)
	offsets := s.offsets("billing")
	require.Regexp(t, "^2 ", offsets["t-0"])
	require.Regexp(t, "^0 ", offsets["t-1"])
}
