package queuecoord

const (
	// sessionsBytesMax bounds the memory of a broker's sessions.
	sessionsBytesMax = 128 << 20
	// sessionEntryBytes is the estimated memory use of one session, and also of each partition in it, including the
	// reader.
	sessionEntryBytes = 512
	// connectionLimitDivisor says that one connection gets a quarter of each limit.
	connectionLimitDivisor = 4
)

// connectionID identifies a client's connection by the Done channel of its context.
type connectionID <-chan struct{}

type sessionUsage struct{ sessions, bytes int }

// sessionLimits counts the sessions and their memory, for the broker and for each connection.
type sessionLimits struct {
	limit, total sessionUsage
	byConnection map[connectionID]sessionUsage
}

// sessionCharge is what one session counts against the session limits. The zero value counts nothing.
type sessionCharge struct {
	conn connectionID
	sessionUsage
}

func newSessionLimits(sessions, bytes int) sessionLimits {
	return sessionLimits{limit: sessionUsage{sessions, bytes}, byConnection: map[connectionID]sessionUsage{}}
}

// replace changes a session's charge, unless that would exceed a limit.
func (l *sessionLimits) replace(old, next sessionCharge) bool {
	l.add(old, -1)
	own := l.add(next, 1)
	fits := l.total.sessions <= l.limit.sessions && l.total.bytes <= l.limit.bytes &&
		own.sessions <= max(l.limit.sessions/connectionLimitDivisor, 1) && own.bytes <= l.limit.bytes/connectionLimitDivisor
	if !fits {
		l.add(next, -1)
		l.add(old, 1)
	}
	return fits
}

// add adds (sign 1) or removes (sign -1) a charge, and returns its connection's new usage.
func (l *sessionLimits) add(c sessionCharge, sign int) sessionUsage {
	plus := func(u sessionUsage) sessionUsage {
		return sessionUsage{u.sessions + sign*c.sessions, u.bytes + sign*c.bytes}
	}
	own := plus(l.byConnection[c.conn])
	l.total, l.byConnection[c.conn] = plus(l.total), own
	if own.sessions == 0 {
		delete(l.byConnection, c.conn)
	}
	return own
}
