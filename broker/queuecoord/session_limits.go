package queuecoord

const (
	// sessionsBytesMax bounds the memory of a broker's sessions.
	sessionsBytesMax = 128 << 20
	// entryBytes is about the memory of a session, and of each of its partitions with its reader.
	entryBytes = 512
	// connectionShare says that one connection gets a quarter of each limit.
	connectionShare = 4
)

// connection identifies a client's connection by the Done channel of its context.
type connection <-chan struct{}

type usage struct{ sessions, bytes int }

// sessionLimits counts the sessions and their memory, for the broker and for each connection.
type sessionLimits struct {
	most, total  usage
	byConnection map[connection]usage
}

// charge is what one session counts against the session limits. The zero value counts nothing.
type charge struct {
	conn connection
	usage
}

func newSessionLimits(sessions, bytes int) sessionLimits {
	return sessionLimits{most: usage{sessions, bytes}, byConnection: map[connection]usage{}}
}

// replace changes a session's charge, unless that would exceed a limit.
func (l *sessionLimits) replace(old, next charge) bool {
	l.add(old, -1)
	own := l.add(next, 1)
	fits := l.total.sessions <= l.most.sessions && l.total.bytes <= l.most.bytes &&
		own.sessions <= max(l.most.sessions/connectionShare, 1) && own.bytes <= l.most.bytes/connectionShare
	if !fits {
		l.add(next, -1)
		l.add(old, 1)
	}
	return fits
}

// add adds (sign 1) or removes (sign -1) a charge, and returns its connection's new usage.
func (l *sessionLimits) add(c charge, sign int) usage {
	plus := func(u usage) usage { return usage{u.sessions + sign*c.sessions, u.bytes + sign*c.bytes} }
	own := plus(l.byConnection[c.conn])
	if l.total, l.byConnection[c.conn] = plus(l.total), own; own.sessions == 0 {
		delete(l.byConnection, c.conn)
	}
	return own
}
