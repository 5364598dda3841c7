package memnet

import (
	"context"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// pair is a connection from machine a to machine b.
type pair struct {
	*testing.T
	*Net
	a, b net.Conn
}

func (p pair) send(c net.Conn, text string) {
	_, err := c.Write([]byte(text))
	require.NoError(p, err)
}

func (p pair) expect(c net.Conn, text string, wantErr error) {
	p.Helper()
	require.NoError(p, c.SetReadDeadline(time.Now().Add(10*time.Second)))
	b := make([]byte, 64)
	n, err := c.Read(b)
	require.ErrorIs(p, err, wantErr)
	require.Equal(p, text, string(b[:n]))
}

func (p pair) expectDial(wantErr error) {
	p.Helper()
	ctx, cancel := context.WithTimeout(p.Context(), time.Second)
	defer cancel()
	_, err := p.Host("a").Dial(ctx, "b:1")
	require.ErrorIs(p, err, wantErr)
}

func TestConnection(t *testing.T) {
	for name, test := range map[string]func(pair){
		"a close follows the bytes": func(p pair) {
			p.send(p.a, "x")
			require.NoError(p, p.a.Close())
			p.expect(p.b, "x", nil)
			p.expect(p.b, "", io.EOF)
		},
		"a kill resets and refuses": func(p pair) {
			old := p.Host("b")
			old.Kill()
			p.expect(p.a, "", syscall.ECONNRESET)
			p.expectDial(syscall.ECONNREFUSED)
			require.NotSame(p, old, p.Host("b"))
			_, err := old.Listen(":1")
			require.Error(p, err)
		},
		"a lost machine is silent until it is back": func(p pair) {
			p.Host("b").Vanish()
			p.send(p.a, "x")
			p.expect(p.a, "", os.ErrDeadlineExceeded)
			p.expectDial(context.DeadlineExceeded)
			p.Host("b")
			p.expect(p.a, "", syscall.ECONNRESET)
		},
		"a cut holds bytes back": func(p pair) {
			p.CutOneWay("a", "b")
			p.send(p.a, "x")
			p.send(p.b, "y")
			p.expect(p.a, "y", nil)
			p.expect(p.b, "", os.ErrDeadlineExceeded)
			p.expectDial(context.DeadlineExceeded)
			time.AfterFunc(time.Second, p.RepairAll)
			p.expect(p.b, "x", nil)
		},
		"a drop stops only the connections to its port": func(p pair) {
			p.Drop("a", "b", 2)
			p.Drop("b", "a", 1)
			p.send(p.a, "x")
			p.expect(p.b, "x", nil)
			p.expectDial(nil)
			p.Drop("a", "b", 1)
			p.send(p.a, "y")
			p.expect(p.b, "", os.ErrDeadlineExceeded)
			p.expectDial(context.DeadlineExceeded)
			p.RepairAll()
			p.expect(p.b, "y", nil)
		},
		"a refusal resets and lasts": func(p pair) {
			p.Refuse("b", "a")
			p.expect(p.a, "", syscall.ECONNRESET)
			p.expectDial(syscall.ECONNREFUSED)
			p.RepairAll()
			p.expectDial(nil)
		},
		"a slow link keeps the order": func(p pair) {
			start := time.Now()
			p.Slow("a", "b", time.Second)
			p.send(p.a, "x")
			p.Repair("a", "b")
			p.send(p.a, "y")
			p.expect(p.b, "xy", nil)
			require.Equal(p, time.Second, time.Since(start))
		},
		"a frozen process connects but does not answer": func(p pair) {
			p.Host("b").Freeze()
			p.expectDial(nil)
			p.send(p.b, "x")
			p.expect(p.a, "", os.ErrDeadlineExceeded)
			p.Host("b").Thaw()
			p.expect(p.a, "x", nil)
		},
		"a full buffer stops the writer": func(p pair) {
			start := time.Now()
			p.send(p.a, string(make([]byte, bufferBytes)))
			time.AfterFunc(time.Second, func() { _, _ = p.b.Read(make([]byte, 1)) })
			p.send(p.a, "x")
			require.Equal(p, time.Second, time.Since(start))
		},
		"a reset breaks both ends": func(p pair) {
			p.send(p.a, "x")
			p.Reset("a", "b")
			p.expect(p.a, "", syscall.ECONNRESET)
			p.expect(p.b, "", syscall.ECONNRESET)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := pair{T: t, Net: New()}
				l, err := p.Host("b").Listen(":1")
				require.NoError(t, err)
				p.a, err = p.Host("a").Dial(t.Context(), l.Addr().String())
				require.NoError(t, err)
				p.b, err = l.Accept()
				require.NoError(t, err)
				test(p)
			})
		})
	}
}
