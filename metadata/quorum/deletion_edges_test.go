package quorum

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

func TestOnlyTheNewestSnapshotAndThoseBeingReadStay(t *testing.T) {
	id := func(index int) string { return fmt.Sprintf("%020d-%020d", index, 1) }
	s := snapshotStore{fs: disktest.NewCrash(1), dir: "/snapshots", readers: map[string]int{id(1): 1}}
	for _, folder := range []string{"/snapshots", "/snapshots/" + id(1), "/snapshots/" + id(2), "/snapshots/" + id(3)} {
		require.NoError(t, disk.EnsureDir(s.fs, folder))
	}
	s.removeOldSnapshots()
	ids, err := s.ids()
	require.NoError(t, err)
	require.Equal(t, []string{id(3), id(1)}, ids)
	s.release(id(1))
	ids, err = s.ids()
	require.NoError(t, err)
	require.Equal(t, []string{id(3)}, ids)
}
