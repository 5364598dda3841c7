package server

import (
	"time"

	"strandline/internal/connlimit"
)

// Limits on unauthenticated connections.
const (
	loginTimeout            = 10 * time.Second // from the accept, so it includes a TLS handshake, but not its queue
	unauthenticatedConnsMax = 1024             // per listener
	// loginGrace is how long an unauthenticated connection is protected from eviction, after the accept and after each
	// step of its login. Without it, legitimate clients that connect in a burst would evict each other.
	// loginPace extends it while logins are slow.
	loginGrace = time.Second
	// sparedLoginsMax is how many logins are never evicted for unauthenticatedConnsMax. So a storm ends even if every
	// step takes longer than loginGrace, the first one included. The other places still turn over.
	sparedLoginsMax = unauthenticatedConnsMax / 2
	// At most preLoginLargeFramesMax unauthenticated connections at a time may send a frame larger than
	// preLoginSmallFrameBytes.
	preLoginSmallFrameBytes = 16 << 10
	preLoginLargeFramesMax  = 32
)

// unauthenticatedConns holds the connections that have yet to log in. Server.mu guards waiting, spared and pace.
type unauthenticatedConns struct {
	waiting         map[string]map[*conn]*pendingLogin // by listener
	spared          int                                // see sparedLoginsMax
	pace            loginPace
	largeFrameSlots chan struct{}
}

// trySpare takes one of the sparedLoginsMax places, if any is free.
func (u *unauthenticatedConns) trySpare() bool {
	if u.spared == sparedLoginsMax {
		return false
	}
	u.spared++
	return true
}

// renewGrace records a login's progress. It does not extend loginTimeout.
func (u *unauthenticatedConns) renewGrace(v *pendingLogin) {
	v.since = time.Now()
	if !v.spared {
		v.spared = u.trySpare()
	}
}

// stopSparing gives back the place that a login may have among the spared ones.
func (u *unauthenticatedConns) stopSparing(v *pendingLogin) {
	if v.spared {
		v.spared = false
		u.spared--
	}
}

type pendingLogin struct {
	since   time.Time // the last progress, plus the pauses since then
	timeout *connlimit.Timer
	spared  bool
	paused  bool // its TLS handshake waits for a processor
}

// silentSince returns since when the login has waited for its client.
func (p *pendingLogin) silentSince(now time.Time) time.Time {
	if p.paused {
		return now
	}
	return p.since
}

// beginLoginLocked starts the SASL session and login timeout of a new connection, if its listener requires SASL.
func (s *Server) beginLoginLocked(c *conn) {
	if _, ok := c.nc.(adoptedConn); ok {
		return
	}
	listener := c.info.Listener
	session := s.cfg.SASL.OpenSession(listener, c.info.Remote, c.revokeLogin)
	if session == nil {
		return
	}
	c.login = &login{Session: session}
	if s.unauthenticated.waiting[listener] == nil {
		s.unauthenticated.waiting[listener] = map[*conn]*pendingLogin{}
	}
	s.unauthenticated.waiting[listener][c] = &pendingLogin{
		since:   time.Now(),
		timeout: connlimit.AfterFunc(loginTimeout, func() { c.close(reasonLoginTimeout) }),
		spared:  s.unauthenticated.trySpare(),
	}
}

// recordLoginStep notes that a client has sent a step of its first login.
func (s *Server) recordLoginStep(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v, ok := s.unauthenticated.waiting[c.info.Listener][c]; ok {
		s.unauthenticated.pace.record(time.Since(v.since), time.Now())
		s.unauthenticated.renewGrace(v)
	}
}

// renewLoginGrace notes that the broker has finished a step of a connection's first login.
func (s *Server) renewLoginGrace(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v, ok := s.unauthenticated.waiting[c.info.Listener][c]; ok {
		s.unauthenticated.renewGrace(v)
	}
}

// pauseLogin stops loginTimeout and loginGrace for a connection, until resume is called. A paused login cannot be
// evicted, so it leaves the spared places to those that run.
func (s *Server) pauseLogin(c *conn) (resume func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v, ok := s.unauthenticated.waiting[c.info.Listener][c]
	if !ok {
		return func() {}
	}
	resumeTimeout := v.timeout.Pause()
	silence := time.Since(v.since)
	v.paused = true
	s.unauthenticated.stopSparing(v)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		resumeTimeout()
		v.since = time.Now().Add(-silence)
		v.paused = false
		v.spared = s.unauthenticated.trySpare()
	}
}

func (s *Server) endLoginLocked(c *conn) {
	if v, ok := s.unauthenticated.waiting[c.info.Listener][c]; ok {
		v.timeout.Stop()
		s.unauthenticated.stopSparing(v)
		delete(s.unauthenticated.waiting[c.info.Listener], c)
	}
}

// markAuthenticated removes a connection from the unauthenticated ones after its login.
func (s *Server) markAuthenticated(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endLoginLocked(c)
	s.room.Broadcast()
}

// awaitConnectionSlotLocked waits until a connection slot may have become free; the caller must check again. To make
// room, it evicts an unauthenticated connection that has made no progress within its grace.
func (s *Server) awaitConnectionSlotLocked(listener string) {
	if victim, since := s.pickConnToEvictLocked(listener); victim != nil {
		if left := s.unauthenticated.pace.grace(time.Now()) - time.Since(since); left > 0 {
			defer time.AfterFunc(left, func() {
				s.mu.Lock()
				defer s.mu.Unlock()
				s.room.Broadcast()
			}).Stop()
		} else {
			victim.close(reasonEvictedBeforeLogin)
		}
	}
	s.room.Wait()
}

// pickConnToEvictLocked returns the longest silent unauthenticated connection of the IP address with the most such
// connections. It considers other listeners only if the limit that was reached is broker-wide.
func (s *Server) pickConnToEvictLocked(listener string) (victim *conn, since time.Time) {
	own := !s.listenerHasRoomLocked(listener)
	now := time.Now()
	type address struct {
		count  int
		oldest *conn
		since  time.Time
	}
	addresses, most := map[string]address{}, 0
	for name, waiting := range s.unauthenticated.waiting {
		if own && name != listener {
			continue
		}
		for c, v := range waiting {
			if v.spared && len(waiting) >= unauthenticatedConnsMax {
				continue
			}
			a := addresses[c.ip]
			a.count++
			if silent := v.silentSince(now); a.oldest == nil || silent.Before(a.since) {
				a.oldest, a.since = c, silent
			}
			addresses[c.ip] = a
		}
	}
	for _, a := range addresses {
		if a.count > most || (a.count == most && a.since.Before(since)) {
			most = a.count
			victim = a.oldest
			since = a.since
		}
	}
	return victim, since
}
