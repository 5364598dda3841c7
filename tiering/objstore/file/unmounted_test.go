package file_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/tiering/objstore"
)

// F5
func TestAStoreIsUnmountedOnlyIfItsObjectsAndItsTemporaryFolderAreGone(t *testing.T) {
	fs := disktest.NewCrash(1)
	s := open(t, fs, "/var/tier")
	loseTemporaryFolder := func() {
		require.NoError(t, fs.RemoveAll("/var/tier/.strandline-tmp"))
		require.NoError(t, fs.MkdirAll("/var/tier/.strandline-tmp"))
	}
	loseTemporaryFolder()
	require.NoError(t, putOne(s, "a/1"), "a new store is empty")
	loseTemporaryFolder()
	require.NoError(t, putOne(s, "a/2"), "the objects are there")
	require.NoError(t, fs.RemoveAll("/var/tier/a"))
	require.NoError(t, putOne(s, "a/3"), "the store was only emptied")

	require.NoError(t, fs.RemoveAll("/var/tier/a"))
	loseTemporaryFolder()
	require.ErrorContains(t, putOne(s, "a/4"), "mount its disk")
	require.NoError(t, putOne(open(t, fs, "/var/tier"), "a/4"), "a restart ends it")
}

// F5
func TestOtherFilesInABareMountPointAreNoObjects(t *testing.T) {
	fs := disktest.NewCrash(1)
	s := open(t, fs, "/var/tier")
	require.NoError(t, putOne(s, "a/1"))
	require.NoError(t, fs.RemoveAll("/var/tier"))
	for _, leftover := range []string{".strandline-tmp", "notes"} {
		require.NoError(t, fs.MkdirAll("/var/tier/"+leftover))
	}
	require.NoError(t, fs.MkdirAll("/var/tier/a"))
	foreign, err := fs.Create("/var/tier/about")
	require.NoError(t, err)
	require.NoError(t, foreign.Close())
	require.ErrorContains(t, putOne(s, "a/2"), "mount its disk")
}

// F5. An interrupted Put may have made its key's folders in the mount point.
func TestAnUnmountAtEachStepOfAPutIsNoticed(t *testing.T) {
	for step, interrupted := 0, true; interrupted; step++ {
		crash := disktest.NewCrash(1)
		fs := disktest.NewFault(crash, nil)
		s := open(t, fs, "/var/tier")
		require.NoError(t, putOne(s, "a/b/1"))
		calls := 0
		fs.SetInjector(func(disktest.Op) error {
			if calls++; calls == step+1 {
				require.NoError(t, crash.RemoveAll("/var/tier"))
				require.NoError(t, crash.MkdirAll("/var/tier/.strandline-tmp"))
			}
			return nil
		})
		_ = putOne(s, "a/b/2")
		fs.SetInjector(nil)
		if interrupted = calls > step; interrupted {
			require.ErrorContains(t, putOne(s, "a/b/3"), "mount its disk", "step %d", step)
		} else {
			require.Greater(t, step, 5)
		}
	}
}

func TestAStoreThatWroteNothingLeavesItsMountPointEmpty(t *testing.T) {
	fs := disktest.NewCrash(1)
	require.NoError(t, fs.MkdirAll("/var/tier"))
	require.NoError(t, open(t, fs, "/var/tier").Close())
	names, err := fs.List("/var/tier")
	require.NoError(t, err)
	require.Empty(t, names)

	first, second := open(t, fs, "/var/tier"), open(t, fs, "/var/tier")
	require.NoError(t, first.Close())
	require.NoError(t, putOne(second, "a/1"))
}

func TestAFileInPlaceOfTheFolderIsAFaultOfTheWholeStore(t *testing.T) {
	root := filepath.Join(t.TempDir(), "tier")
	s := open(t, disk.OS(), root)
	require.NoError(t, putOne(s, "a/1"))
	require.NoError(t, os.RemoveAll(root))
	require.NoError(t, os.WriteFile(root, nil, 0o600))
	require.ErrorIs(t, putOne(s, "a/2"), objstore.ErrNoBucket)
	for _, err := range s.List(t.Context(), "a/", "") {
		require.ErrorIs(t, err, objstore.ErrNoBucket)
	}
}
