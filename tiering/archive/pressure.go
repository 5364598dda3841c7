package archive

import (
	"errors"

	"strandline/tiering/objstore"
)

// IsUploading reports whether a worker is busy with a partition whose last upload has not failed. The worker may be
// waiting for the limit on uploads, for its pace or for an encoder.
func (a *Archiver) IsUploading() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.queue.running == 0 {
		return false
	}
	for _, t := range a.tasks {
		if t.running && t.lastErr == nil {
			return true
		}
	}
	return false
}

// AwaitsRoom reports whether segments wait because the store is full.
func (a *Archiver) AwaitsRoom() bool {
	if !a.health.isFull() {
		return false
	}
	segments, _, _ := a.Pending()
	return segments > 0
}

func (h *storeHealth) isFull() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.failsLocked() && (errors.Is(h.putErr, objstore.ErrFull) || errors.Is(h.probeErr, objstore.ErrFull))
}
