package objstore

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

// A request is reported as hanging after this long without progress. It is not cancelled until the request timeout.
const (
	// headHangTimeout is shorter than hangTimeout because a healthy store answers a HEAD quickly.
	headHangTimeout = 5 * time.Second
	hangTimeout     = 10 * time.Second
	// stallReportTTL is how long a timed-out request is still reported as hanging, so that the report has no gap before
	// its retry is detected as hanging too.
	stallReportTTL = 2 * hangTimeout
)

// stallTracker tracks the requests that the store leaves unanswered.
type stallTracker struct {
	mu      sync.Mutex
	running map[*attempt]struct{}
	cut     map[Verb]stalledRequest // the last timed-out request of each verb
}

type stalledRequest struct {
	key  string
	idle time.Duration
	at   time.Time
}

// hanging returns how long an attempt has made no progress, and whether that is
// too long.
func (a *attempt) hanging() (time.Duration, bool) {
	idle := a.watchdog.idle()
	return idle, idle >= hangTimeout || (a.verb == VerbHead && idle >= headHangTimeout)
}

func (s *stallTracker) begin(a *attempt) {
	// Do not track these verbs: completing a multipart upload can be slow on a healthy store, and cleaning up uploads is
	// optional.
	if a.verb == VerbComplete || a.verb == VerbAbort || a.verb == VerbListUploads {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running[a] = struct{}{}
}

func (s *stallTracker) end(a *attempt, err error) {
	idle, hung := a.hanging()
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, tracked := s.running[a]; !tracked {
		return
	}
	delete(s.running, a)
	last, wasCut := s.cut[a.verb]
	switch {
	case errors.Is(err, ErrStalled), hung && errors.Is(err, ErrUnavailable):
		s.cut[a.verb] = stalledRequest{key: a.key, idle: idle, at: time.Now()}
	case wasCut && last.key == a.key && !errors.Is(err, ErrUnavailable):
		// The store has answered for the key that timed out, so it has recovered. Ignore requests still hanging on old
		// connections.
		clear(s.cut)
		clear(s.running)
	}
}

// Hanging returns an ErrStalled error while some request to the store is making no progress, and nil otherwise. It
// detects a hang within seconds, long before the request's last retry fails.
func (g *Guard) Hanging() error {
	s := &g.stalls
	s.mu.Lock()
	defer s.mu.Unlock()
	for a := range s.running {
		if idle, hung := a.hanging(); hung {
			return g.stalledError(a.verb, a.key, idle)
		}
	}
	for verb, c := range s.cut {
		if time.Since(c.at) < stallReportTTL {
			return g.stalledError(verb, c.key, c.idle)
		}
	}
	return nil
}

func (g *Guard) stalledError(verb Verb, key string, idle time.Duration) error {
	loc := g.Location()
	return &Error{
		Op:       verb,
		Key:      key,
		Endpoint: loc.Endpoint,
		Bucket:   loc.Bucket,
		Class:    ErrStalled,
		Cause:    fmt.Errorf("no answer for %v", idle.Round(100*time.Millisecond)),
		Remedy:   "the store hangs or is overloaded; check it, and the network and proxies on the way to remote.store.endpoint",
	}
}
