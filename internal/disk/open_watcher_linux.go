package disk

import (
	"cmp"
	"container/list"
	"encoding/binary"
	"errors"
	"os"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// opens is the process's watcher. It has no goroutine: whoever relies on a PageOrigin reads the events first.
var opens = &openWatcher{limit: sync.OnceValue(shareOfWatches)}

// openWatcher ends the PageOrigin of a file that another program opens, or that is renamed or removed.
//
// inotify does not say who opened a file, so the watcher expects one event for each of this process's opens. The kernel
// merges equal events. That hides a foreign open only if it falls into one of those system calls.
type openWatcher struct {
	// limit bounds the watched files. Beyond it the oldest goes, which is the most likely to have left the page cache.
	limit func() int

	mu      sync.Mutex // never held while waiting for a disk
	inotify int        // valid once byName is set
	byName  map[string]*PageOrigin
	byWatch map[int32]*PageOrigin
	byAge   list.List                          // of *PageOrigin, oldest first
	events  [64 * unix.SizeofInotifyEvent]byte // the events of a file have no name, and so one size
}

// shareOfWatches leaves three quarters of the user's watches to other programs.
func shareOfWatches() int {
	const smallestDefault = 8192 // for a sandbox that hides the setting
	text, _ := os.ReadFile("/proc/sys/fs/inotify/max_user_watches")
	watches, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return cmp.Or(watches, smallestDefault) / 4
}

func (w *openWatcher) track(f File) {
	o := f.Origin()
	fd, _ := f.Fd()
	if o == nil || w.limit() == 0 || !loadsOnlyForReaders(fd) {
		return
	}
	if size, err := f.Size(); err != nil || size > 0 {
		return
	}
	id := idOf(fd)
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.startLocked() {
		return
	}
	w.readEventsLocked()
	w.forgetLocked(w.byName[f.Name()])
	if w.byAge.Len() >= w.limit() {
		w.forgetLocked(w.byAge.Front().Value.(*PageOrigin))
	}
	// This path names the very file, and the kernel resolves it without the disk.
	path := "/proc/self/fd/" + strconv.Itoa(int(fd))
	watch, err := unix.InotifyAddWatch(w.inotify, path, unix.IN_OPEN|unix.IN_MOVE_SELF)
	if err != nil {
		return
	}
	o.name = f.Name()
	o.id = id
	o.watch = int32(watch)
	o.age = w.byAge.PushBack(o)
	w.byName[o.name] = o
	w.byWatch[o.watch] = o
	o.watcher.Store(w)
}

func (w *openWatcher) startLocked() bool {
	if w.byName != nil {
		return true
	}
	fd, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		return false
	}
	w.inotify = fd
	w.byName = map[string]*PageOrigin{}
	w.byWatch = map[int32]*PageOrigin{}
	return true
}

func (w *openWatcher) forget(o *PageOrigin) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.forgetLocked(o)
}

func (w *openWatcher) forgetLocked(o *PageOrigin) {
	if !o.holds() {
		return
	}
	o.watcher.Store(nil)
	_, _ = unix.InotifyRmWatch(w.inotify, uint32(o.watch)) // a removed file has lost its watch already
	delete(w.byName, o.name)
	delete(w.byWatch, o.watch)
	w.byAge.Remove(o.age)
}

// beginOwnOpen returns the origin that a name has, if any. endOwnOpen must then follow the open.
func (w *openWatcher) beginOwnOpen(name string) *PageOrigin {
	w.mu.Lock()
	defer w.mu.Unlock()
	o := w.byName[name]
	if o == nil {
		return nil
	}
	w.readEventsLocked() // an earlier foreign open must not pass for this one
	o.opening++
	o.unseenOpens++
	return o
}

func (w *openWatcher) endOwnOpen(o *PageOrigin) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readEventsLocked()
	o.opening--
	o.unseenOpens = min(o.unseenOpens, o.opening) // a failed or merged open has no event of its own
}

func (w *openWatcher) readEvents() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readEventsLocked()
}

func (w *openWatcher) readEventsLocked() {
	for {
		n, err := unix.Read(w.inotify, w.events[:])
		if errors.Is(err, unix.EAGAIN) {
			return
		}
		if err != nil {
			w.forgetAllLocked()
			return
		}
		for event := w.events[:n]; len(event) > 0; event = event[unix.SizeofInotifyEvent:] {
			w.applyLocked(int32(binary.NativeEndian.Uint32(event)), binary.NativeEndian.Uint32(event[4:]))
		}
	}
}

func (w *openWatcher) applyLocked(watch int32, mask uint32) {
	switch o := w.byWatch[watch]; {
	case mask&unix.IN_Q_OVERFLOW != 0:
		w.forgetAllLocked()
	case o != nil && mask == unix.IN_OPEN && o.unseenOpens > 0:
		o.unseenOpens--
	default:
		w.forgetLocked(o)
	}
}

func (w *openWatcher) forgetAllLocked() {
	for _, o := range w.byWatch {
		w.forgetLocked(o)
	}
}
