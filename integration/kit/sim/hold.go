package sim

import (
	"sync/atomic"
	"time"
)

// holdWaitMax is how long a Hold waits for its step.
const holdWaitMax = 3 * time.Second

// hold stops the first goroutine that reaches a named step.
type hold struct {
	step          string
	taken         atomic.Bool
	reached, over chan struct{}
}

// holdAt ends the process's hold. Unless step is empty, it begins the next one and waits
// until that is reached.
func (p *process) holdAt(step string) {
	next := &hold{step: step, reached: make(chan struct{}), over: make(chan struct{})}
	if old := p.hold.Swap(next); old != nil {
		close(old.over)
	}
	if step == "" {
		return
	}
	select {
	case <-next.reached:
	case <-time.After(holdWaitMax):
	}
}

func (p *process) onStep(step string) {
	p.awaitTrap(step)
	h := p.hold.Load()
	if h == nil || h.step != step || h.taken.Swap(true) {
		return
	}
	p.logger.Info("HELD at " + step)
	close(h.reached)
	select {
	case <-h.over:
	case <-p.ctx.Done():
	}
}
