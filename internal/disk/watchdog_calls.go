package disk

import (
	"path"
	"time"
)

// Remove and RemoveAll are not watched. Each is many system calls, and may take long on
// a healthy disk.

func (w *Watchdog) open(name string, open func(string) (File, error)) (File, error) {
	d := w.dirOf(name)
	defer d.beginCall().end()
	f, err := open(name)
	if err != nil || d == nil {
		return f, err
	}
	return &watchedFile{File: f, dir: d, prompt: w.isPrompt(path.Dir(name))}, nil
}

// Create implements FS, as do the methods below.
func (w *Watchdog) Create(name string) (File, error) { return w.open(name, w.FS.Create) }

func (w *Watchdog) Open(name string) (File, error) { return w.open(name, w.FS.Open) }

func (w *Watchdog) OpenReadOnly(name string) (File, error) { return w.open(name, w.FS.OpenReadOnly) }

func (w *Watchdog) Rename(oldName, newName string) error {
	defer w.dirOf(newName).beginCall().end()
	return w.FS.Rename(oldName, newName)
}

func (w *Watchdog) Link(oldName, newName string) error {
	defer w.dirOf(newName).beginCall().end()
	return w.FS.Link(oldName, newName)
}

func (w *Watchdog) List(dir string) ([]string, error) {
	defer w.dirOf(dir).beginCall().end()
	return w.FS.List(dir)
}

func (w *Watchdog) Stat(name string) (Info, error) {
	defer w.dirOf(name).beginCall().end()
	return w.FS.Stat(name)
}

func (w *Watchdog) SetModified(name string, t time.Time) error {
	defer w.dirOf(name).beginCall().end()
	return w.FS.SetModified(name, t)
}

func (w *Watchdog) MkdirAll(dir string) error {
	defer w.dirOf(dir).beginCall().end()
	return w.FS.MkdirAll(dir)
}

func (w *Watchdog) SyncDir(dir string) error {
	d := w.dirOf(dir)
	defer d.recordSync(time.Now())
	defer d.beginSync(w.isPrompt(dir)).end()
	return w.FS.SyncDir(dir)
}

func (w *Watchdog) Usage(dir string) (Usage, error) {
	defer w.dirOf(dir).beginCall().end()
	return w.FS.Usage(dir)
}

type watchedFile struct {
	File
	dir    *watchedDir
	prompt bool // see WatchdogConfig.Prompt
}

func (f *watchedFile) ReadAt(p []byte, off int64) (int, error) {
	defer f.dir.beginCall().end()
	return f.File.ReadAt(p, off)
}

func (f *watchedFile) Preload(off, n int64) {
	defer f.dir.beginCall().end()
	f.File.Preload(off, n)
}

func (f *watchedFile) WriteAt(p []byte, off int64) (int, error) {
	defer f.dir.beginCall().end()
	return f.File.WriteAt(p, off)
}

func (f *watchedFile) WriteV(bufs [][]byte, off int64) (int, error) {
	defer f.dir.beginCall().end()
	return f.File.WriteV(bufs, off)
}

func (f *watchedFile) Truncate(size int64) error {
	defer f.dir.beginCall().end()
	return f.File.Truncate(size)
}

func (f *watchedFile) SyncData() error {
	defer f.dir.synced.Store(true)
	defer f.dir.recordSync(time.Now())
	defer f.dir.beginSync(f.prompt).end()
	return f.File.SyncData()
}
