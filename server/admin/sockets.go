package admin

import (
	"container/list"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
)

// socketsMax bounds the open connections of all addresses together.
const socketsMax = 1024

// socketLimiter limits the number of open connections by closing old connections. It never makes a new connection wait,
// because that connection may be a health probe.
type socketLimiter struct {
	limit func() int

	mu     sync.Mutex
	order  list.List // holds *socket, least recently active first
	byConn map[net.Conn]*list.Element
}

type socket struct {
	conn net.Conn
	// requests counts the connection's requests in progress. A connection in a handshake, or
	// with half a header, has none and counts as idle.
	requests int
}

type socketKey struct{}

// onAccept is the http.Server.ConnContext callback. It registers c, first closing older connections if the limit is
// reached.
func (s *socketLimiter) onAccept(ctx context.Context, c net.Conn) context.Context {
	limit := s.limit()
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.order.Len() >= limit {
		victim := s.pickToCloseLocked().conn
		s.forgetLocked(victim)
		if encrypted, ok := victim.(*tls.Conn); ok {
			victim = encrypted.NetConn() // closing the TLS layer would block on sending close_notify
		}
		_ = victim.Close()
	}
	s.byConn[c] = s.order.PushBack(&socket{conn: c})
	return context.WithValue(ctx, socketKey{}, s.byConn[c])
}

// pickToCloseLocked returns the oldest idle connection, or the oldest of all if none is idle.
func (s *socketLimiter) pickToCloseLocked() *socket {
	for e := s.order.Front(); e != nil; e = e.Next() {
		if c := e.Value.(*socket); c.requests == 0 {
			return c
		}
	}
	return s.order.Front().Value.(*socket)
}

// onStateChange is the http.Server.ConnState callback.
func (s *socketLimiter) onStateChange(c net.Conn, state http.ConnState) {
	if state == http.StateClosed || state == http.StateHijacked {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.forgetLocked(c)
	}
}

func (s *socketLimiter) forgetLocked(c net.Conn) {
	if e, ok := s.byConn[c]; ok {
		s.order.Remove(e)
		delete(s.byConn, c)
	}
}

// trackRequests marks a connection as busy while next serves one of its requests.
func (s *socketLimiter) trackRequests(next http.Handler) http.Handler {
	count := func(e *list.Element, n int) {
		s.mu.Lock()
		defer s.mu.Unlock()
		e.Value.(*socket).requests += n
		s.order.MoveToBack(e) // does nothing once e is removed
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		e := r.Context().Value(socketKey{}).(*list.Element)
		count(e, 1)
		defer count(e, -1)
		next.ServeHTTP(w, r)
	})
}
