package keystore

import (
	"context"
	"math"
	"net"
	"syscall"

	"strandline/internal/connlimit"
)

// incomingHandshake is the socket of a server's handshake while that runs. A server computes only in response to what
// it reads. So each read ends by taking a place in the Store's queue, and the next I/O gives it back (K5). One
// goroutine uses it, but any may close it.
type incomingHandshake struct {
	net.Conn
	store       *Store
	ctx         context.Context
	abort       context.CancelCauseFunc
	timeout     *connlimit.Timer
	pauseCaller connlimit.Pause // may be nil
	untrack     func()          // removes the handshake from store.unfinished

	priority  priority
	computing bool // it holds a place
	answered  bool // it has written to the client
}

func (h *incomingHandshake) Read(b []byte) (int, error) {
	h.stopComputing()
	n, err := h.Conn.Read(b)
	if n == 0 {
		return 0, err
	}
	if err := h.startComputing(); err != nil {
		return 0, err
	}
	return n, err
}

func (h *incomingHandshake) Write(b []byte) (int, error) {
	h.stopComputing()
	h.answered = true
	return h.Conn.Write(b)
}

// startComputing takes a place. It fails if the work would be in vain.
func (h *incomingHandshake) startComputing() error {
	h.computing = h.store.queue.tryAcquire()
	if !h.computing {
		if err := h.awaitPlace(); err != nil {
			return err
		}
	}
	h.priority = begun
	return h.checkOpen()
}

func (h *incomingHandshake) stopComputing() {
	if h.computing {
		h.computing = false
		h.store.queue.release()
	}
}

// awaitPlace waits in the queue. Meanwhile no timeout runs, and no newcomer can evict the handshake.
func (h *incomingHandshake) awaitPlace() error {
	h.untrack()
	resumeTimeout := h.timeout.Pause()
	defer resumeTimeout()
	if h.pauseCaller != nil {
		resumeCaller := h.pauseCaller()
		defer resumeCaller()
	}
	if h.store.queued != nil {
		h.store.queued.Inc()
		defer h.store.queued.Dec()
	}
	for {
		if err := h.checkOpen(); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(h.ctx, overdueAfter)
		h.computing = h.store.queue.acquire(ctx, h.priority)
		cancel()
		if h.computing {
			return h.track()
		}
		if h.priority == fresh {
			h.priority = overdue
		}
	}
}

// track counts the handshake among the unfinished ones (K3). Only one that has yet to compute can be refused.
func (h *incomingHandshake) track() error {
	limit := pendingHandshakesMax
	if h.priority == begun {
		limit = math.MaxInt
	}
	untrack, ok := h.store.unfinished.Add(limit, handshakeGrace, func() { h.abort(errBusy) })
	if !ok {
		return errBusy
	}
	h.untrack = untrack
	return nil
}

// checkOpen fails if either end has given the connection up. A client that closes after the server's answer does not
// count, since it may have sent requests, or an alert that explains a failure.
func (h *incomingHandshake) checkOpen() error {
	if h.ctx.Err() != nil {
		return context.Cause(h.ctx)
	}
	socket, ok := h.Conn.(syscall.Conn)
	if !ok || h.answered {
		return nil
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	left := false
	err = raw.Read(func(fd uintptr) bool { // also fails after the read deadline, with which a stopping server ends reads
		left = peerHasClosed(int(fd))
		return true
	})
	if left {
		return errClientLeft
	}
	return err
}

// end gives back what the handshake holds.
func (h *incomingHandshake) end() {
	h.stopComputing()
	h.untrack()
}
