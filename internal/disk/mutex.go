package disk

import "sync"

// synctestLocks is set once, by UseSynctestLocks, before the first Mutex is used.
var synctestLocks bool

// UseSynctestLocks makes goroutines that wait for a Mutex or RWMutex "durably blocked", as testing/synctest defines it.
// With a plain sync.Mutex, a slow disk call under the lock would stop the fake clock. Call it before any lock is used.
// Locks must then not be shared between synctest bubbles.
func UseSynctestLocks() { synctestLocks = true }

// Mutex is a sync.Mutex for locks that are held while doing or waiting for disk I/O. See UseSynctestLocks.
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

// RWMutex is a sync.RWMutex for locks that are held while doing or waiting for disk I/O.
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
