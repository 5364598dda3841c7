package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// The cluster runs the last release when it loses two machines. One of them returns afterwards, still on that release.
func TestForcingTheQuorumOnDisksOfTheLastRelease(t *testing.T) {
	t.Parallel()
	old, found := kit.EarlierBuild(t, kit.PreviousRelease)
	if !found {
		t.Skip("this checkout lacks the last release")
	}
	c := kit.NewCluster(t, 3, map[string]string{"remote.store.url": "file://" + t.TempDir()})
	survivor, observer := c.Node(3), c.Add(nil)
	for _, s := range c.Nodes {
		s.Build = old
	}
	c.Start()
	c.CreateTopic("t", 4, 4)
	c.AwaitInSync("t")
	for p := range int32(4) {
		c.Write("t", p, "before")
	}
	c.Node(2).Kill() // from here on, node 3 has each committed entry
	c.CreateTopic("last", 1, 1)
	c.Wipe(1)
	survivor.Kill()
	says := func(text string) {
		kit.Eventually(t, kit.ClusterTimeout, text, func() bool {
			output, _ := survivor.ForceQuorum("--without", "1,2")
			return strings.Contains(output, text)
		})
	}
	says("would become the only voter") // the last release says how far its metadata has got
	observer.Kill()
	for _, s := range []*kit.Server{c.Node(1), survivor, observer} {
		s.Build = ""
	}
	observer.Spawn()
	says("would become the only voter")
	output, code := survivor.ForceQuorum("--without", "1,2", "--execute")
	require.Zero(t, code, output)
	c.Start(3, 1)
	require.NoError(t, observer.AwaitReady(kit.ClusterTimeout))

	rejoin := filepath.Join(c.Node(2).Dir, "metadata", "rejoin")
	exitsSaying(t, c.Node(2), 3, "touch "+rejoin)
	require.NoError(t, os.WriteFile(rejoin, nil, 0o600))
	c.Node(2).Build = ""
	c.Start(2)
	for line := range strings.Lines(output) {
		if step, printed := strings.CutPrefix(strings.TrimSpace(line), "strandline "); printed {
			kit.Eventually(t, kit.ClusterTimeout, step, func() bool {
				_, _, code := survivor.CLI("", strings.Fields(step)...)
				return code == 0
			})
		}
	}
	for p := range int32(4) {
		c.Write("t", p, "after")
		require.Equal(t, []string{"before", "after"}, c.Read("t", p, 2))
	}
	awaitQuorumMembers(t, c, 3, "[1 2 3] [4]")
}
