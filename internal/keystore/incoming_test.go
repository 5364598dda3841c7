package keystore

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// busyStore returns a store with one place, which the test holds.
func busyStore(t *testing.T) *Store {
	ca := issue(t, nil, "ca")
	s := open(t, ca, issue(t, ca, "node"))
	s.queue.free = 0
	return s
}

func clientHello(t *testing.T) []byte {
	c := &script{in: bytes.NewReader(nil)}
	require.Error(t, tls.Client(c, &tls.Config{ServerName: "host"}).Handshake())
	return c.out.Bytes()
}

// arrive starts the server's side of a handshake, and returns the client's socket.
func arrive(ctx context.Context, s *Store) (net.Conn, <-chan error) {
	near, far := net.Pipe()
	ended := make(chan error, 1)
	go func() {
		_, err := s.Accept(ctx, near, nil)
		ended <- err
	}()
	return far, ended
}

// connect starts both sides of a handshake. The client has no timeout.
func connect(t *testing.T, s *Store) <-chan error {
	c, ended := arrive(t.Context(), s)
	go func() { _ = tls.Client(c, s.ClientConfig("host")).Handshake() }()
	synctest.Wait()
	return ended
}

func TestAQueuedHandshakeOutlastsTimeoutAndNewcomers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := busyStore(t)
		queued := connect(t, s)
		time.Sleep(3 * handshakeTimeout)
		for range pendingHandshakesMax + 1 {
			arrive(t.Context(), s)
		}
		time.Sleep(handshakeGrace)

		other := busyStore(t)
		other.queue.release()
		require.NoError(t, <-connect(t, other), "another listener does not wait")
		require.Empty(t, queued)
		s.queue.release()
		require.NoError(t, <-queued)
		require.Equal(t, 1, s.queue.free)
	})
}

func TestStalledClientsHoldNoPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, hello, began := busyStore(t), clientHello(t), time.Now()
		s.queue.release()
		var stalled []<-chan error
		for _, sent := range [][]byte{hello[:20], hello} { // the server then blocks in a read, and in a write
			c, ended := arrive(t.Context(), s)
			_, _ = c.Write(sent)
			stalled = append(stalled, ended)
		}
		synctest.Wait()
		require.NoError(t, <-connect(t, s))
		require.Zero(t, time.Since(began))
		for _, ended := range stalled {
			require.ErrorIs(t, <-ended, errTimedOut)
		}
		require.Equal(t, 1, s.queue.free)
	})
}

func TestBegunHandshakesGoFirstAndOverdueOnesLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, order := busyStore(t), make(chan string, 5)
		dial := func(ctx context.Context, name string) (sendByte func()) {
			near, far := net.Pipe()
			go func() { _, _ = s.Accept(ctx, near, func() func() { return func() { order <- name } }) }()
			return func() {
				_, _ = far.Write([]byte{0x16})
				synctest.Wait()
			}
		}
		s.queue.release()
		first := dial(t.Context(), "begun")
		first()
		require.True(t, s.queue.tryAcquire())
		dial(t.Context(), "overdue")()
		time.Sleep(overdueAfter)
		ctx, cancel := context.WithCancel(t.Context())
		dial(ctx, "cancelled")()
		dial(t.Context(), "older")()
		dial(t.Context(), "newer")()
		first()
		cancel()
		require.Equal(t, "cancelled", <-order)
		s.queue.release()
		for _, want := range []string{"begun", "older", "newer", "overdue"} {
			require.Equal(t, want, <-order)
		}
	})
}

func TestAClientThatLeftTheQueueGetsNoAnswer(t *testing.T) {
	s := busyStore(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	dialed, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer dialed.Close()
	accepted, err := l.Accept()
	require.NoError(t, err)
	sent := clientHello(t)
	if runtime.GOOS != "linux" { // unread bytes would hide the close
		sent = sent[:20]
	}
	_, err = dialed.Write(sent)
	require.NoError(t, err)

	_, err = s.Accept(t.Context(), accepted, func() func() {
		require.NoError(t, dialed.(*net.TCPConn).CloseWrite())
		return func() {}
	})
	require.ErrorIs(t, err, errClientLeft)
	answer, _ := io.ReadAll(dialed)
	require.Empty(t, answer)
}
