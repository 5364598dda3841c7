package server

import "sync"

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
