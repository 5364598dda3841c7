package ordered

import (
	"context"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/varint"
)

// While calls are unanswered, a stream sends a ping after each pingInterval in which nothing arrives. It is closed
// after silentIntervalsMax such intervals, so a slow call needs no timeout of its own.
const (
	pingInterval       = time.Second
	silentIntervalsMax = 4
)

// outgoingStream is the caller's end of a stream to another broker. Streams.mu guards its fields.
type outgoingStream struct {
	*stream
	lastID uint64
	calls  map[uint64]Callbacks
	silent int // ping intervals since the last frame arrived
}

// Callbacks receives the outcome of a call. Its functions must not block. They run without a
// lock of this package, and never within Call. The zero value expects no reply.
type Callbacks struct {
	// Reply handles one reply to the call, and reports whether it was the last.
	Reply func(in *varint.Reader) (last bool)
	// Fail is called if the stream ends before the last reply.
	Fail func()
}

// Call sends a call to another broker. It does not block.
func (s *Streams) Call(ctx context.Context, to cluster.BrokerID, b BodyAppender, c Callbacks) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	// Check for cancellation under the lock, so that a cancelled call is never sent after the call that replaces it.
	if ctx.Err() != nil || s.ctx.Err() != nil {
		return ErrEnded
	}
	l := s.outgoing[to]
	if l == nil || l.ctx.Err() != nil {
		l = &outgoingStream{stream: newStream(s.ctx, s.cfg.BytesMax), calls: map[uint64]Callbacks{}}
		s.outgoing[to] = l
		s.workers.Go(func() { s.connect(l, to) })
	}
	if len(l.calls) >= s.cfg.CallsMax {
		return ErrBusy
	}
	l.lastID++
	if c.Reply != nil {
		l.calls[l.lastID] = c
	}
	l.send(l.lastID, b)
	return nil
}

// connect opens an outgoing stream and reads its replies until it ends.
func (s *Streams) connect(l *outgoingStream, to cluster.BrokerID) {
	defer s.disconnect(l)
	conn, err := s.cfg.Mesh.OpenBroker(l.ctx, to, s.cfg.Kind)
	if err != nil {
		s.cfg.Logger.Debug("cannot open a stream", "stream", s.cfg.Kind, "broker", to, "err", err)
		return
	}
	s.workers.Go(func() { s.watchLiveness(l) })
	taken := false
	l.read(conn, func(id uint64, in *varint.Reader) {
		if !taken { // start writing only now: the first frame confirms that the broker has closed our older streams (O2)
			taken = true
			s.workers.Go(func() { l.write(conn) })
		}
		s.handleReply(l, id, in)
	})
}

func (s *Streams) handleReply(l *outgoingStream, id uint64, in *varint.Reader) {
	s.mu.Lock()
	c, ok := l.calls[id]
	l.silent = 0
	s.mu.Unlock()
	if ok && c.Reply(in) {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(l.calls, id)
	}
}

// disconnect ends an outgoing stream and fails its calls.
func (s *Streams) disconnect(l *outgoingStream) {
	l.end()
	s.mu.Lock()
	calls := l.calls
	l.calls = nil
	s.mu.Unlock()
	for _, c := range calls {
		c.Fail()
	}
}

// watchLiveness closes an outgoing stream when the other broker stops responding.
func (s *Streams) watchLiveness(l *outgoingStream) {
	tick := time.NewTicker(pingInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-l.ctx.Done():
			return
		}
		s.mu.Lock()
		if len(l.calls) > 0 {
			l.silent++
		}
		silent := l.silent
		s.mu.Unlock()
		if silent > silentIntervalsMax {
			l.end()
		} else if silent > 0 {
			l.send(0, appendPing)
		}
	}
}
