package server

import "time"

const (
	// spareAfter is how long a connection must be unused before it gives up its descriptor.
	spareAfter = 2 * time.Second
	// shareEvery is how often the server rechecks how many file descriptors clients may use.
	shareEvery = time.Second
)

// Descriptors is the clients' share of the file descriptors; see descriptors.Budget.
type Descriptors interface {
	SetClients(open int)
	ClientsMax() int
	AdmitsClient() bool
}

// followShare closes idle connections above Descriptors.ClientsMax, and wakes the accept
// loops that wait for a free connection slot.
func (s *Server) followShare() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closeLeastUsedLocked(len(s.conns)-s.cfg.Descriptors.ClientsMax(), (*conn).isSpare)
	s.room.Broadcast()
}

// freeDescriptorLocked closes an idle connection if a new one lacks a descriptor.
func (s *Server) freeDescriptorLocked() {
	if s.cfg.Descriptors.AdmitsClient() {
		return
	}
	if s.warnings.Allow("descriptors", warnEvery) {
		s.cfg.Logger.Warn("new clients wait, because connections and logs have used the file descriptors; raise ulimit -n",
			"connections", len(s.conns))
	}
	s.closeLeastUsedLocked(1, (*conn).isSpare)
}

func (c *conn) isSpare() bool {
	return c.executing.Load() == 0 && time.Since(time.Unix(0, c.lastUsed.Load())) >= spareAfter
}
