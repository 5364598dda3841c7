package file

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path"
	"regexp"
	"strings"

	"strandline/internal/disk"
	"strandline/tiering/objstore"
)

// tmpFolder holds, for each open store, a folder of temporary files and a lock
// file beside it with the suffix lockSuffix.
const (
	tmpFolder  = objstore.ReservedPrefix + "tmp"
	lockSuffix = ".lock"
)

// tempDirName matches the name of a tempDir. Other programs can leave files beside those folders.
var tempDirName = regexp.MustCompile(`^[0-9a-f]{16}$`)

// tempDir is the temporary folder of one open store.
type tempDir struct {
	fs   disk.FS
	dir  string
	lock io.Closer
}

// newTempDir makes a temporary folder under an unused name.
func newTempDir(fs disk.FS, root string) (i *tempDir, err error) {
	for range 3 {
		i, err = tryTempDir(fs, root)
		if !errors.Is(err, disk.ErrLocked) && !errors.Is(err, os.ErrNotExist) {
			break
		}
		// Retry: before this process had its lock, a concurrent Open mistook the lock file for a stale one, or a Close
		// removed the empty tmpFolder.
	}
	return i, err
}

func tryTempDir(fs disk.FS, root string) (*tempDir, error) {
	var id [8]byte
	_, _ = rand.Read(id[:])
	i := &tempDir{fs: fs, dir: path.Join(root, tmpFolder, hex.EncodeToString(id[:]))}
	if err := fs.MkdirAll(path.Dir(i.dir)); err != nil {
		return nil, err
	}
	var err error
	if i.lock, err = fs.Lock(i.dir + lockSuffix); err != nil {
		return nil, err
	}
	err = fs.MkdirAll(i.dir)
	// Sync the temporary folder's parents, so that the next Open can detect a crash.
	for _, dir := range []string{path.Dir(i.dir), root} {
		if err == nil {
			err = fs.SyncDir(dir)
		}
	}
	if err != nil {
		return nil, errors.Join(err, i.lock.Close())
	}
	return i, nil
}

func (t *tempDir) close() error {
	err := t.fs.RemoveAll(t.dir)
	return errors.Join(err, ignoreMissing(t.fs.Remove(t.dir+lockSuffix)), t.lock.Close())
}

func ignoreMissing(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

// removeStaleTempDirs removes the temporary folders that are not locked, and reports
// whether there were any.
func removeStaleTempDirs(fs disk.FS, root string) (bool, error) {
	tmp := path.Join(root, tmpFolder)
	names, err := fs.List(tmp)
	if err != nil {
		return false, ignoreMissing(err)
	}
	found := false
	seen := map[string]bool{}
	for _, name := range names {
		id := strings.TrimSuffix(name, lockSuffix)
		if seen[id] || !tempDirName.MatchString(id) {
			continue
		}
		seen[id] = true
		dir := path.Join(tmp, id)
		lock, err := fs.Lock(dir + lockSuffix)
		if errors.Is(err, disk.ErrLocked) {
			continue
		}
		if err != nil {
			return found, err
		}
		found = true
		err = errors.Join(fs.RemoveAll(dir), ignoreMissing(fs.Remove(dir+lockSuffix)), lock.Close())
		if err != nil {
			return found, err
		}
	}
	return found, nil
}

// lostFound is the directory that fsck uses at the top of a file system. It is skipped, because only root may read it.
const lostFound = "lost+found"

// mayHoldObjects reports whether a name in the root can be an object or a folder of objects.
func mayHoldObjects(name string) bool {
	return !strings.HasPrefix(name, objstore.ReservedPrefix) && name != lostFound
}

// removeAllEmptyFolders removes all empty folders below the root.
func (s *Store) removeAllEmptyFolders() error {
	names, err := s.fs.List(s.root)
	if err != nil {
		return err
	}
	for _, name := range names {
		if mayHoldObjects(name) {
			if err := s.pruneFolder(path.Join(s.root, name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// pruneFolder recursively removes the empty folders in dir, and then dir itself if it is empty.
func (s *Store) pruneFolder(dir string) error {
	info, err := s.fs.Stat(dir)
	if err != nil || !info.Dir {
		return ignoreMissing(err)
	}
	names, err := s.fs.List(dir)
	if err != nil {
		return ignoreMissing(err)
	}
	for _, name := range names {
		if err := s.pruneFolder(path.Join(dir, name)); err != nil {
			return err
		}
	}
	if len(names) == 0 {
		_ = s.fs.Remove(dir)
		return nil
	}
	if names, err = s.fs.List(dir); err == nil && len(names) == 0 {
		_ = s.fs.Remove(dir)
	}
	return nil
}
