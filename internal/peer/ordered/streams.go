package ordered

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"

	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/internal/varint"
)

// Errors that Call returns without having sent anything.
var (
	ErrEnded = errors.New("the call was cancelled, or the streams are closed")
	ErrBusy  = errors.New("the broker has too many unanswered calls")
)

// BodyAppender appends the content of a frame.
type BodyAppender func(b []byte) []byte

// Config configures Streams. Every field must be set.
type Config struct {
	Mesh *peer.Mesh
	// Kind is the kind of peer stream.
	Kind string
	// BytesMax bounds a frame, and the frames that wait to be written. A stream that
	// exceeds it is closed.
	BytesMax int
	// CallsMax bounds the unanswered calls of one stream.
	CallsMax int
	// Accept returns the server of a new incoming stream. ctx ends with the stream.
	Accept func(ctx context.Context, from cluster.BrokerID) CallHandler
	Logger *slog.Logger
}

// CallHandler starts handling one call, and must not block. The request, in, is valid only until Serve returns, and a
// decoding error in it closes the stream. reply may be called at any time and does not block.
type CallHandler func(in *varint.Reader, reply func(BodyAppender))

// Streams is one broker's end of the streams of a kind. Its methods may be called from
// several goroutines at once.
type Streams struct {
	cfg     Config
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	workers sync.WaitGroup

	mu       sync.Mutex
	outgoing map[cluster.BrokerID]*outgoingStream
	incoming map[cluster.BrokerID]*stream
}

// New returns streams that take calls once Listen has been called.
func New(cfg Config) *Streams {
	s := &Streams{cfg: cfg, outgoing: map[cluster.BrokerID]*outgoingStream{}, incoming: map[cluster.BrokerID]*stream{}}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Listen begins to take calls from the mesh.
func (s *Streams) Listen() { s.cfg.Mesh.HandleStream(s.cfg.Kind, peer.InterBroker, s.accept) }

// Close ends all streams and fails their calls. It may be called more than once.
func (s *Streams) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.workers.Wait()
}

// Drop ends the stream to a broker, for example because its process is gone.
func (s *Streams) Drop(to cluster.BrokerID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.outgoing[to]; l != nil {
		l.end()
	}
}

// accept serves the calls of another broker, and ends that broker's older stream (O2).
func (s *Streams) accept(conn net.Conn, from peer.Identity) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		_ = conn.Close()
		return
	}
	if old := s.incoming[from.Node]; old != nil {
		old.end()
	}
	in := newStream(s.ctx, s.cfg.BytesMax)
	s.incoming[from.Node] = in
	in.send(0, appendPing)
	s.workers.Go(func() { in.write(conn) })
	s.workers.Go(func() {
		serve := s.cfg.Accept(in.ctx, from.Node)
		in.read(conn, func(id uint64, body *varint.Reader) {
			if id == 0 {
				in.send(0, appendPing)
				return
			}
			serve(body, func(b BodyAppender) { in.send(id, b) })
		})
	})
}

func appendPing(b []byte) []byte { return append(b, 0) }
