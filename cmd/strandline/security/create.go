package security

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// createMissingFiles writes the files that do not exist in dir yet, with owner-only permissions, and returns their
// paths.
func createMissingFiles(dir string, files []file) (written []string, err error) {
	for _, f := range files {
		path := filepath.Join(dir, f.name)
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
			if err != nil {
				return written, err
			}
			continue
		}
		if err := createAtomically(path, f.content); err != nil {
			return written, err
		}
		written = append(written, path)
	}
	return written, nil
}

// createAtomically writes a temporary file and hard-links it to path. Unlike a rename, the link fails if another run
// has already created path.
func createAtomically(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".new-")
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Link(f.Name(), path)
	}
	return errors.Join(err, os.Remove(f.Name()))
}
