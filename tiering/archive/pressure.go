package archive

import (
	"errors"
	"slices"
	"time"

	"strandline/tiering/objstore"
)

// behindAge is how long a segment that goes at full speed may take before other uploads should make way.
const behindAge = 5 * time.Second

// IsBehind reports whether segments go at full speed and still wait, as on a narrow link.
func (a *Archiver) IsBehind() bool {
	waits := func(p PartitionStatus) bool {
		return p.Uploading && p.LastError.Text == "" && p.PendingSegments > 0 &&
			a.cfg.Now().Sub(p.OldestPending) > behindAge
	}
	return a.pacer.Rate() == 0 && slices.ContainsFunc(a.Status(), waits)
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
