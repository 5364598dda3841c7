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
	kit.Eventually(t, kit.ClusterPatience, "the only copy is opened again", func() bool {
		return strings.Contains(c.Node(1).Log(), "replica is online again")
	})
	c.Write("cut", 0, "after")
	c.Write("gone", 0, "after")
	c.AwaitInSync("cut", "gone")
	for _, topic := range []string{"cut", "gone"} {
		kit.Eventually(t, kit.ClusterPatience, "the records are copied", func() bool { return c.stores(1, topic, "before") && c.stores(1, topic, "after") })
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
