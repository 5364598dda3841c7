package server

import (
	"cmp"
	"slices"
	"time"

	"strandline/internal/disk"
)

const (
	// reasonFrozen closes a connection whose unsent response holds memory that other clients need (S6).
	reasonFrozen = "frozen"

	frozenCheckInterval = time.Second
	// checksUntilFrozen is how many checks in a row must find no progress. The server counts checks and not
	// time, so that a pause of its own process makes no client look frozen.
	checksUntilFrozen = 10
	// droppedBytesPerCheck is the size of the responses after which a check stops closing connections.
	// The next check shows whether that has freed enough.
	droppedBytesPerCheck = 32 << 20
)

// pooledSend is a send in progress whose responses hold shared memory.
type pooledSend struct {
	conn  *conn
	pools []*disk.MemoryPool
	bytes int

	// Only Server.closeFrozenConns uses these fields.
	progress      uint64
	stalledChecks int
}

// isFrozen records one check, and reports whether the client has stopped taking bytes.
func (p *pooledSend) isFrozen() bool {
	// A full socket accepts more only after megabytes have left it. The acknowledged bytes show a slow client sooner.
	progress := p.conn.activity.Load() + acknowledgedBytes(socketOf(p.conn.nc))
	if progress != p.progress {
		p.progress = progress
		p.stalledChecks = 0
		return false
	}
	p.stalledChecks++
	return p.stalledChecks >= checksUntilFrozen
}

// closeFrozenConns closes frozen connections that hold memory which others lack, the longest frozen first. Each
// connection releases its memory itself, once its send has failed.
func (s *Server) closeFrozenConns() {
	var frozen []*pooledSend
	for _, p := range s.pooledSends() {
		if p.isFrozen() {
			frozen = append(frozen, p)
		}
	}
	slices.SortFunc(frozen, func(a, b *pooledSend) int { return cmp.Compare(b.stalledChecks, a.stalledChecks) })
	dropped := 0
	for _, p := range frozen {
		short := slices.IndexFunc(p.pools, (*disk.MemoryPool).Short)
		if short < 0 {
			continue
		}
		p.conn.close(reasonFrozen)
		if suppressed, ok := s.warnings.AllowWithCount(reasonFrozen, warnInterval); ok {
			s.cfg.Logger.Warn("closed a connection whose client has stopped reading, because others need its memory",
				"listener", p.conn.info.Listener, "client", p.conn.info.Remote, "memory", p.pools[short].Name,
				"stalled_for", time.Duration(p.stalledChecks)*frozenCheckInterval, "suppressed", suppressed)
		}
		dropped += p.bytes
		if dropped >= droppedBytesPerCheck {
			return
		}
	}
}

// pooledSends leaves out closed connections, whose send may hang on a disk.
func (s *Server) pooledSends() []*pooledSend {
	s.mu.Lock()
	defer s.mu.Unlock()
	var sends []*pooledSend
	for c := range s.conns {
		if p := c.pooledSend.Load(); p != nil && c.ctx.Err() == nil {
			sends = append(sends, p)
		}
	}
	return sends
}
