package disk

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// trackedBytes ends within a page.
const trackedBytes = 64<<10 + 100

func newTrackedFile(t *testing.T, w *openWatcher) File {
	f, err := OS().Create(filepath.Join(t.TempDir(), "f"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = f.Close() })
	w.track(f)
	fd, _ := f.Fd()
	if _, err := allPagesCached(fd, 0, 1); err != nil || !loadsOnlyForReaders(fd) {
		t.Skip("this kernel or file system cannot support the proof")
	}
	_, err = f.WriteAt(make([]byte, trackedBytes), 0)
	require.NoError(t, err)
	require.True(t, AsWritten(f, 0, trackedBytes))
	return f
}

func evict(t *testing.T, f File) {
	require.NoError(t, f.SyncData())
	fd, _ := f.Fd()
	require.NoError(t, unix.Fadvise(int(fd), 0, 0, unix.FADV_DONTNEED))
	if cached, _ := allPagesCached(fd, trackedBytes-1, 1); cached {
		t.Skip("this file system does not evict pages")
	}
}

func readOwn(t *testing.T, name string) {
	_, err := ReadFile(OS(), name)
	require.NoError(t, err)
}

func readForeign(t *testing.T, name string) {
	_, err := os.ReadFile(name)
	require.NoError(t, err)
}

func TestPagesFromTheDiskAreNotAsWritten(t *testing.T) {
	for name, load := range map[string]func(t *testing.T, f File){
		"nothing":          func(*testing.T, File) {},
		"a read":           func(_ *testing.T, f File) { _, _ = f.ReadAt(make([]byte, 1), trackedBytes-1) },
		"a preload":        func(_ *testing.T, f File) { f.Preload(0, trackedBytes) },
		"a truncation":     func(_ *testing.T, f File) { _ = f.Truncate(trackedBytes - 1) },
		"a vectored write": func(_ *testing.T, f File) { _, _ = f.WriteV([][]byte{{1}, {2}}, trackedBytes) },
		"another handle":   func(t *testing.T, f File) { readOwn(t, f.Name()) },
		"another program":  func(t *testing.T, f File) { readForeign(t, f.Name()) },
		"another program, before an own open": func(t *testing.T, f File) {
			readForeign(t, f.Name())
			readOwn(t, f.Name())
		},
		"another name": func(t *testing.T, f File) {
			require.NoError(t, OS().Link(f.Name(), f.Name()+".link"))
			readOwn(t, f.Name()+".link")
		},
		"an append": func(_ *testing.T, f File) {
			f.Origin().writtenAt.Add(-int64(appendLookAfter))
			_, _ = f.WriteAt([]byte{1}, trackedBytes)
		},
		"sendfile": func(t *testing.T, f File) {
			null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
			require.NoError(t, err)
			defer null.Close()
			_, err = Sendfile(int(null.Fd()), f, 0, trackedBytes)
			require.NoError(t, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newTrackedFile(t, opens)
			evict(t, f)
			load(t, f)
			require.False(t, AsWritten(f, trackedBytes-2, 1))
		})
	}
}

func TestOwnUseKeepsPagesAsWritten(t *testing.T) {
	f := newTrackedFile(t, opens)
	require.NoError(t, f.SyncData())
	require.NoError(t, f.Close())
	readOwn(t, f.Name())
	again, err := OS().Open(f.Name())
	require.NoError(t, err)
	defer again.Close()
	again.Origin().writtenAt.Add(-int64(time.Hour))
	_, err = again.WriteAt([]byte{1}, trackedBytes)
	require.NoError(t, err)
	require.True(t, AsWritten(again, 0, trackedBytes+1))

	_, err = again.WriteAt([]byte{1}, 0)
	require.NoError(t, err)
	require.False(t, AsWritten(again, 0, 1), "the file is not append-only")
}

func TestOwnOpenExcusesOnlyItsOwnEvent(t *testing.T) {
	f := newTrackedFile(t, opens)
	opens.endOwnOpen(opens.beginOwnOpen(f.Name())) // as if the open had failed
	readForeign(t, f.Name())
	require.False(t, AsWritten(f, 0, 1))

	f = newTrackedFile(t, opens)
	readForeign(t, f.Name())
	own, err := OS().Open(f.Name()) // the kernel would merge both events
	require.NoError(t, err)
	require.NoError(t, own.Close())
	require.False(t, AsWritten(f, 0, 1))
}

func TestFileThatTakesATrackedNameIsNotAsWritten(t *testing.T) {
	f := newTrackedFile(t, opens)
	require.NoError(t, os.WriteFile(f.Name()+".new", []byte{1}, 0o600))
	require.NoError(t, os.Rename(f.Name()+".new", f.Name()))
	other, err := OS().Open(f.Name())
	require.NoError(t, err)
	defer other.Close()
	require.False(t, AsWritten(other, 0, 1))
}

func TestWatchesAreBoundedAndEndWithTheirFiles(t *testing.T) {
	w := &openWatcher{limit: func() int { return 2 }}
	oldest, renamed, removed := newTrackedFile(t, w), newTrackedFile(t, w), newTrackedFile(t, w)
	defer unix.Close(w.inotify)
	require.False(t, AsWritten(oldest, 0, 1))
	require.True(t, AsWritten(renamed, 0, 1))

	require.NoError(t, os.Rename(renamed.Name(), renamed.Name()+".deleted"))
	require.NoError(t, removed.Close())
	require.NoError(t, os.Remove(removed.Name()))
	w.readEvents()
	require.Empty(t, w.byName)
	require.Empty(t, w.byWatch)
	require.Zero(t, w.byAge.Len())

	f := newTrackedFile(t, w)
	w.applyLocked(-1, unix.IN_Q_OVERFLOW)
	require.False(t, AsWritten(f, 0, 1), "events were lost")
}

func TestUnwatchedFileIsNotAsWritten(t *testing.T) {
	f, err := OS().Create(filepath.Join(t.TempDir(), "f"))
	require.NoError(t, err)
	defer f.Close()
	(&openWatcher{limit: func() int { return 0 }}).track(f)
	_, err = f.WriteAt([]byte{1}, 0)
	require.NoError(t, err)
	TrackOrigin(f) // too late
	require.False(t, AsWritten(f, 0, 1))
	require.False(t, AsWritten(MemoryFile("f", []byte{1}), 0, 1))
}
