package server

import (
	"sync"
	"time"

	"strandline/internal/peer"
)

// newConnAge is how long an unused connection counts as new after its last activity. franz-go, which needs the reset,
// connects only when it has a request. sarama connects ahead of need, and its admin client retries after an EOF, but not
// after a reset.
const newConnAge = 10 * time.Second

// resetIfUnused resets a new connection that has asked for no more than the API versions (S10).
func (c *conn) resetIfUnused() {
	isNew := time.Since(time.Unix(0, c.lastUsed.Load())) < newConnAge
	if isNew && c.use.forbid() {
		peer.Reset(socketOf(c.nc))
	}
}

// firstUse settles the race between a connection's first request and its reset at a stop (S10). If both went ahead, a
// write could be stored whose response is lost, and the producer's retry would store it again.
type firstUse struct {
	once        sync.Once
	isForbidden bool
}

// begin reports whether requests may start.
func (u *firstUse) begin() bool {
	u.once.Do(func() {})
	return !u.isForbidden
}

// forbid reports whether no request has started. If so, none will.
func (u *firstUse) forbid() bool {
	u.once.Do(func() { u.isForbidden = true })
	return u.isForbidden
}
