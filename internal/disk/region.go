package disk

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"syscall"
)

// Handle is a file shared by reference count: the last Release closes it, so
// that truncation, deletion or eviction of a file never pulls it away from a
// response being sent.
type Handle struct {
	file       File
	refs       atomic.Int64
	unreadable atomic.Bool
	failed     atomic.Pointer[error]
	// onClose, if set, is called after the file was closed.
	onClose func(error)
	// lingersIn is set by HandleCache.ReleaseOwnerRefs, before it releases its reference.
	lingersIn *HandleCache
	// pool is set by MemoryPool.Region.
	pool *MemoryPool
}

// NewHandle takes ownership of f and returns a handle with one reference.
// onClose may be nil; it is called once with the result of closing f, and
// ErrUnreadable where a Region could not be read or Fail was called.
func NewHandle(f File, onClose func(error)) *Handle {
	h := &Handle{file: f, onClose: onClose}
	h.refs.Store(1)
	return h
}

// File returns the file; valid while the caller holds a reference.
func (h *Handle) File() File { return h.file }

// Acquire takes a reference. It returns false if the last reference has already been released.
func (h *Handle) Acquire() bool {
	for {
		n := h.refs.Load()
		if n <= 0 {
			return false
		}
		if h.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// ErrUnreadable tells that bytes of a file could not be read. The rest of its disk may be sound.
var ErrUnreadable = errors.New("the file could not be read")

// Fail records a read error that cannot be returned to a client any more. The
// first cause is kept.
func (h *Handle) Fail(cause error) {
	h.unreadable.Store(true)
	h.failed.CompareAndSwap(nil, &cause)
}

// Failed returns the cause that Fail was given, nil where it was not called.
func (h *Handle) Failed() error {
	if cause := h.failed.Load(); cause != nil {
		return *cause
	}
	return nil
}

// ClearFailure makes Failed return nil again, once the file's owner has dealt with the cause.
func (h *Handle) ClearFailure() { h.failed.Store(nil) }

// Release gives a reference back; the last one closes the file.
func (h *Handle) Release() {
	switch n := h.refs.Add(-1); {
	case n == 0:
		err := h.file.Close()
		if h.lingersIn != nil {
			h.lingersIn.lingering.Add(-1)
		}
		if h.unreadable.Load() {
			err = errors.Join(ErrUnreadable, h.Failed(), err)
		}
		if h.onClose != nil {
			h.onClose(err)
		}
	case n < 0:
		panic("disk: Handle released more often than acquired")
	}
}

// Region is a range of a shared file. Its holder owns one reference of its Handle
// and must call Release exactly once.
type Region struct {
	Handle   *Handle
	Position int64
	Bytes    int64
	// Resident is true if the bytes were written, read or seen in the page cache so recently that they are assumed to be
	// there. Sending them should then not block on the disk.
	Resident bool
	// Deleted, if not nil, becomes true when the owner deletes the file. The Region then keeps its disk space taken.
	Deleted *atomic.Bool
	// Verifier, if not nil, says that nobody has checked the bytes. They may be sent only while AsWritten is true of them,
	// or after they have passed it.
	Verifier Verifier
}

// Verifier checks a Region's bytes on behalf of the file's owner, who learns of a failure.
type Verifier interface {
	// Verify takes the Region, a copy of it in memory, or a part that holds whole units of the file's format.
	Verify(r Region) error
}

// ReadAt fills p with the region's bytes from off (relative to the region). EIO gives ErrUnreadable, and the file's
// owner learns of it through Handle.Failed.
func (r Region) ReadAt(p []byte, off int64) (int, error) {
	if off >= r.Bytes {
		return 0, io.EOF
	}
	short := false
	if rest := r.Bytes - off; int64(len(p)) > rest {
		p, short = p[:rest], true
	}
	n, err := r.Handle.file.ReadAt(p, r.Position+off)
	if n < len(p) {
		r.Handle.unreadable.Store(true)
	}
	if errors.Is(err, syscall.EIO) {
		r.Handle.Fail(err)
		return n, fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	if err == nil && short {
		err = io.EOF
	}
	return n, err
}

// InMemory returns the bytes of a region of a MemoryFile. They are valid until Release, and must not be changed.
func (r Region) InMemory() ([]byte, bool) {
	m, ok := r.Handle.file.(memoryFile)
	if !ok || r.Position+r.Bytes > int64(len(m.data)) {
		return nil, false
	}
	return m.data[r.Position:][:r.Bytes], true
}

// Release gives back the region's reference.
func (r Region) Release() { r.Handle.Release() }
