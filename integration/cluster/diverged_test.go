package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// The newest backup is far ahead of the others, and both histories write to one partition.
func TestNewestBackupStartsLast(t *testing.T) {
	c := kit.StartCluster(t, 3, nil)
	backups := t.TempDir()
	backUp := func(id int32) {
		require.Zero(t, c.Node(id).Stop())
		require.NoError(t, os.CopyFS(filepath.Join(backups, fmt.Sprint(id)), os.DirFS(c.Node(id).Dir)))
	}
	c.CreateTopic("shared", 1, 3)
	c.CreateTopic("single", 3, 1)
	c.Write("shared", 0, "both")
	s := c.Node(3)
	require.Zero(t, s.Stop()) // so that the older backups do not wait for it
	backUp(1)
	backUp(2)
	c.Start(1, 2, 3)
	c.AwaitInSync("shared", "single")
	c.Write("shared", 0, "given up")
	for p := range int32(3) {
		c.Write("single", p, "only copy")
	}
	for i := range 20 {
		c.CreateTopic(fmt.Sprint("later", i), 1, 3)
	}
	require.Zero(t, s.Stop())
	c.KillAll()
	for _, id := range []int32{1, 2} {
		require.NoError(t, os.RemoveAll(c.Node(id).Dir))
		require.NoError(t, os.Rename(filepath.Join(backups, fmt.Sprint(id)), c.Node(id).Dir))
	}
	c.Start(1, 2)
	c.Write("shared", 0, "restored")

	rejoin := filepath.Join(s.Dir, "metadata", "rejoin")
	exitsSaying(t, s, 3, "touch "+rejoin)
	exitsSaying(t, s, 3, "touch "+rejoin)
	require.NoError(t, os.WriteFile(rejoin, nil, 0o600))
	c.Start(3)
	awaitQuorumMembers(t, c, 3, "[1 2 3] []")
	c.AwaitInSync("shared", "single")
	segment, err := os.ReadFile(filepath.Join(s.Dir, "logs", "shared-0", "00000000000000000000.log"))
	require.NoError(t, err)
	require.Contains(t, string(segment), "restored")
	require.NotContains(t, string(segment), "given up")
	strays, err := filepath.Glob(filepath.Join(s.Dir, "logs", "shared-0.*-stray"))
	require.NoError(t, err)
	require.Len(t, strays, 1)

	s.Kill()
	c.Start(3)
	c.AwaitInSync("shared", "single")
	for _, p := range kit.PartitionsOf(c.Metadata(3), "single") {
		if p.Leader == 3 {
			c.Write("single", p.Partition, "next")
			require.Equal(t, []string{"only copy", "next"}, c.Read("single", p.Partition, 2))
			return
		}
	}
	t.Fatal("node 3 leads no partition")
}
