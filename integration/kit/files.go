package kit

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"
)

// Files returns the size of every file below dir whose name ends in suffix, by its
// path relative to dir. A running server may be changing the folder: a file or
// folder that disappears during the walk is left out, and a missing dir is empty.
// Any goroutine may call it.
func Files(t testing.TB, dir, suffix string) map[string]int64 {
	t.Helper()
	sizes, err := fileSizes(os.DirFS(dir), suffix)
	if err != nil {
		t.Errorf("walking %s: %v", dir, err)
	}
	return sizes
}

// FileBytes is the sum of the sizes that Files returns.
func FileBytes(t testing.TB, dir, suffix string) (total int64) {
	t.Helper()
	for _, size := range Files(t, dir, suffix) {
		total += size
	}
	return total
}

func fileSizes(root fs.FS, suffix string) (map[string]int64, error) {
	sizes := map[string]int64{}
	err := fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && strings.HasSuffix(path, suffix) {
			var info fs.FileInfo
			if info, err = d.Info(); err == nil {
				sizes[path] = info.Size()
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return sizes, err
}
