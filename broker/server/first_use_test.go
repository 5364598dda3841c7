package server

import (
	"fmt"
	"io"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/wire"
)

// S10.
func TestAStopResetsOnlyNewUnusedConnections(t *testing.T) {
	s := New(Config{Handler: &script{}})
	port, err := s.Listen("TEST", "127.0.0.1", 0)
	require.NoError(t, err)
	require.NoError(t, s.Serve())
	dial := func(keys ...int16) net.Conn {
		c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		for _, key := range keys {
			_, err := c.Write(request(key, 1))
			require.NoError(t, err)
			readAnswer(t, c)
		}
		return c
	}
	idle := dial(wire.KeyAPIVersions)
	revived := dial(wire.KeyAPIVersions)
	s.mu.Lock()
	for c := range s.conns {
		c.lastUsed.Store(time.Now().Add(-10 * time.Second).UnixNano())
	}
	s.mu.Unlock()
	_, err = revived.Write(request(wire.KeyAPIVersions, 2))
	require.NoError(t, err)
	readAnswer(t, revived)
	silent := dial()
	greeted := dial(wire.KeyAPIVersions)
	used := dial(wire.KeyAPIVersions, wire.KeyProduce)
	require.NoError(t, s.Close(t.Context()))

	for c, want := range map[net.Conn]error{
		silent:  syscall.ECONNRESET,
		greeted: syscall.ECONNRESET,
		revived: syscall.ECONNRESET,
		idle:    io.EOF,
		used:    io.EOF,
	} {
		_, err := c.Read(make([]byte, 1))
		require.ErrorIs(t, err, want)
	}
}

// S10. The request has been read when the stop resets its connection.
func TestAResetConnectionStartsNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &script{}
		s, m := startMemory(t, Config{Handler: h})
		defer closeNow(t, s)
		client := m.dial()
		synctest.Wait()
		s.mu.Lock()
		for c := range s.conns {
			require.True(t, c.use.forbid())
		}
		s.mu.Unlock()
		_, err := client.Write(request(wire.KeyProduce, 1))
		require.NoError(t, err)
		synctest.Wait()
		require.Empty(t, h.startedNow())
		ended(t, client)
	})
}
