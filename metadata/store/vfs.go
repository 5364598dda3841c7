package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"strandline/internal/background"
	"strandline/internal/disk"
)

// fsAdapter implements Pebble's vfs.FS, and Pebble compares it by pointer. Each file is written
// sequentially by one goroutine, and the adapter tracks the write position.
type fsAdapter struct {
	disk  disk.FS
	dir   string // the DB's folder
	phase *atomic.Int32
	// fatal handles a failed write to the log or to the DB's folder, and does not
	// return. Pebble would otherwise panic, with inconsistent locks or on one of
	// its own goroutines.
	fatal func(err error)
	// background is Config.Background.
	background bool
	retries    retryPacer
}

// Phases of a DB.
const (
	phaseOpening int32 = iota
	phaseRunning
	phaseClosing
)

var _ vfs.FS = (*fsAdapter)(nil)

func isWALFile(name string) bool { return strings.HasSuffix(name, ".log") }

// checkWALError treats a write-ahead log error as fatal while the DB is running. During open and close it just returns
// err.
func (a *fsAdapter) checkWALError(name string, err error) error {
	if err != nil && a.phase.Load() == phaseRunning {
		a.fatal(fmt.Errorf("writing the log %s: %w", name, err))
	}
	return err
}

// isPebbleMarkerFile reports whether name is a Pebble marker, whose name identifies the
// current version of another file.
func isPebbleMarkerFile(name string) bool { return strings.HasPrefix(path.Base(name), "marker.") }

// syncMarkerFolder syncs the parent folder if name is a Pebble marker file. The file that a marker names must be
// durable before the marker is created, and a new marker must be durable before the old marker is removed. Pebble syncs
// only once, at the end, which is safe only if directory changes reach the disk in order.
func (a *fsAdapter) syncMarkerFolder(name string) error {
	if !isPebbleMarkerFile(name) {
		return nil
	}
	return (&dir{fs: a, name: path.Dir(name)}).Sync()
}

// Create replaces an existing file instead of truncating it, because a checkpoint may hold a hard link to that file.
func (a *fsAdapter) Create(name string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	if path.Ext(name) == ".sst" && a.phase.Load() == phaseRunning {
		// Pebble holds its lock while it reports a failure, but not here, so commits go on during the pause.
		time.Sleep(a.retries.pause(time.Now()))
	}
	if err := a.syncMarkerFolder(name); err != nil {
		return nil, err
	}
	for {
		f, err := a.disk.Create(name)
		if err == nil {
			return a.wrapFile(f), nil
		}
		if errors.Is(err, os.ErrExist) {
			if err = a.disk.Remove(name); err == nil || errors.Is(err, os.ErrNotExist) {
				continue
			}
		}
		if isWALFile(name) {
			err = a.checkWALError(name, err)
		}
		return nil, err
	}
}

func (a *fsAdapter) wrapFile(f disk.File) vfs.File {
	if isWALFile(f.Name()) {
		return &logFile{file: file{File: f}, fs: a}
	}
	return &file{File: f}
}

func (a *fsAdapter) Link(oldname, newname string) error { return a.disk.Link(oldname, newname) }

func (a *fsAdapter) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := a.disk.OpenReadOnly(name)
	return a.finishOpen(f, err, opts)
}

func (a *fsAdapter) OpenReadWrite(
	name string, _ vfs.DiskWriteCategory, opts ...vfs.OpenOption,
) (vfs.File, error) {
	f, err := a.disk.Open(name)
	if errors.Is(err, os.ErrNotExist) {
		f, err = a.disk.Create(name)
	}
	return a.finishOpen(f, err, opts)
}

func (a *fsAdapter) finishOpen(f disk.File, err error, opts []vfs.OpenOption) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	out := a.wrapFile(f)
	for _, o := range opts {
		o.Apply(out)
	}
	return out, nil
}

func (a *fsAdapter) OpenDir(name string) (vfs.File, error) {
	info, err := a.disk.Stat(name)
	if err != nil {
		return nil, err
	}
	if !info.Dir {
		return nil, &fs.PathError{Op: "open-dir", Path: name, Err: os.ErrInvalid}
	}
	return &dir{fs: a, name: name}, nil
}

func (a *fsAdapter) Remove(name string) error {
	if err := a.syncMarkerFolder(name); err != nil {
		return err
	}
	var err error
	remove := func() { err = a.disk.Remove(name) }
	if a.background {
		background.RunAtLowPriority(remove) // Pebble has no hook to lower the priority of the goroutine that deletes
	} else {
		remove()
	}
	return err
}

func (a *fsAdapter) RemoveAll(name string) error          { return a.disk.RemoveAll(name) }
func (a *fsAdapter) Rename(oldname, newname string) error { return a.disk.Rename(oldname, newname) }

// ReuseForWrite recycles an old write-ahead log file. That is safe because checkpoints copy log files and hard-link
// only tables.
func (a *fsAdapter) ReuseForWrite(
	oldname, newname string, _ vfs.DiskWriteCategory,
) (vfs.File, error) {
	if err := a.disk.Rename(oldname, newname); err != nil {
		return nil, a.checkWALError(newname, err)
	}
	f, err := a.disk.Open(newname)
	if err != nil {
		return nil, a.checkWALError(newname, err)
	}
	return a.wrapFile(f), nil
}

func (a *fsAdapter) MkdirAll(dir string, _ os.FileMode) error { return a.disk.MkdirAll(dir) }
func (a *fsAdapter) Lock(name string) (io.Closer, error)      { return a.disk.Lock(name) }
func (a *fsAdapter) List(dir string) ([]string, error)        { return ListFiles(a.disk, dir) }
func (a *fsAdapter) PathBase(name string) string              { return path.Base(name) }
func (a *fsAdapter) PathJoin(elem ...string) string           { return path.Join(elem...) }
func (a *fsAdapter) PathDir(name string) string               { return path.Dir(name) }
func (a *fsAdapter) Unwrap() vfs.FS                           { return nil }

func (a *fsAdapter) Stat(name string) (vfs.FileInfo, error) {
	info, err := a.disk.Stat(name)
	if err != nil {
		return nil, err
	}
	return fileInfo{name: path.Base(name), info: info}, nil
}

func (a *fsAdapter) GetDiskUsage(name string) (vfs.DiskUsage, error) {
	u, err := a.disk.Usage(name)
	if err != nil {
		return vfs.DiskUsage{}, err
	}
	free, total := uint64(max(u.FreeBytes, 0)), uint64(max(u.TotalBytes, 0))
	return vfs.DiskUsage{AvailBytes: free, TotalBytes: total, UsedBytes: total - min(free, total)}, nil
}

// file is a disk.File with a position each for reading and writing.
type file struct {
	disk.File
	readAt, writeAt int64
}

func (f *file) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	n, err := f.File.ReadAt(p, f.readAt)
	f.readAt += int64(n)
	if n > 0 && errors.Is(err, io.EOF) {
		err = nil
	}
	return n, err
}

func (f *file) Write(p []byte) (int, error) {
	n, err := f.File.WriteAt(p, f.writeAt)
	f.writeAt += int64(n)
	return n, err
}

func (f *file) Stat() (vfs.FileInfo, error) {
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	return fileInfo{name: path.Base(f.Name()), info: disk.Info{Bytes: size}}, nil
}

// Sync only calls SyncData, because file names are made durable by syncing their directory.
func (f *file) Sync() error { return f.SyncData() }

func (f *file) SyncTo(int64) (fullSync bool, err error) { return true, f.SyncData() }

func (f *file) Preallocate(_, _ int64) error { return nil }

func (f *file) Prefetch(_ int64, _ int64) error { return nil }

func (f *file) Fd() uintptr {
	fd, ok := f.File.Fd()
	if !ok {
		return vfs.InvalidFd
	}
	return fd
}

// logFile is a file of Pebble's write-ahead log.
type logFile struct {
	file
	fs *fsAdapter
}

func (f *logFile) Write(p []byte) (int, error) {
	n, err := f.file.Write(p)
	return n, f.fs.checkWALError(f.Name(), err)
}

func (f *logFile) Sync() error     { return f.fs.checkWALError(f.Name(), f.file.Sync()) }
func (f *logFile) SyncData() error { return f.fs.checkWALError(f.Name(), f.file.SyncData()) }
func (f *logFile) Close() error    { return f.fs.checkWALError(f.Name(), f.file.Close()) }

func (f *logFile) SyncTo(n int64) (bool, error) {
	full, err := f.file.SyncTo(n)
	return full, f.fs.checkWALError(f.Name(), err)
}

func (f *logFile) Stat() (vfs.FileInfo, error) {
	info, err := f.file.Stat()
	return info, f.fs.checkWALError(f.Name(), err)
}

// dir is an open folder, which supports only syncing.
type dir struct {
	fs   *fsAdapter
	name string
}

// Sync makes the folder's entries durable. A failure to sync the DB's own folder is fatal, unless the DB is closing.
func (d *dir) Sync() error {
	err := d.fs.disk.SyncDir(d.name)
	if err != nil && d.name == d.fs.dir && d.fs.phase.Load() != phaseClosing {
		d.fs.fatal(fmt.Errorf("syncing the folder %s: %w", d.name, err))
	}
	return err
}

func (d *dir) SyncData() error                 { return d.Sync() }
func (d *dir) SyncTo(int64) (bool, error)      { return false, nil }
func (d *dir) Close() error                    { return nil }
func (d *dir) Stat() (vfs.FileInfo, error)     { return d.fs.Stat(d.name) }
func (d *dir) Preallocate(_, _ int64) error    { return nil }
func (d *dir) Prefetch(_ int64, _ int64) error { return nil }
func (d *dir) Fd() uintptr                     { return vfs.InvalidFd }

func (d *dir) Read([]byte) (int, error)           { return 0, d.refuse("read") }
func (d *dir) ReadAt([]byte, int64) (int, error)  { return 0, d.refuse("read") }
func (d *dir) Write([]byte) (int, error)          { return 0, d.refuse("write") }
func (d *dir) WriteAt([]byte, int64) (int, error) { return 0, d.refuse("write") }

func (d *dir) refuse(op string) error {
	return &fs.PathError{Op: op, Path: d.name, Err: os.ErrInvalid}
}

type fileInfo struct {
	name string
	info disk.Info
}

func (i fileInfo) Name() string           { return i.name }
func (i fileInfo) Size() int64            { return i.info.Bytes }
func (i fileInfo) ModTime() time.Time     { return i.info.Modified }
func (i fileInfo) IsDir() bool            { return i.info.Dir }
func (i fileInfo) Sys() any               { return nil }
func (i fileInfo) DeviceID() vfs.DeviceID { return vfs.DeviceID{} }

func (i fileInfo) Mode() os.FileMode {
	if i.info.Dir {
		return os.ModeDir | 0o755
	}
	return 0o644
}
