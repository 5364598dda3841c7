package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// Node 1 has just started, so its files are closed when they change.
func TestFilesChangeWhileTheyAreClosed(t *testing.T) {
	c := startPlaced(t)
	topics := map[string][]int32{"cut": {2, 1}, "gone": {2, 1}, "only-copy": {1, 3}}
	for topic, replicas := range topics {
		c.create(topic, map[string]string{"min.insync.replicas": "1"}, replicas...)
		c.Write(topic, 0, "before")
	}
	require.Zero(t, c.Node(1).Stop())
	c.Start(1)
	c.AwaitInSync("cut", "gone", "only-copy")
	require.Zero(t, c.Node(3).Stop())
	require.NoError(t, os.Truncate(filepath.Join(c.folder(1, "cut"), "00000000000000000000.log"), 20))
	require.NoError(t, os.RemoveAll(c.folder(1, "gone")))
	require.NoError(t, os.RemoveAll(c.folder(1, "only-copy")))

	c.Client().Produce(t.Context(), &kgo.Record{Topic: "only-copy"}, nil)
	kit.Eventually(t, kit.ClusterTimeout, "the only copy is opened again", func() bool {
		return strings.Contains(c.Node(1).Log(), "replica is online again")
	})
	c.Write("cut", 0, "after")
	c.Write("gone", 0, "after")
	c.AwaitInSync("cut", "gone")
	for _, topic := range []string{"cut", "gone"} {
		kit.Eventually(t, kit.ClusterTimeout, "the records are copied", func() bool {
			return c.stores(1, topic, "before") && c.stores(1, topic, "after")
		})
	}
	c.Start(3)
	require.EqualValues(t, -1, kit.PartitionsOf(c.Metadata(2), "only-copy")[0].Leader)
	_, stderr, code := c.Node(2).CLI("", "cluster", "elect", "only-copy", "--partition", "0")
	require.Zero(t, code, stderr)
	c.AwaitInSync("only-copy")
	require.True(t, c.stores(1, "only-copy", "before"))
}

func TestLoneBrokerMakesAVanishedFolderAnew(t *testing.T) {
	s := kit.Start(t, nil)
	run := func(stdin string, args ...string) {
		_, stderr, code := s.CLI(stdin, args...)
		require.Zero(t, code, stderr)
	}
	run("", "topic", "create", "t", "--partitions", "1")
	run("before\n", "produce", "t")
	s.Restart(false)
	require.NoError(t, os.RemoveAll(filepath.Join(s.Dir, "logs", "t-0")))
	run("after\n", "produce", "t")
	require.Contains(t, s.Log(), "the folder of a partition is gone")
	require.Zero(t, s.Stop())
}

// Each replica loses another segment. Node 1 notices first, and has the only copy of the last one.
func TestDamagedReplicaKeepsWhatTheNextLeaderHasLost(t *testing.T) {
	c := startPlaced(t)
	c.create("t", map[string]string{"min.insync.replicas": "1", "segment.ms": "1"}, 1, 2)
	sealed := func(node int32) []string {
		names, err := filepath.Glob(filepath.Join(c.folder(node, "t"), "*.log"))
		require.NoError(t, err)
		return names[:len(names)-1]
	}
	for i, value := range []string{"first", "second", "third"} {
		c.Write("t", 0, value)
		kit.Eventually(t, kit.ClusterTimeout, "the segment is sealed", func() bool {
			return len(sealed(1)) > i && len(sealed(2)) > i
		})
	}
	require.Zero(t, c.Node(1).Stop())
	require.NoError(t, os.Remove(sealed(1)[1]))
	require.Zero(t, c.Node(2).Stop())
	c.Start(2)
	require.NoError(t, os.Remove(sealed(2)[2]))
	c.Start(1)
	kit.Eventually(t, kit.ClusterTimeout, "an election names the hole", func() bool {
		stdout, _, _ := c.Node(3).CLI("", "cluster", "elect", "t", "--dry-run")
		return strings.Contains(stdout, "lacks one or more segments from offset")
	})
	require.True(t, c.stores(1, "t", "third"))
	require.True(t, c.stores(2, "t", "second"))
}
