package keystore

import (
	"os"
	"time"

	"golang.org/x/sync/singleflight"
)

// rereadWait is how long a connection waits for its files, whose disk may hang.
const rereadWait = time.Second

// OpenClient is Open for a client, which no Set polls. It reads its files again for each connection, because a table
// writer or a consumer can outlive its certificate. Files that do not load leave the old contents in use (K1).
func OpenClient(settings Settings) (*Store, error) {
	s, err := Open(settings)
	if err != nil {
		return nil, err
	}
	if canReread(settings.KeyStore, settings.TrustStore) {
		s.rereader = &rereader{read: s.reread}
	}
	return s, nil
}

// canReread reports whether the stores have a file, and none is a pipe, which gives its bytes only once.
func canReread(stores ...Source) (hasFile bool) {
	for _, store := range stores {
		if store.Location == "" {
			continue
		}
		if info, err := os.Stat(store.Location); err != nil || !info.Mode().IsRegular() {
			return false
		}
		hasFile = true
	}
	return hasFile
}

func (s *Store) reread() {
	old := s.current.Load()
	if renewed, err := loadStores(old.settings, old); err == nil {
		s.current.Store(renewed)
	}
}

// rereader lets concurrent connections share one read, so that none pile up on a disk that hangs.
type rereader struct {
	read    func()
	reading singleflight.Group
}

// await returns once the files have been read, or after rereadWait.
func (r *rereader) await() {
	done := r.reading.DoChan("", func() (any, error) {
		r.read()
		return nil, nil
	})
	select {
	case <-done:
	case <-time.After(rereadWait):
	}
}
