package cluster

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// Only broker 1 has the old records on disk, and it loses that disk right after the switch.
func TestSwitchingTheTierOffLosesNothingThatAReplicaHas(t *testing.T) {
	c := newTiered(t, tierFolder(t.TempDir()))
	c.Start()
	c.CreateTopic(tierTopic, 1, 1, tierSegments)
	c.assign(0, 1)
	c.write(0, 12)
	active := slices.Max(c.localBases(1, 0))
	kit.Eventually(t, kit.ClusterTimeout, "all sealed segments are tiered", func() bool {
		return c.remoteEnds(1)[0] >= active
	})
	c.assign(0, 2, 3, 1)
	require.Positive(t, c.localBases(2, 0)[0])
	switchOff := func() (stderr string, code int) {
		_, stderr, code = c.Node(2).CLI("", "topic", "alter", tierTopic, "--config", "remote.storage.enable=false",
			"--config", "remote.log.delete.on.disable=true")
		return stderr, code
	}

	require.Zero(t, c.Node(1).Stop())
	stderr, code := switchOff()
	require.NotZero(t, code)
	require.Contains(t, stderr, "broker 1 may have the only local copy")
	c.Start(1)
	c.AwaitInSync(tierTopic)

	kit.Eventually(t, kit.ClusterTimeout, "the switch is accepted", func() bool {
		_, code := switchOff()
		return code == 0
	})
	c.Node(1).Kill()
	c.Wipe(1)
	c.Await("broker 1 has left the ISR", func(m *kmsg.MetadataResponse) bool {
		return len(kit.PartitionsOf(m, tierTopic)[0].ISR) == 2
	})
	c.Start(1)
	kit.Eventually(t, kit.ClusterTimeout, "every replica has the whole log on disk", func() bool {
		return !slices.ContainsFunc([]int32{1, 2, 3}, func(node int32) bool {
			return !slices.Contains(c.localBases(node, 0), 0)
		})
	})
	c.assign(0, 3, 1, 2)
	c.requireAllReadable()
}
