package replication

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net"
	"slices"

	"strandline/broker/wire"
	"strandline/internal/cluster"
	"strandline/internal/peer"
)

var errReplaced = errors.New("the follower has connected again")

// accept takes a follower's connection. The mesh has refused other clusters.
func (m *Manager) accept(conn net.Conn, from peer.Identity) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ctx.Err() != nil || from.ClusterID == "" || from.Node < 0 {
		_ = conn.Close()
		return
	}
	s := &session{
		m:        m,
		follower: from.Node,
		epoch:    cluster.NoBrokerEpoch,
		link:     m.newFrameConn(m.ctx, conn),
		parts:    map[cluster.TopicPartition]*sessionPartition{},
	}
	s.sender = wire.NewSender(conn, m.gate, &m.metrics.sent, &s.link.progress)
	s.sender.AlwaysCork()
	m.wg.Go(func() {
		err := s.link.close(s.run())
		m.cfg.Logger.Debug("a follower's connection ended", "follower", s.follower, "error", err)
		m.removeSession(s)
	})
}

// registerSession makes s the only session for its lane (R8). It ends the follower's sessions that
// may overlap with s, or have a lower broker epoch. It fails if one has a higher broker epoch.
func (m *Manager) registerSession(s *session, epoch cluster.BrokerEpoch, part lane) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s.link.ctx.Err() != nil { // its last request must not end its successor
		return context.Cause(s.link.ctx)
	}
	for _, old := range m.sessions[s.follower] {
		if old != s && epoch < old.epoch {
			return fmt.Errorf("broker epoch %d is older than %d", epoch, old.epoch)
		}
	}
	current := []*session{s}
	for _, old := range m.sessions[s.follower] {
		switch {
		case old == s:
		case old.epoch < epoch || old.lane.mayOverlap(part):
			old.link.end(errReplaced)
		default:
			current = append(current, old)
		}
	}
	s.epoch = epoch
	s.lane = part
	m.sessions[s.follower] = current
	return nil
}

// removeSession is called when a session's goroutine has finished.
func (m *Manager) removeSession(s *session) {
	m.mu.Lock()
	defer m.mu.Unlock()
	current := m.sessions[s.follower]
	switch i := slices.Index(current, s); {
	case i < 0:
		// A slow read of a replaced session may have given a partition an old position after its successor gave the new
		// one. The high watermark would stay there until the next append.
		for _, successor := range current {
			successor.sweep()
		}
	case len(current) > 1:
		m.sessions[s.follower] = slices.Delete(current, i, i+1)
	default:
		delete(m.sessions, s.follower)
		m.setLowDirsLocked(s.follower, nil) // it could not report that it has room again
	}
}

// allSessionsLocked returns the current sessions of all followers.
func (m *Manager) allSessionsLocked() iter.Seq[*session] {
	return func(yield func(*session) bool) {
		for _, current := range m.sessions {
			for _, s := range current {
				if !yield(s) {
					return
				}
			}
		}
	}
}
