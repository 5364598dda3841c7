package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

func TestSecondLossKeepsTheRecoveredOffsets(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	groups := []string{"a", "b", "c"} // one for each coordinator
	old := startSite(t, 1, store)
	old.create("t", 1)
	old.fill("t", 1, 2, "old")
	for _, id := range groups {
		old.commit(id, "t", 0, 4)
	}
	old.run("tier", "flush")
	old.KillAll()

	s := startSite(t, 3, store)
	s.recover("--execute")
	require.Len(t, filesIn(t, dir, "offsets-"), 2*len(groups), "every coordinator has written its offsets")
	s.refused("strandline tier resume", "topic", "delete", "t")
	s.fill("t", 1, 3, "new")
	kit.Eventually(t, kit.ClusterTimeout, "the new records are uploaded", func() bool {
		return s.tier("t").Partitions[0].RemoteEndOffset == 5
	})
	s.KillAll()

	s = startSite(t, 1, store)
	s.recover("--execute")
	for _, id := range groups {
		require.Equal(t, map[string]string{"t-0": "2 note"}, s.offsets(id), id)
	}
	s.run("tier", "resume")
	s.run("topic", "delete", "t")
}
