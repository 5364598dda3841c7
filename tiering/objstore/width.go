package objstore

import (
	"errors"
	"sync"
	"time"
)

const (
	// widthMin is how many bodies of one verb may go at once on any link.
	widthMin = 8
	// fastFactor times GuardConfig.MinBytesPerSecond is the speed of a body that shows
	// room for more.
	fastFactor = 8
)

// width fits the number of bodies in flight to the link. A distant store needs many
// streams, but on a slow link many streams would all miss their deadlines. A width
// narrows the limit of a verb by occupying some of its slots.
type width struct {
	slots chan struct{}

	mu    sync.Mutex
	limit int // the slots that requests should have
	held  int // the slots that are occupied to narrow the limit
}

func newWidth(slots chan struct{}) *width {
	w := &width{slots: slots, limit: min(widthMin, cap(slots))}
	for ; w.held < cap(slots)-w.limit; w.held++ {
		slots <- struct{}{}
	}
	return w
}

// adapt widens a verb's limit after a fast body, and narrows it after one that came near
// its deadline.
func (g *Guard) adapt(verb Verb, bytes int64, took time.Duration, err error) {
	switch w := g.widths[verb]; {
	case w == nil:
	case errors.Is(err, ErrStalled) || took > g.deadline(bytes)/3:
		w.move(-2)
	case err == nil && float64(bytes) > took.Seconds()*fastFactor*float64(g.cfg.MinBytesPerSecond):
		w.move(2)
	}
}

func (w *width) move(by int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.limit = min(max(w.limit+by, widthMin), cap(w.slots))
	for ; w.held > cap(w.slots)-w.limit; w.held-- {
		<-w.slots
	}
}

// keeps reports whether the width takes over the slot of a request that has ended. A nil
// width takes none.
func (w *width) keeps() bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.held >= cap(w.slots)-w.limit {
		return false
	}
	w.held++
	return true
}

// share is how many parts one upload may have in flight. It is half of the limit, so that
// an upload that hangs leaves room for others.
func (w *width) share() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(w.limit, widthMin) / 2
}
