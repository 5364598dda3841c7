package serve

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// closer is the named shutdown function of one component.
type closer struct {
	name  string
	close func(ctx context.Context) error
}

func (n *Node) onClose(name string, f func(ctx context.Context) error) {
	n.closers = append(n.closers, closer{name: name, close: f})
}

// Close hands the leaders over, and then stops the parts in the opposite order of their start. It may be called more
// than once.
func (n *Node) Close(ctx context.Context) error {
	n.waitUntil = time.Now().Add(timeForWaiting(ctx))
	waiting, cancel := context.WithDeadline(ctx, n.waitUntil)
	defer cancel()
	if n.journal != nil {
		n.journal.BeginStop()
	}
	// The leaders move first, because any other part may hang on a disk or on the object store.
	switch wasReady := n.ready.Swap(false); {
	case n.handOver != nil:
		// The quorum may be gone by the time that a closing part has a last request for it.
		context.AfterFunc(waiting, n.meta.StopForwarding)
		n.handOver(waiting)
		n.handOver = nil
	case wasReady: // a controller without the broker role
		n.meta.HandOver(waiting)
		n.meta.StopForwarding()
	}
	var errs []error
	for _, c := range slices.Backward(n.closers) {
		began := time.Now()
		if err := c.close(ctx); err != nil {
			errs = append(errs, fmt.Errorf("closing %s: %w", c.name, err))
		}
		if took := time.Since(began); took > time.Second {
			n.cfg.Logger.Info("a part was slow to close", "part", c.name, "took", took)
		}
	}
	n.closers = nil
	return errors.Join(errs...)
}

// timeForWaiting returns three quarters of a stop's time, and at most those of shutdownTimeout. The backlog, the
// handover and the release of the claim share it. The rest is for syncing the logs.
func timeForWaiting(stop context.Context) time.Duration {
	total := shutdownTimeout
	if deadline, ok := stop.Deadline(); ok {
		total = min(total, time.Until(deadline))
	}
	return total * 3 / 4
}

func (n *Node) closeInTime() error {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	return n.Close(ctx)
}
