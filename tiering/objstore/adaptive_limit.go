package objstore

import (
	"errors"
	"sync"
	"time"
)

const (
	// uploadConcurrencyMin is the lowest concurrency limit for each kind of upload request, however slow the network is.
	uploadConcurrencyMin = 8
	// An upload faster than fastUploadFactor times GuardConfig.MinBytesPerSecond raises the limit on parallel uploads.
	fastUploadFactor = 8
)

// adaptiveLimit adapts the number of parallel uploads to the network. A distant store needs many streams, but on a slow
// link they would all miss their deadlines. It lowers the concurrency by holding some slots of the uploads' semaphore.
type adaptiveLimit struct {
	slots chan struct{}

	mu    sync.Mutex
	limit int // the number of slots that requests may use
	held  int // slots that adaptiveLimit itself occupies, to enforce limit
}

func newAdaptiveLimit(slots chan struct{}) *adaptiveLimit {
	w := &adaptiveLimit{slots: slots, limit: min(uploadConcurrencyMin, cap(slots))}
	for ; w.held < cap(slots)-w.limit; w.held++ {
		slots <- struct{}{}
	}
	return w
}

// adaptConcurrency raises a verb's concurrency after a fast upload, and lowers it
// after an upload that came near its deadline.
func (g *Guard) adaptConcurrency(verb Verb, bytes int64, took time.Duration, err error) {
	switch w := g.adaptiveLimits[verb]; {
	case w == nil:
	case errors.Is(err, ErrStalled) || took > g.timeoutForBodySize(bytes)/3:
		w.adjust(-2)
	case err == nil && float64(bytes) > took.Seconds()*fastUploadFactor*float64(g.cfg.MinBytesPerSecond):
		w.adjust(2)
	}
}

func (a *adaptiveLimit) adjust(delta int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.limit = min(max(a.limit+delta, uploadConcurrencyMin), cap(a.slots))
	for ; a.held > cap(a.slots)-a.limit; a.held-- {
		<-a.slots
	}
}

// retainsSlot reports whether a finished request's slot stays occupied, to lower the
// concurrency. It is false for a nil receiver.
func (a *adaptiveLimit) retainsSlot() bool {
	if a == nil {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.held >= cap(a.slots)-a.limit {
		return false
	}
	a.held++
	return true
}

// partsPerUpload is how many parts one upload may have in flight. It is half of the
// limit, so that an upload that hangs leaves room for others.
func (a *adaptiveLimit) partsPerUpload() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return max(a.limit, uploadConcurrencyMin) / 2
}
