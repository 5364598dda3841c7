package lifecycle

import (
	"context"
	"sync/atomic"

	"strandline/broker/wire"
	"strandline/internal/chans"
)

// RequestCounter tells a stop whether clients still use this broker. Its zero value is ready for use.
type RequestCounter struct{ requests atomic.Uint64 }

// Count counts a client's request, or a write that another broker has forwarded.
func (r *RequestCounter) Count() { r.requests.Add(1) }

// awaitClientsIdle returns once clients have stopped sending, or after clientDrainTimeout.
func (r *RequestCounter) awaitClientsIdle(ctx context.Context) {
	for range clientDrainTimeout / clientIdleThreshold {
		before := r.requests.Load()
		chans.Sleep(ctx, clientIdleThreshold)
		if r.requests.Load() == before {
			return
		}
	}
}

// IsLeaderLookup reports whether a request looks up leaders. Such a request is delayed during a failover, because an
// immediate response would send the client back to the dead broker.
func IsLeaderLookup(q *wire.Request) bool {
	return q.Key == wire.KeyMetadata || q.Key == wire.KeyFindCoordinator
}
