package objstore

import (
	"context"
	"io"
	"sync"
	"time"
)

// hedgeCheckInterval is how often an unanswered GET checks whether to send a duplicate. The check repeats because other
// GETs may meanwhile supply the latency samples or the budget that hedgeRule requires.
const hedgeCheckInterval = 25 * time.Millisecond

// hedger is a hedgeRule with a lock, shared by all GETs of a Guard.
type hedger struct {
	mu   sync.Mutex
	rule hedgeRule
}

func (h *hedger) recordSent() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rule.recordSent()
}

func (h *hedger) recordResponse(latency time.Duration, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rule.recordResponse(latency, err)
}

func (h *hedger) tryHedge(waited time.Duration) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.rule.tryHedge(waited)
}

func (h *hedger) tryRepeatBody(idle time.Duration) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.rule.tryRepeatBody(idle)
}

// getResponse is the outcome of a GET whose body is still unread. The attempt has not ended yet.
type getResponse struct {
	attempt *attempt
	body    io.ReadCloser // nil with an error
	err     error
}

// get sends a GET, and sends a duplicate if the response is late (O8). It returns the winning attempt, which takes over
// the concurrency slot of first. The losing attempt has ended by then.
func (r *guardReader) get(ctx context.Context, first *attempt, bytes int64) getResponse {
	g, answers := r.g, make(chan getResponse, 2)
	send := func(ctx context.Context, a *attempt) {
		body, err := g.inner.Get(ctx, r.key, r.off, r.n)
		if err == nil {
			a.watchdog.pause()
		}
		g.hedger.recordResponse(time.Since(a.start), err)
		answers <- getResponse{a, body, a.classifyError(err)}
	}
	g.hedger.recordSent()
	go send(ctx, first)
	check := time.NewTicker(hedgeCheckInterval)
	defer check.Stop()
	for {
		select {
		case only := <-answers:
			return only
		case <-check.C:
		}
		if ctx.Err() == nil && len(answers) == 0 && g.hedger.tryHedge(time.Since(first.start)) {
			// The duplicate GET bypasses the concurrency limit, so that it does not queue behind prefetches.
			ctx, second := g.beginAttemptWithoutSlot(r.ctx, VerbGet, r.key, bytes)
			go send(ctx, second)
			won := firstResponse(first, second, answers)
			g.cfg.Metrics.countHedge(won.attempt == second)
			return won
		}
	}
}

// firstResponse returns the earlier response, unless that is a failure of the hedged
// GET. It cancels the other attempt and waits for its end.
func firstResponse(first, second *attempt, answers <-chan getResponse) getResponse {
	won, loser := <-answers, second
	if won.attempt == second {
		if won.err != nil {
			second.end(won.err)
			return <-answers
		}
		loser = first
		first.slot = false
		second.slot = true
	}
	loser.watchdog.cancel(context.Canceled)
	if lost := <-answers; lost.err == nil {
		_ = lost.body.Close()
	}
	loser.end(context.Canceled)
	return won
}
