package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

func (ti *tiered) requireRefused(node int32, url string, code int) {
	ti.t.Helper()
	s := ti.Node(node)
	s.Set("remote.store.url", url)
	s.Spawn()
	require.Equal(ti.t, code, s.Wait(kit.ClusterTimeout))
	require.Contains(ti.t, s.Log(), "tier move")
}

func (ti *tiered) startOn(url string) {
	ti.t.Helper()
	for _, s := range ti.Nodes {
		s.Set("remote.store.url", url)
	}
	ti.Start()
}

func (ti *tiered) copyTier(from string) (to string) {
	ti.t.Helper()
	to = "file://" + ti.t.TempDir()
	_, stderr, code := ti.Node(1).CLI("", "tier", "move", from, to)
	require.Zero(ti.t, code, stderr)
	return to
}

func TestUnsharedDirectoriesSwitchTheTierOff(t *testing.T) {
	c := newTiered(t, nil)
	for _, s := range c.Nodes {
		s.Set("remote.store.url", "file://"+t.TempDir())
	}
	c.Start()
	c.CreateTopic(tierTopic, 1, 3, tierSegments, "local.retention.bytes=1")
	c.write(0, 9)
	for _, s := range c.Nodes {
		for verb, topic := range map[string]string{"create": "other", "alter": tierTopic} {
			_, stderr, code := s.CLI("", "topic", verb, topic, "--config", "remote.storage.enable=true")
			require.Equal(t, 1, code)
			require.Contains(t, stderr, "tier move")
		}
		out, _, _ := s.CLI("", "tier", "status")
		require.Contains(t, out, "the tier is off")
		require.NotContains(t, s.Log(), "level=ERROR")
	}
	require.Empty(t, c.remoteEnds(1))

	// A rolling restart onto one folder switches it on.
	shared := "file://" + t.TempDir()
	for _, s := range c.Nodes {
		require.Zero(t, s.Stop())
		c.startOn(shared)
	}
	_, stderr, code := c.Node(3).CLI("", "topic", "alter", tierTopic, "--config", "remote.storage.enable=true")
	require.Zero(t, code, stderr)
	c.awaitTrimmed(1, 2, 3)
	c.requireAllReadable()
}

func TestDirectoryTierIsRefusedUnlessShared(t *testing.T) {
	dir := t.TempDir()
	c, own := newTiered(t, tierFolder(dir)), "file://"+dir
	first := c.Node(1)
	first.Set("controller.quorum.voters", "1@"+c.Site(1).Controller)
	c.Start(1)
	c.CreateTopic(tierTopic, 1, 1, tierSegments, "local.retention.bytes=1")
	c.write(0, 9)
	c.awaitTrimmed(1)
	require.Zero(t, first.Stop())
	first.Set("controller.quorum.voters", c.Voters)
	c.Start(1)
	for _, url := range []string{"file://" + t.TempDir(), c.copyTier(own), "mem:"} {
		c.requireRefused(2, url, 2)
	}
	meta, err := os.ReadFile(filepath.Join(first.Dir, "metadata", "meta.properties"))
	require.NoError(t, err)
	require.NotContains(t, string(meta), "strandline.format=2", "a refused join changes nothing")

	// The lone broker moves to a shared store and grows.
	require.Zero(t, first.Stop())
	shared := c.copyTier(own)
	c.startOn(shared)
	c.assign(0, 2, 3, 1)
	c.write(0, 6)
	c.awaitTrimmed(1, 2, 3)

	// One member cannot move alone, but the stopped cluster can.
	require.Zero(t, c.Node(3).Stop())
	c.requireRefused(3, c.copyTier(shared), 3)
	c.KillAll()
	moved := c.copyTier(shared)
	c.startOn(moved)
	c.write(0, 9)
	c.awaitTrimmed(1, 2, 3)
	c.requireAllReadable()

	// A folder that is not mounted is refused even with no running broker to compare with.
	c.KillAll()
	require.NoError(t, os.RemoveAll(strings.TrimPrefix(moved, "file://")))
	for _, s := range c.Nodes {
		s.Spawn()
	}
	kit.Eventually(t, kit.ClusterTimeout, "a broker refuses the empty folder", func() bool {
		return strings.Contains(first.Log()+c.Node(2).Log()+c.Node(3).Log(), "mount the shared folder")
	})
}

func TestDeletingTheTieredTopicsLetsALoneBrokerGrow(t *testing.T) {
	c := newTiered(t, nil)
	lone := c.Node(2) // not the broker that would sweep a shared store
	lone.Set("controller.quorum.voters", "2@"+c.Site(2).Controller)
	lone.Set("remote.object.delete.delay.ms", "3000")
	c.Start(2)
	c.CreateTopic(tierTopic, 1, 1, tierSegments, "local.retention.bytes=1", "remote.storage.enable=true")
	c.write(0, 6)
	c.awaitTrimmed(2)
	_, err := c.admin.DeleteTopic(t.Context(), tierTopic)
	require.NoError(t, err)
	require.Zero(t, lone.Stop())
	lone.Set("controller.quorum.voters", c.Voters)
	c.Start()
	kit.Eventually(t, kit.ClusterTimeout, "the lone broker's objects are gone", func() bool {
		return len(kit.Files(t, filepath.Join(lone.Dir, "data", "tier"), ".seg")) == 0
	})
	for _, s := range c.Nodes {
		require.NotContains(t, s.Log(), "level=ERROR")
	}
}

func TestStoreOfABrokerWithoutControllerListenerNames(t *testing.T) {
	shared := "file://" + t.TempDir()
	c := kit.StartCluster(t, 1, map[string]string{"remote.store.url": shared})
	c.CreateTopic(tierTopic, 1, 1, "remote.storage.enable=true")
	s := c.Add(map[string]string{"process.roles": "broker", "remote.store.url": "file://" + t.TempDir()})
	s.Set("controller.listener.names", "-")
	s.Set("listeners", "PLAINTEXT://"+c.Site(2).Client)
	s.Spawn()
	require.Equal(t, 2, s.Wait(kit.ClusterTimeout))
	require.Contains(t, s.Log(), "tier move")

	s.Set("remote.store.url", shared)
	c.Start(2)
	placedTopic(t, c, "led-by-2", 2, 1)
	require.Zero(t, s.Stop())
}
