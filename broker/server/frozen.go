package server

import (
	"cmp"
	"slices"
	"time"

	"strandline/broker/wire"
)

const (
	// reasonFrozen closes a connection whose unsent response holds what other clients need (S6).
	reasonFrozen = "frozen"

	frozenCheckInterval = time.Second
	// checksUntilFrozen is how many checks in a row must find no progress. The server counts checks and not
	// time, so that a pause of its own process makes no client look frozen.
	checksUntilFrozen = 10
	// checksUntilFileYielded applies to deleted files instead. It is longer, because the disk may have room enough.
	checksUntilFileYielded = 30
	// droppedBytesPerCheck is the size of the responses after which a check stops closing connections.
	// The next check shows whether that has freed enough.
	droppedBytesPerCheck = 32 << 20
)

// regionSend is a send in progress whose responses hold files or shared memory.
type regionSend struct {
	conn  *conn
	holds wire.Holdings
	bytes int

	// Only Server.closeFrozenConns uses these fields.
	progress      uint64
	stalledChecks int
}

// isFrozen records one check, and reports whether the client has stopped taking bytes.
func (r *regionSend) isFrozen() bool {
	// A full socket accepts more only after megabytes have left it. The acknowledged bytes show a slow client sooner.
	progress := r.conn.activity.Load() + acknowledgedBytes(socketOf(r.conn.nc))
	if progress != r.progress {
		r.progress = progress
		r.stalledChecks = 0
		return false
	}
	r.stalledChecks++
	return r.stalledChecks >= checksUntilFrozen
}

// mustYield names what a frozen send has to give up, if anything.
func (r *regionSend) mustYield() (held string, ok bool) {
	if pool := r.holds.ShortPool(); pool != nil {
		return pool.Name, true
	}
	if r.stalledChecks >= checksUntilFileYielded && r.holds.HasDeletedFile() {
		return "the disk space of a deleted segment", true
	}
	return "", false
}

// closeFrozenConns closes frozen connections that hold what others need, the longest frozen first. Each
// connection releases its regions itself, once its send has failed.
func (s *Server) closeFrozenConns() {
	var frozen []*regionSend
	for _, p := range s.regionSends() {
		if p.isFrozen() {
			frozen = append(frozen, p)
		}
	}
	slices.SortFunc(frozen, func(a, b *regionSend) int { return cmp.Compare(b.stalledChecks, a.stalledChecks) })
	dropped := 0
	for _, p := range frozen {
		held, ok := p.mustYield()
		if !ok {
			continue
		}
		p.conn.close(reasonFrozen)
		if suppressed, ok := s.warnings.AllowWithCount(reasonFrozen, warnInterval); ok {
			s.cfg.Logger.Warn("closed a connection whose client has stopped reading, to free what its response held",
				"listener", p.conn.info.Listener, "client", p.conn.info.Remote, "held", held,
				"stalled_for", time.Duration(p.stalledChecks)*frozenCheckInterval, "suppressed", suppressed)
		}
		dropped += p.bytes
		if dropped >= droppedBytesPerCheck {
			return
		}
	}
}

// regionSends leaves out closed connections, whose send may hang on a disk.
func (s *Server) regionSends() []*regionSend {
	s.mu.Lock()
	defer s.mu.Unlock()
	var sends []*regionSend
	for c := range s.conns {
		if p := c.regionSend.Load(); p != nil && c.ctx.Err() == nil {
			sends = append(sends, p)
		}
	}
	return sends
}
