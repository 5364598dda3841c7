package partition

import (
	"context"
	"fmt"
	"time"
)

// AddWaiter registers w; see Waiter.
func (c *committer) AddWaiter(w *Waiter) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiterSetFor(w)[w] = struct{}{}
}

// RemoveWaiter undoes AddWaiter.
func (c *committer) RemoveWaiter(w *Waiter) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.waiterSetFor(w), w)
}

func (c *committer) waiterSetFor(w *Waiter) map[*Waiter]struct{} {
	if w.follower {
		return c.mu.followerWaiters
	}
	if !w.roles {
		return c.mu.waiters
	}
	if c.mu.roleWaiters == nil {
		c.mu.roleWaiters = map[*Waiter]struct{}{}
	}
	return c.mu.roleWaiters
}

func (c *committer) wakeWaiters() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wakeWaitersLocked()
}

func (c *committer) wakeWaitersLocked() {
	wakeAll(c.mu.waiters)
	wakeAll(c.mu.followerWaiters)
	wakeAll(c.mu.roleWaiters)
	c.cfg.OnChange()
}

func wakeAll(waiters map[*Waiter]struct{}) {
	for w := range waiters {
		if w.Once {
			delete(waiters, w)
		}
		if w.Notify != nil {
			w.Notify()
			continue
		}
		select {
		case w.C <- struct{}{}:
		default: // a wake-up is already pending
		}
	}
}

// awaitAsLeader waits until obstacle returns nil. It fails if this replica stops leading in r's leader epoch.
func (c *committer) awaitAsLeader(ctx context.Context, r *role, obstacle func() error) error {
	w := NewWaiter()
	c.AddWaiter(w)
	defer c.RemoveWaiter(w)
	for {
		why := obstacle()
		if epoch, leads := c.Leading(); !leads || epoch != r.LeaderEpoch {
			return c.wrap(ErrNotLeader, nil)
		}
		if why == nil {
			return nil
		}
		select {
		case <-w.C:
		case <-time.After(time.Second): // fencing a broker outside the ISR wakes no waiter
		case <-ctx.Done():
			return fmt.Errorf("%s: %s: %w", c.name, why.Error(), ctx.Err())
		}
	}
}
