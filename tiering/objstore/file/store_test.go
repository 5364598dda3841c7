package file_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/file"
	"strandline/tiering/objstore/objstoretest"
)

func open(t *testing.T, fs disk.FS, dir string) *file.Store {
	t.Helper()
	s := file.Open(file.Config{FS: fs, Dir: dir})
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func TestSuiteOnRealFiles(t *testing.T) {
	objstoretest.Run(t, objstoretest.Options{}, func(t *testing.T) objstore.Store {
		return open(t, disk.OS(), t.TempDir()+"/tier")
	})
}

func TestSuiteOnCrashDisk(t *testing.T) {
	objstoretest.Run(t, objstoretest.Options{}, func(t *testing.T) objstore.Store {
		return open(t, disktest.NewCrash(1), "/var/tier")
	})
}

// vanishingFolders answers as MkdirAll does when others make a folder and remove it again during the call.
type vanishingFolders struct {
	disk.FS

	races int // how many more calls fail
}

func (v *vanishingFolders) MkdirAll(dir string) error {
	if v.races == 0 {
		return v.FS.MkdirAll(dir)
	}
	v.races--
	return &os.PathError{Op: "mkdir", Path: dir, Err: syscall.EEXIST}
}

func TestPutSurvivesAVanishingFolder(t *testing.T) {
	fs := &vanishingFolders{FS: disk.OS()}
	s := open(t, fs, t.TempDir())
	fs.races = 3
	require.NoError(t, putOne(s, "folder/object"))
	_, err := s.Head(t.Context(), "folder/object")
	require.NoError(t, err)
}

// MkdirAll says "exists" of a link whose target is missing, as on a disk that is not mounted.
func TestPutBelowABrokenLinkIsNotReportedAsExisting(t *testing.T) {
	dir := t.TempDir()
	s := open(t, disk.OS(), dir)
	require.NoError(t, os.Symlink(filepath.Join(dir, "missing"), filepath.Join(dir, "folder")))
	require.ErrorIs(t, putOne(s, "folder/object"), objstore.ErrUnavailable)

	linkAsRoot := open(t, disk.OS(), filepath.Join(dir, "folder"))
	require.ErrorIs(t, putOne(linkAsRoot, "object"), objstore.ErrUnavailable)
}

func TestReadOnlyStoreChangesNothing(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "a"), []byte("one"), 0o600))
	s := file.Open(file.Config{FS: disk.OS(), Dir: dir, ReadOnly: true})
	info, err := s.Head(t.Context(), "a")
	require.NoError(t, err)
	require.EqualValues(t, 3, info.Bytes)
	require.ErrorIs(t, putOne(s, "b"), objstore.ErrAccess)
	require.ErrorIs(t, s.Delete(t.Context(), "a"), objstore.ErrAccess)
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, entries, 1)
	require.NoError(t, s.Close())
}

func TestListReadsNoFolderAboveItsPrefix(t *testing.T) {
	fault := disktest.NewFault(disktest.NewCrash(1), nil)
	s := open(t, fault, "/var/tier")
	require.NoError(t, putOne(s, "topics/a/0/one"))
	require.NoError(t, putOne(s, "topics/b/0/two"))
	fault.SetInjector(func(op disktest.Op) error {
		if op.Kind == disktest.OpList && op.Name == "/var/tier/topics" {
			return disktest.ErrInjected
		}
		return nil
	})
	for prefix, want := range map[string][]string{
		"topics/a/":      {"topics/a/0/one"},
		"topics/b/0/t":   {"topics/b/0/two"},
		"topics/c/":      nil,
		"topics/a/../b/": nil,
	} {
		var keys []string
		for info, err := range s.List(t.Context(), prefix, "") {
			require.NoError(t, err, prefix)
			keys = append(keys, info.Key)
		}
		require.Equal(t, want, keys, prefix)
	}
}

// A folder that cannot be used is said by every call, until it can.
func TestFolderThatCannotBeUsedYet(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "tier")
	require.NoError(t, os.WriteFile(dir, []byte("in the way"), 0o600))
	s := open(t, disk.OS(), dir)
	err := putOne(s, "a/1")
	require.ErrorIs(t, err, objstore.ErrNoBucket)
	require.ErrorContains(t, err, "remote.store.url")
	_, err = s.Head(t.Context(), "a/1")
	require.ErrorIs(t, err, objstore.ErrNoBucket, "nothing is said to be missing")
	require.NoError(t, os.Remove(dir))
	require.NoError(t, putOne(s, "a/1"))
	require.NoError(t, s.Close())

	for i, failed := int64(0), true; failed; i++ {
		failed = false
		fault := disktest.NewFault(disktest.NewCrash(1), nil)
		fault.SetInjector(func(disktest.Op) error {
			if fault.Calls() == i+1 {
				failed = true
				return disktest.ErrInjected
			}
			return nil
		})
		s := open(t, fault, "/var/tier")
		fault.SetInjector(nil)
		require.NoError(t, putOne(s, "a/1"), "call %d of the start failed", i)
		require.NoError(t, s.Close())
		if i == 0 {
			require.True(t, failed)
		}
	}
}

func TestARefusedFileKeepsNoOther(t *testing.T) {
	s := open(t, disktest.NewFault(disktest.NewCrash(1), func(op disktest.Op) error {
		if op.Kind == disktest.OpRemove && op.Name == "/var/tier/held" {
			return os.ErrPermission
		}
		return nil
	}), "/var/tier")
	keys := []string{"held", "later"}
	for _, key := range keys {
		require.NoError(t, putOne(s, key))
	}
	err := s.Delete(t.Context(), keys...)
	require.ErrorIs(t, err, objstore.ErrAccess)
	require.Equal(t, []string{"later"}, objstore.DeletedKeys(keys, err))
	_, err = s.Head(t.Context(), "later")
	require.ErrorIs(t, err, objstore.ErrNotFound)
}

func TestALazyStoreLeavesOnlyItsObjects(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "tier")
	cfg := file.Config{FS: disk.OS(), Dir: dir, Lazy: true}
	s := file.Open(cfg)
	require.NoError(t, objstore.Probe(t.Context(), s))
	_, err := s.Head(t.Context(), "a/1")
	require.ErrorIs(t, err, objstore.ErrNotFound)
	require.NoDirExists(t, dir)
	require.NoError(t, putOne(s, "a/1"))
	require.NoError(t, s.Delete(t.Context(), "a/1"))
	require.NoError(t, s.Close())
	require.NoDirExists(t, dir)

	s = file.Open(cfg)
	require.NoError(t, putOne(s, "a/1"))
	require.NoError(t, s.Close())
	s = file.Open(cfg)
	_, err = s.Head(t.Context(), "a/1")
	require.NoError(t, err)
	require.NoError(t, putOne(s, "a/2"))
	require.NoError(t, os.RemoveAll(dir))
	require.ErrorIs(t, objstore.Probe(t.Context(), s), objstore.ErrNoBucket, "a store in use does not vanish in silence")
	require.NoError(t, s.Close())
}

func TestAPageOfAListingExaminesOnlyItsOwnFiles(t *testing.T) {
	fault := disktest.NewFault(disktest.NewCrash(1), nil)
	s := open(t, fault, "/var/tier")
	for name := 'a'; name <= 'z'; name++ {
		require.NoError(t, putOne(s, "folder/"+string(name)))
	}
	var examined []string
	fault.SetInjector(func(op disktest.Op) error {
		if filepath.Dir(op.Name) == "/var/tier/folder" {
			examined = append(examined, filepath.Base(op.Name))
		}
		return nil
	})
	for info, err := range s.List(t.Context(), "folder/", "folder/k") {
		require.NoError(t, err)
		if info.Key == "folder/m" {
			break
		}
	}
	require.Equal(t, []string{"k", "l", "m"}, examined)
}
