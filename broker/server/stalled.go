package server

import (
	"sync"
	"sync/atomic"
	"time"

	"strandline/broker/budget"
)

const (
	// reasonStalledRequest closes a connection whose unfinished request holds memory that others wait for (S9).
	reasonStalledRequest = "stalled_request"

	// A sender is stalled if checksUntilStalled checks pass without one of progressSteps parts of its request. At that
	// rate the request would take over a minute, by which time clients have given up.
	checksUntilStalled = 3
	progressSteps      = 32
	// checksUntilHung is how long a handler may keep memory that others wait for. A write to a hung disk cannot be
	// cancelled, so the budget stops counting it.
	checksUntilHung = 10
)

type requestPhase uint8

const (
	noLease requestPhase = iota
	receiving
	handling
)

// largeRequest is the request for which a connection holds memory. The reader and the reaper share it.
type largeRequest struct {
	lease    budget.Lease
	received atomic.Int64 // bytes since the last step of progress

	mu     sync.Mutex
	phase  requestPhase
	class  budget.Class
	bytes  int
	began  time.Time
	checks int // since the last step of progress
}

func (r *largeRequest) begin(class budget.Class, bytes int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.phase, r.checks = receiving, 0
	r.class, r.bytes = class, bytes
	r.began = time.Now()
	r.received.Store(0)
}

func (r *largeRequest) enter(phase requestPhase) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.phase, r.checks = phase, 0
}

// check records one check. It releases the lease of a hung handler, and reports whether a stalled sender must go.
func (r *largeRequest) check(b *budget.Budget, closed bool) (stalled bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.checks++
	switch r.phase {
	case receiving:
		if r.received.Load() >= int64(r.bytes/progressSteps) {
			r.received.Store(0)
			r.checks = 0
		}
		return !closed && r.checks >= checksUntilStalled && b.Delays(r.class)
	case handling:
		waitsByDesign := r.class == budget.Bucket || r.class == budget.FullDisk
		if (closed || (r.checks >= checksUntilHung && !waitsByDesign)) && b.Delays(r.class) {
			b.Release(&r.lease)
			r.phase = noLease
		}
	}
	return false
}

// reclaimRequestMemory takes memory that others wait for from the requests that make no progress.
func (s *Server) reclaimRequestMemory() {
	if s.budget == nil || s.budget.Used() == 0 {
		return
	}
	var stalled []*conn
	s.mu.Lock()
	for c := range s.conns {
		if c.large.check(s.budget, c.ctx.Err() != nil) {
			stalled = append(stalled, c)
		}
	}
	s.mu.Unlock()
	for _, c := range stalled {
		c.close(reasonStalledRequest)
		if suppressed, ok := s.warnings.AllowWithCount(reasonStalledRequest, warnInterval); ok {
			s.cfg.Logger.Warn("closed a connection that stalled within a request, because others wait for its memory",
				"listener", c.info.Listener, "client", c.info.Remote, "limit", "queued.max.request.bytes",
				"suppressed", suppressed)
		}
	}
}
