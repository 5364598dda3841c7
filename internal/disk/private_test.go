package disk

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func modeOf(t *testing.T, name ...string) fs.FileMode {
	info, err := os.Stat(filepath.Join(name...))
	require.NoError(t, err)
	return info.Mode() &^ (fs.ModeDir | fs.ModeSetgid)
}

// folderWithMode makes a folder that holds the file "records", which every user may read.
func folderWithMode(t *testing.T, mode fs.FileMode, name ...string) string {
	dir := filepath.Join(name...)
	require.NoError(t, os.MkdirAll(dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "records"), nil, 0o600))
	require.NoError(t, os.Chmod(filepath.Join(dir, "records"), 0o644))
	require.NoError(t, os.Chmod(dir, mode))
	return dir
}

func TestOnlyPublicOSCreatesFilesForOtherUsers(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	for files, others := range map[FS]fs.FileMode{OS(): 0, PublicOS(): 0o007} {
		parent := filepath.Join(folderWithMode(t, 0o755, t.TempDir()), "data")
		require.NoError(t, files.MkdirAll(parent+"/logs"))
		require.NoError(t, files.MkdirAll(parent+"/logs/a/b"))
		require.Equal(t, 0o755&(0o770|others), modeOf(t, parent, "logs", "a"))
		require.NoError(t, WriteFileUnsynced(files, parent+"/logs/records", nil))
		require.Equal(t, fs.FileMode(0o755), modeOf(t, parent))
		require.Equal(t, 0o755&(0o770|others), modeOf(t, parent, "logs"))
		require.Equal(t, 0o644&(0o770|others), modeOf(t, parent, "logs", "records"))
	}
}

func TestMakePrivateClosesAFolderAlsoThroughALink(t *testing.T) {
	dir := folderWithMode(t, 0o775, t.TempDir(), "logs")
	require.NoError(t, os.Symlink(dir, dir+"-link"))
	require.NoError(t, MakePrivate(dir+"-link"))
	require.Equal(t, fs.FileMode(0o770), modeOf(t, dir))
	require.NoError(t, MakePrivate(dir+"-missing"))
}

func TestMakePrivateLeavesASharedFolderOpenAndClosesItsEntries(t *testing.T) {
	shared := folderWithMode(t, 0o777|fs.ModeSticky, t.TempDir(), "volume")
	partition := folderWithMode(t, 0o755, shared, "t-0")
	outside := folderWithMode(t, 0o755, t.TempDir(), "outside")
	require.NoError(t, os.Symlink(outside, shared+"/link"))
	require.NoError(t, MakePrivate(shared))
	require.Equal(t, 0o777|fs.ModeSticky, modeOf(t, shared))
	require.Equal(t, fs.FileMode(0o640), modeOf(t, shared, "records"))
	require.Equal(t, fs.FileMode(0o750), modeOf(t, partition))
	require.Equal(t, fs.FileMode(0o755), modeOf(t, outside))
}
