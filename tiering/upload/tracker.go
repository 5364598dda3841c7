package upload

import (
	"errors"
	"sync"

	"strandline/metadata/request"
	"strandline/tiering/objstore"
)

// ErrStopped means that an upload has failed after Tracker.Stop.
var ErrStopped = errors.New("the upload was given up")

// Tracker follows all attempts to upload one key, and tells whether an object can still appear there. A cancelled
// request may yet reach the store. But a store shows only whole objects (objstore O1), so none appears unless a driver
// has read the last byte. The zero value is ready. It is safe for concurrent use.
type Tracker struct {
	// OnProgress, if set, is called whenever an attempt has read further than before.
	OnProgress func()

	mu        sync.Mutex
	stopped   bool
	endRead   bool
	stored    bool
	leftovers bool // the key has parts or another object
}

// Stop withholds the object's last byte from now on, unless a driver has it already. The result is final only once Put
// has returned.
func (t *Tracker) Stop() request.UploadOutcome {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopped = true
	switch {
	case t.stored:
		return request.ObjectStored
	case t.endRead || t.leftovers:
		return request.ObjectMayArrive
	}
	return request.ObjectAbsent
}

// Stopped reports whether Stop was called. No further attempt may use the key then.
func (t *Tracker) Stopped() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.stopped
}

// mayReadEnd reports whether a driver may have the object's last byte, and records that it has.
func (t *Tracker) mayReadEnd() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.endRead = t.endRead || !t.stopped
	return t.endRead
}

// attemptEnded records the result of an attempt, and returns its error.
func (t *Tracker) attemptEnded(err error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stored = t.stored || err == nil
	t.leftovers = t.leftovers || errors.Is(err, objstore.ErrExists) || errors.Is(err, objstore.ErrUploadNotAborted)
	if err != nil && t.stopped {
		return ErrStopped
	}
	return err
}
