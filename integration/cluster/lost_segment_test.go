package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/integration/kit"
)

// A replica whose log was compacted reports no loss. It then loses a rewritten segment, and copies it from its peers
// before it leads again.
func TestLostCompactedSegment(t *testing.T) {
	const alarm = "records are missing"
	t.Parallel()
	c := newKeyedCluster(t, 3)
	for _, s := range c.Nodes {
		s.Set("leader.imbalance.check.interval.seconds", "1")
	}
	c.Start()
	k := c.topic("keys", "cleanup.policy=compact", "remote.storage.enable=false")
	id := c.Leader("keys", 0)
	node := c.Node(id)
	folder := filepath.Join(node.Dir, "logs", "keys-0")
	startAndLead := func() {
		c.Start(id)
		c.AwaitInSync("keys")
		kit.Eventually(t, kit.ClusterTimeout, "the node leads again", func() bool { return c.Leader("keys", 0) == id })
	}
	for i := range 100 { // the first keys are overwritten later
		k.put(fmt.Sprint("key-", i), strings.Repeat("x", 330))
	}
	require.Zero(t, node.Stop())
	require.FileExists(t, filepath.Join(folder, locallog.InventoryName))

	startAndLead()
	k.overwrite(4)
	k.awaitCompacted()
	require.Zero(t, node.Stop())
	startAndLead()
	require.Zero(t, node.Stop())
	require.NotContains(t, node.Log(), alarm)

	segments, err := filepath.Glob(filepath.Join(folder, "*.log"))
	require.NoError(t, err)
	require.NoError(t, os.Remove(segments[2]))
	startAndLead()
	require.Contains(t, node.Log(), alarm)
	k.records()
}
