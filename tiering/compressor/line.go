package compressor

import (
	"slices"
	"sync"
	"time"

	"strandline/internal/chans"
)

// line orders the patient jobs by their arrival. With n free slots, the first n may work (Z8).
type line struct {
	mu     sync.Mutex
	places []place
}

// place stands for a job in the line. It gets a signal when the job's turn may have come.
type place chan struct{}

func (l *line) join() place {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := make(place, 1)
	l.places = append(l.places, p)
	return p
}

func (l *line) leave(p place) {
	l.mu.Lock()
	l.places = slices.DeleteFunc(l.places, func(other place) bool { return other == p })
	l.mu.Unlock()
	l.wake()
}

// wake makes each waiting job check for its turn.
func (l *line) wake() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.places {
		chans.Signal(p)
	}
}

func (l *line) jobsAhead(p place) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Index(l.places, p)
}

// awaitTurn waits until a job may work, or proceed fails.
func (l *line) awaitTurn(p place, freeSlots func() int, proceed func() error) error {
	for {
		if err := proceed(); err != nil {
			return err
		}
		if l.jobsAhead(p) < freeSlots() {
			return nil
		}
		select {
		case <-p:
		case <-time.After(waitCheckInterval):
		}
	}
}
