package disk

import (
	"sync/atomic"
	"time"
)

// shortageTime is how long a MemoryPool counts as short after its last shortage.
const shortageTime = time.Second

// MemoryPool stands for bounded memory that the responses of all clients share. Its owner keeps the accounts, and
// reports shortages here. The holder of a Region can thus tell whether others need that memory.
type MemoryPool struct {
	// Name says in a log message what the memory is for.
	Name string

	waiters      atomic.Int32
	lastShortage atomic.Pointer[time.Time]
}

// Region returns a Region of data, which is memory of this pool. Its last Release calls free.
func (p *MemoryPool) Region(data []byte, free func()) Region {
	h := NewHandle(MemoryFile(p.Name, data), func(error) { free() })
	h.pool = p
	return Region{Handle: h, Bytes: int64(len(data)), Resident: true}
}

// Pool returns the pool whose memory the region holds, or nil.
func (r Region) Pool() *MemoryPool { return r.Handle.pool }

// NoteShortage records that a reader had to do without memory.
func (p *MemoryPool) NoteShortage() {
	now := time.Now()
	p.lastShortage.Store(&now)
}

// BeginWait records that a reader waits for Regions to be released, until EndWait.
func (p *MemoryPool) BeginWait() { p.waiters.Add(1) }

// EndWait undoes BeginWait.
func (p *MemoryPool) EndWait() {
	p.NoteShortage()
	p.waiters.Add(-1)
}

// Short reports whether a reader lacks memory, or did a moment ago.
func (p *MemoryPool) Short() bool {
	if p.waiters.Load() > 0 {
		return true
	}
	last := p.lastShortage.Load()
	return last != nil && time.Since(*last) < shortageTime
}
