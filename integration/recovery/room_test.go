package recovery

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRecoveryPastTheLimitLeavesTheStoreAlone(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	old := startSite(t, 1, store)
	old.create("wide", 3)
	old.fill("wide", 3, 1, "old")
	old.flush("wide")
	want := old.records("wide")
	old.KillAll()
	owners := func() []string {
		found, err := filepath.Glob(filepath.Join(dir, "owner", "*"))
		require.NoError(t, err)
		require.NotEmpty(t, found)
		return found
	}
	before := owners()

	store["broker.replicas.max"] = "2"
	s := startSite(t, 1, store)
	s.refused("broker 1 holds 0 and its limit is 2", "tier", "recover")
	s.refused("ulimit -n", "tier", "recover", "--execute")
	require.Equal(t, before, owners())

	s.KillAll()
	s.Node(1).Set("broker.replicas.max", "3")
	s.Start()
	s.recover("--execute")
	require.Equal(t, want, s.records("wide"))
	require.NotEqual(t, before, owners())
}
