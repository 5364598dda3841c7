package node_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/peer"
	"strandline/metadata/node"
)

const (
	oldVersion = "0.16.0-dev+0b3b13a9"
	newVersion = "0.18.0"
	remedy     = "upgrade every node to 0.17 first, or stop all nodes and start each with " + newVersion
)

// running sets the version with which the machines start next.
func running(version string, machines ...*machine) {
	for _, m := range machines {
		m.version = version
	}
}

func TestANodeExitsBesideAnOldReleaseAndAllUpgradeTogether(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		running(oldVersion, a, b, c)
		f.up(a, b, c)
		c.stop()
		running(newVersion, c)
		refused[*node.ConfigError](c, remedy)
		stored, _ := a.Image().Node(3)
		require.Equal(t, oldVersion, stored.Version)

		empty := f.add(4)
		running(newVersion, empty)
		refused[*node.ConfigError](empty, "node 1 runs version "+oldVersion)
		require.Empty(t, empty.properties())

		// Two of three form a quorum, although the third is still registered with the old version.
		a.stop()
		b.crash()
		running(newVersion, a, b)
		f.up(a, c)
		stored, _ = a.Image().Node(2)
		require.Equal(t, oldVersion, stored.Version)
		f.up(b)
	})
}

func TestTheControllerRefusesAnOldRelease(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		running(newVersion, a, b, c)
		f.up(a, b, c)
		before := a.Raft().LastIndex
		empty := f.add(4)
		running(oldVersion, empty)
		refused[*node.ConfigError](empty, remedy)
		require.Equal(t, before, a.Raft().LastIndex)

		c.stop()
		running(oldVersion, c)
		refused[*node.ConfigError](c, "node 3 runs version "+oldVersion)
		running("0.17.0-dev+874e3e9c", c)
		f.up(c)
	})
}

// An old node may start while a new one already waits for its quorum.
func TestAnOldReleaseFormsNoQuorumWithANewOne(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		running(oldVersion, a, b, c)
		f.up(a, b, c)
		for _, m := range f.machines {
			m.stop()
		}
		running(newVersion, a)
		a.spawn()
		time.Sleep(time.Second)
		b.spawn()
		require.ErrorContains(t, a.outcome(), remedy)
		synctest.Wait()
		require.Contains(t, b.Waiting(), "no controller")
	})
}

func TestAnOldReleaseGetsNoRaftStream(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		f.up(a, b, c)
		require.NoError(t, a.DialRaft(2))
		require.True(t, b.KeepsRaftStreamTo(t.Context(), peer.Endpoint{Node: 1, Address: "m1:9093"}))

		self := b.mesh.Self()
		self.Version = oldVersion
		b.mesh.SetSelf(self)
		require.ErrorContains(t, a.DialRaft(2), "too old")
		require.False(t, b.KeepsRaftStreamTo(t.Context(), peer.Endpoint{Node: 1, Address: "m1:9093"}))
	})
}
