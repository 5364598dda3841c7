package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// otherUsersPerm are the permission bits of users outside the owner's group.
const otherUsersPerm fs.FileMode = 0o007

// PrivateOS is OS, but creates files and folders in dir without rights for other users.
func PrivateOS(dir string) FS { return osFS{private: filepath.Clean(dir) + "/"} }

func (o osFS) permissionsFor(name string, mode fs.FileMode) fs.FileMode {
	if o.private != "" && strings.HasPrefix(filepath.Clean(name)+"/", o.private) {
		return mode &^ otherUsersPerm
	}
	return mode
}

// MakePrivate removes other users' permissions from dir and everything in it. dir need not exist.
func MakePrivate(dir string) error {
	var failed error
	_ = filepath.WalkDir(dir+"/", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Type() == fs.ModeSymlink {
			return nil // opening the directory reports what cannot be read
		}
		if info, err := entry.Info(); err == nil && info.Mode()&otherUsersPerm != 0 {
			failed = errors.Join(failed, os.Chmod(name, info.Mode()&^otherUsersPerm))
		}
		return nil
	})
	return failed
}
