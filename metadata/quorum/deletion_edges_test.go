package quorum

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

func TestOnlyTheNewestSnapshotAndThoseBeingReadStay(t *testing.T) {
	s := snapshotStore{fs: disktest.NewCrash(1), dir: "/snapshots", readers: map[string]int{"1": 1}}
	for _, folder := range []string{"/snapshots", "/snapshots/1", "/snapshots/2", "/snapshots/3"} {
		require.NoError(t, disk.EnsureDir(s.fs, folder))
	}
	s.removeOldSnapshots()
	ids, err := s.ids()
	require.NoError(t, err)
	require.Equal(t, []string{"3", "1"}, ids)
	s.release("1")
	ids, err = s.ids()
	require.NoError(t, err)
	require.Equal(t, []string{"3"}, ids)
}
