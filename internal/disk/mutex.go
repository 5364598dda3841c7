package disk

import "sync"

// synctestLocks is set once, by DurableLocksForTesting, before the first Mutex is used.
var synctestLocks bool

// DurableLocksForTesting makes a goroutine that waits for a Mutex or RWMutex durably
// blocked in the sense of testing/synctest. A wait for a sync.Mutex is not, so a slow
// call under one would stop the fake clock. Call it before any lock is used. No
// lock may then be shared between bubbles.
func DurableLocksForTesting() { synctestLocks = true }

// Mutex is a sync.Mutex that may be held while a call to the disk is under way, either
// the holder's own or one that the holder waits for.
type Mutex struct {
	mu   sync.Mutex
	held chan struct{} // with synctestLocks, this channel is the lock, and mu only guards the field
}

func (m *Mutex) semaphore() chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.held == nil {
		m.held = make(chan struct{}, 1)
	}
	return m.held
}

// Lock behaves like sync.Mutex.Lock.
func (m *Mutex) Lock() {
	if synctestLocks {
		m.semaphore() <- struct{}{}
		return
	}
	m.mu.Lock()
}

func (m *Mutex) Unlock() {
	if synctestLocks {
		<-m.semaphore()
		return
	}
	m.mu.Unlock()
}

// RWMutex is to sync.RWMutex what Mutex is to sync.Mutex.
type RWMutex struct {
	mu sync.RWMutex
	// With synctestLocks, entry and readers replace mu. A writer holds entry; a reader takes it briefly.
	entry   Mutex
	readers sync.WaitGroup
}

// Lock behaves like sync.RWMutex.Lock.
func (m *RWMutex) Lock() {
	if synctestLocks {
		m.entry.Lock()
		m.readers.Wait()
		return
	}
	m.mu.Lock()
}

func (m *RWMutex) Unlock() {
	if synctestLocks {
		m.entry.Unlock()
		return
	}
	m.mu.Unlock()
}

func (m *RWMutex) RLock() {
	if synctestLocks {
		m.entry.Lock()
		m.readers.Add(1)
		m.entry.Unlock()
		return
	}
	m.mu.RLock()
}

func (m *RWMutex) RUnlock() {
	if synctestLocks {
		m.readers.Done()
		return
	}
	m.mu.RUnlock()
}
