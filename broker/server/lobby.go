package server

import "time"

// Limits on unauthenticated connections.
const (
	loginTimeout = 10 * time.Second // from the accept, so it includes a TLS handshake
	lobbyMax     = 1024             // per listener
	// lobbyGrace is how long a connection is safe from being closed to make room. Without
	// it, many real clients that connect at once would push each other out.
	lobbyGrace = time.Second
	// Only largeFramesMax connections at a time may send a frame above smallFrameBytes.
	smallFrameBytes = 16 << 10
	largeFramesMax  = 32
)

// lobby holds the connections that have yet to log in. Server.mu guards waiting.
type lobby struct {
	waiting map[string]map[*conn]visit // by listener
	large   chan struct{}
}

type visit struct {
	since   time.Time
	timeout *time.Timer
}

// enterLocked starts the login of a new connection, if its listener asks for one.
func (s *Server) enterLocked(c *conn) {
	if _, ok := c.nc.(adopted); ok {
		return
	}
	listener := c.info.Listener
	session := s.cfg.SASL.Open(listener, c.info.Remote, func() { c.close(reasonUserDeleted) })
	if session == nil {
		return
	}
	c.login = &login{Session: session}
	if s.lobby.waiting[listener] == nil {
		s.lobby.waiting[listener] = map[*conn]visit{}
	}
	s.lobby.waiting[listener][c] = visit{time.Now(), time.AfterFunc(loginTimeout, func() { c.close(reasonLoginTimeout) })}
}

func (s *Server) leaveLocked(c *conn) {
	if v, ok := s.lobby.waiting[c.info.Listener][c]; ok {
		v.timeout.Stop()
		delete(s.lobby.waiting[c.info.Listener], c)
	}
}

// admitted removes a connection from the unauthenticated ones after its login.
func (s *Server) admitted(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leaveLocked(c)
	s.room.Broadcast()
}

// awaitRoomLocked waits once for a connection slot on a listener to free up. Unauthenticated
// connections cannot keep the slots: one is closed as soon as its loginGrace is over.
func (s *Server) awaitRoomLocked(listener string) {
	if victim, since := s.victimLocked(listener); victim != nil {
		if left := lobbyGrace - time.Since(since); left > 0 {
			defer time.AfterFunc(left, func() {
				s.mu.Lock()
				defer s.mu.Unlock()
				s.room.Broadcast()
			}).Stop()
		} else {
			victim.close(reasonLoginCrowded)
		}
	}
	s.room.Wait()
}

// victimLocked returns the oldest unauthenticated connection of the address that has the most. It
// considers other listeners only if the exhausted limit is not this listener's own.
func (s *Server) victimLocked(listener string) (victim *conn, since time.Time) {
	own := !s.listenerHasRoomLocked(listener)
	type address struct {
		count  int
		oldest *conn
		since  time.Time
	}
	addresses, most := map[string]address{}, 0
	for name, waiting := range s.lobby.waiting {
		if own && name != listener {
			continue
		}
		for c, v := range waiting {
			a := addresses[c.ip]
			if a.count++; a.oldest == nil || v.since.Before(a.since) {
				a.oldest, a.since = c, v.since
			}
			addresses[c.ip] = a
		}
	}
	for _, a := range addresses {
		if a.count > most || a.count == most && a.since.Before(since) {
			most, victim, since = a.count, a.oldest, a.since
		}
	}
	return victim, since
}
