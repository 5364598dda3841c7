package rangecache

import (
	"bytes"
	"errors"
	"fmt"

	"strandline/internal/disk"
)

// CreateGuarded is s.Create for bytes that their writer can do without. Its own calls, and the file's ReadAt, WriteAt
// and Close, do not wait for a hanging disk (C13). After a failed WriteAt, only Close may be called.
func (c *Cache) CreateGuarded(s Scratch, size int64) (disk.File, error) {
	var file disk.File
	create := func() (err error) {
		file, err = s.Create(size)
		return err
	}
	if err := c.disk.run(create, func() { _ = file.Close() }); err != nil {
		return nil, err
	}
	return guardedFile{file, &c.disk}, nil
}

type guardedFile struct {
	disk.File
	guard *diskGuard
}

// WriteAt implements io.WriterAt.
func (f guardedFile) WriteAt(p []byte, off int64) (int, error) {
	own := bytes.Clone(p) // a late write outlives this call
	write := func() error {
		_, err := f.File.WriteAt(own, off)
		return err
	}
	if err := f.guard.run(write, nil); err != nil {
		return 0, err
	}
	return len(p), nil
}

// ReadAt fills p, or returns ErrSpool. That tells an upload that the store is not at fault.
func (f guardedFile) ReadAt(p []byte, off int64) (int, error) {
	own := make([]byte, len(p)) // a late read outlives this call
	read := func() error {
		if got, err := f.File.ReadAt(own, off); got < len(own) {
			return err
		}
		return nil
	}
	if err := f.guard.run(read, nil); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrSpool, err)
	}
	return copy(p, own), nil
}

// Close frees the file's space, if need be once the disk answers again.
func (f guardedFile) Close() error {
	err := f.guard.run(f.File.Close, nil)
	if errors.Is(err, errDiskHangs) {
		go func() { _ = f.File.Close() }()
	}
	return err
}
