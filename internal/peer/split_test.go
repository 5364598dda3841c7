package peer

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/connlimit"
)

// pipes is a listener in memory.
type pipes chan net.Conn

func (p pipes) Addr() net.Addr { return &net.TCPAddr{} }
func (p pipes) Close() error   { close(p); return nil }

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (p pipes) dial() net.Conn {
	near, far := net.Pipe()
	p <- far
	return near
}

func TestALateGreetingIsStillANodes(t *testing.T) {
	oneByte := func(_ context.Context, c net.Conn, _ connlimit.Pause) (net.Conn, string, error) {
		_, err := c.Read(make([]byte, 1))
		return c, Anonymous, err
	}
	for _, g := range []Guard{{}, {NodesOnly: true}, {TLS: oneByte}} {
		for _, late := range []time.Duration{700 * time.Millisecond, ConnectTimeout - time.Millisecond} {
			synctest.Test(t, func(t *testing.T) {
				m, l := New(nil, Identity{Node: 1}), make(pipes)
				defer m.Close()
				m.Split(l, InterBroker, g)
				d := clientHandshake{conn: l.dial(), prefix: []byte{nodeMagicByte}}
				defer d.conn.Close()
				if g.TLS != nil {
					_, err := d.conn.Write([]byte{tlsHandshakeByte})
					require.NoError(t, err)
				}
				time.Sleep(late)
				answer, err := d.roundTrip(greeting{Stream: callStream})
				require.NoError(t, err)
				require.Equal(t, callStream, answer.Stream)
			})
		}
	}
}

func TestManySilentClientsAreAllServedAndDelayNoNodeForLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, l := New(nil, Identity{Node: 1}), make(pipes)
		defer m.Close()
		others, served := m.Split(l, InterBroker, Guard{}), make(chan net.Conn, 2*unroutedConnsMax)
		go func() {
			for c, err := others.Accept(); err == nil; c, err = others.Accept() {
				served <- c
			}
		}()
		began := time.Now()
		for range cap(served) {
			l.dial()
		}
		d := clientHandshake{conn: l.dial(), prefix: []byte{nodeMagicByte}}
		defer d.conn.Close()
		_, err := d.roundTrip(greeting{Stream: callStream})
		require.NoError(t, err)
		require.Less(t, time.Since(began), ConnectTimeout/2)
		time.Sleep(2 * ConnectTimeout)
		require.Len(t, served, cap(served))
	})
}

func TestSlowTLSClientsDoNotEvictEachOther(t *testing.T) {
	requireAllServed(t, func(connlimit.Pause) { time.Sleep(time.Second) })
}

func TestHandshakesThatWaitForAProcessorAreKept(t *testing.T) {
	requireAllServed(t, func(pause connlimit.Pause) {
		resume := pause()
		time.Sleep(2 * handshakeTimeout)
		resume()
	})
}

// requireAllServed connects more TLS clients at once than may be pending.
func requireAllServed(t *testing.T, handshake func(connlimit.Pause)) {
	synctest.Test(t, func(t *testing.T) {
		m, l := New(nil, Identity{Node: 1}), make(pipes)
		defer m.Close()
		slowTLS := func(ctx context.Context, c net.Conn, pause connlimit.Pause) (net.Conn, string, error) {
			handshake(pause)
			return c, Anonymous, ctx.Err()
		}
		others, served := m.Split(l, InterBroker, Guard{TLS: slowTLS}), make(chan net.Conn, 2*pendingConnsMax)
		go func() {
			for c, err := others.Accept(); err == nil; c, err = others.Accept() {
				served <- c
			}
		}()
		for range cap(served) {
			_, _ = l.dial().Write([]byte{tlsHandshakeByte})
		}
		time.Sleep(time.Minute)
		require.Len(t, served, cap(served))
	})
}
