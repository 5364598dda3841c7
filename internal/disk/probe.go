package disk

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path"
)

// ProbeSpace tests whether the given number of files can be created in dir, and the given bytes written to the last
// one. It detects limits that Usage does not show, such as quotas. It removes its files, and those left by an
// interrupted call.
func ProbeSpace(fs FS, dir string, files int, bytes int64) (err error) {
	name := func(i int) string { return path.Join(dir, fmt.Sprintf("probe.%d%s", i, tempSuffix)) }
	remove := func() (err error) {
		for i := range files {
			if e := fs.Remove(name(i)); !errors.Is(e, os.ErrNotExist) {
				err = errors.Join(err, e)
			}
		}
		return err
	}
	if err := remove(); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	for i := range files {
		f, err := fs.Create(name(i))
		if err != nil {
			return err
		}
		if i == files-1 {
			err = writeRandom(f, bytes)
		}
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// writeRandom writes bytes that a file system cannot compress. It syncs them,
// because NFS reports a quota only then.
func writeRandom(f File, bytes int64) error {
	chunk := make([]byte, min(bytes, 256<<10))
	_, _ = rand.Read(chunk) // never fails
	for at := int64(0); at < bytes; at += int64(len(chunk)) {
		if _, err := f.WriteAt(chunk[:min(int64(len(chunk)), bytes-at)], at); err != nil {
			return err
		}
	}
	return f.SyncData()
}
