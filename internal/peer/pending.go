package peer

import (
	"context"
	"io"

	"strandline/internal/connlimit"
)

// pendingConnsMax limits the connections that a listener has accepted but does not serve yet.
const pendingConnsMax = 1024

// LimitPendingConns sets a lower limit on each listener's accepted but not yet served connections, for when file
// descriptors are scarce. limit must return at least 1. Call it before Split.
func (m *Mesh) LimitPendingConns(limit func() int) {
	m.pendingLimit = func() int { return min(pendingConnsMax, limit()) }
}

// pendingConns holds the connections that are silent, in a handshake, or waiting for the server. At the limit the
// oldest is closed, so that stalled connections cannot keep other nodes from connecting.
type pendingConns struct{ connlimit.List }

// track adds c, and returns a context that ends when c is evicted. Older connections
// that c evicts are closed before track returns, so their descriptors are free.
func (p *pendingConns) track(parent context.Context, c io.Closer, limit int) (ctx context.Context, untrack func()) {
	ctx, end := context.WithCancel(parent)
	remove, _ := p.Add(limit, 0, func() {
		end()
		_ = c.Close()
	})
	return ctx, func() {
		end()
		remove()
	}
}
