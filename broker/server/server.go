package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime/pprof"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"strandline/broker/budget"
	"strandline/broker/clients"
	"strandline/broker/wire"
	"strandline/internal/backoff"
	"strandline/internal/peer"
	"strandline/internal/ratelimit"
	"strandline/metadata/config"
)

// warnInterval limits the warnings for each close reason, so that clients cannot flood
// the log. The metric counts every close.
const warnInterval = 10 * time.Second

// ErrListen means that an address cannot be bound.
var ErrListen = errors.New("cannot listen")

// ErrClosed is returned by Serve once Close was called.
var ErrClosed = errors.New("server closed")

// Server accepts connections and serves them until Close.
type Server struct {
	cfg     Config
	gate    *wire.DiskReadLimiter
	budget  *budget.Budget // nil: unlimited
	clients *clients.Table
	// accepted numbers the connections of all listeners.
	accepted atomic.Uint64
	// hungUpBytes is what all hung-up connections have read ahead (S11).
	hungUpBytes atomic.Int64

	// ctx is cancelled to abort all connections. draining is closed to make them finish
	// their requests in flight.
	ctx      context.Context
	abort    context.CancelFunc
	draining chan struct{}
	wg       sync.WaitGroup
	warnings ratelimit.Log
	refusals ratelimit.Log // by address

	mu              sync.Mutex
	listeners       []*listener
	conns           map[*conn]struct{}
	perIP           map[string]int
	unauthenticated unauthenticatedConns
	serving         bool
	closed          bool

	// The connection limits and their state, also guarded by mu.
	limits      config.Connections
	perListener map[string]int
	totalRate   *rate.Limiter            // nil: unlimited
	rates       map[string]*rate.Limiter // by listener
	room        sync.Cond                // signalled when a connection ends, a limit changes or the server stops
}

type listener struct {
	name string
	net.Listener
}

// New returns a server without listeners; see Listen.
func New(cfg Config) *Server {
	s := &Server{
		cfg:      cfg.withDefaults(),
		draining: make(chan struct{}),
		clients:  clients.NewTable(),
		refusals: ratelimit.Log{KindsMax: refusedAddressesMax},
		conns:    map[*conn]struct{}{},
		perIP:    map[string]int{},
		unauthenticated: unauthenticatedConns{
			waiting:         map[string]map[*conn]*pendingLogin{},
			largeFrameSlots: make(chan struct{}, preLoginLargeFramesMax),
		},

		perListener: map[string]int{},
		limits:      config.EffectiveConnections(config.Layers{}, nil),
	}
	s.gate = wire.NewDiskReadLimiter(cfg.Dirs, func() { s.cfg.Metrics.LimitHit(LimitColdReads) })
	if cfg.RequestMemory > 0 {
		s.budget = budget.New(cfg.RequestMemory, cfg.SlowSenderMemory)
		s.cfg.Metrics.budget.Store(s.budget)
	}
	s.ctx, s.abort = context.WithCancel(context.Background())
	s.room.L = &s.mu
	return s
}

// Clients returns the table of connected clients.
func (s *Server) Clients() *clients.Table { return s.clients }

// AddListener makes the server accept from l, under a listener's name. Connections wait
// in the listen queue until Serve.
func (s *Server) AddListener(name string, l net.Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listeners = append(s.listeners, &listener{name: name, Listener: l})
}

// Serve starts to accept connections in the background.
func (s *Server) Serve() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return ErrClosed
	}
	if s.serving {
		return errors.New("server: serving already")
	}
	s.serving = true
	for _, l := range s.listeners {
		s.spawn("accept", func() { s.accept(l) })
	}
	s.spawn("reaper", s.closeIdleLoop)
	return nil
}

// Close stops accepting and lets connections finish their requests in flight. When ctx
// ends, it aborts the remaining connections. It may be called more than once.
func (s *Server) Close(ctx context.Context) error {
	s.mu.Lock()
	first := !s.closed
	s.closed = true
	s.room.Broadcast()
	listeners := s.listeners
	conns := make([]*conn, 0, len(s.conns))
	for c := range s.conns {
		conns = append(conns, c)
	}
	s.mu.Unlock()
	if first {
		close(s.draining)
	}
	var errs []error
	for _, l := range listeners {
		if err := l.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			errs = append(errs, err)
		}
	}
	for _, c := range conns {
		c.drain()
	}
	done := make(chan struct{})
	go func() { // always ends: a timeout below aborts every connection
		s.wg.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
		s.abort()
		for _, c := range conns {
			_ = c.nc.Close()
		}
		<-done
	}
	s.abort()
	return errors.Join(errs...)
}

// DisconnectAll closes all connections but keeps accepting new ones. It is used when a disk hangs, so that blocked
// clients look for the new leader immediately instead of waiting for their request timeout.
func (s *Server) DisconnectAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		c.close(reasonHungDisk)
		// Also shut down the write side, because Close blocks on a hung sendfile before it notifies the client.
		if tcp, ok := socketOf(c.nc).(*net.TCPConn); ok {
			_ = tcp.CloseWrite()
		}
	}
}

// spawn runs fn in a goroutine that Close waits for.
func (s *Server) spawn(name string, fn func()) {
	s.wg.Go(func() {
		pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels("server", name)))
		fn()
	})
}

func (s *Server) accept(l *listener) {
	const firstPause, longestPause = 5 * time.Millisecond, time.Second
	failures := 0
	for {
		nc, err := l.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) || s.isClosed() {
				return
			}
			pause := backoff.Pause(failures, firstPause, longestPause)
			s.cfg.Logger.Warn("accept failed", "listener", l.name, "error", err, "retry_in", pause)
			select {
			case <-time.After(pause):
			case <-s.draining:
				return
			}
			failures++
			continue
		}
		failures = 0
		s.cfg.Metrics.accepted.Inc()
		s.throttleAccept(l.name)
		s.warnIfFull(l.name, nc)
		if s.admitConn(l.name, nc) {
			continue
		}
		if s.isClosed() {
			peer.Reset(socketOf(nc)) // S10
			continue
		}
		s.warnOfRefusal(l.name, nc)
		_ = nc.Close()
	}
}

func (s *Server) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// idleChecksBeforeClose is the number of checks without activity after which a connection is
// idle.
const idleChecksBeforeClose = 8

// closeIdleLoop closes connections that had no activity for IdleMax, and those that hold what others need.
func (s *Server) closeIdleLoop() {
	t := time.NewTicker(max(s.cfg.IdleMax/idleChecksBeforeClose, time.Millisecond))
	defer t.Stop()
	share := time.NewTicker(descriptorCheckInterval)
	defer share.Stop()
	frozen := time.NewTicker(frozenCheckInterval)
	defer frozen.Stop()
	for {
		select {
		case <-s.draining:
			return
		case <-share.C:
			s.enforceDescriptorLimit()
			continue
		case <-frozen.C:
			s.closeFrozenConns()
			s.reclaimRequestMemory()
			continue
		case <-t.C:
		}
		s.mu.Lock()
		var idle []*conn
		for c := range s.conns {
			if c.isIdle() {
				idle = append(idle, c)
			}
		}
		s.mu.Unlock()
		for _, c := range idle {
			s.cfg.Metrics.LimitHit(LimitIdle)
			c.close(reasonIdle)
		}
	}
}

// Listen binds host:port and adds the listener; port 0 takes a free one. The
// name localhost is bound on both loopback addresses. It returns the port.
func (s *Server) Listen(name, host string, port int) (int, error) {
	bound, got, err := peer.ListenHost(s.cfg.Bind, host, port)
	if err != nil {
		return 0, fmt.Errorf("%w on %s: %w", ErrListen, net.JoinHostPort(host, fmt.Sprint(port)), err)
	}
	for _, l := range bound {
		if s.cfg.Share != nil {
			l = s.cfg.Share(name, l)
		}
		s.AddListener(name, l)
	}
	return got, nil
}
