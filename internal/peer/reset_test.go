package peer

import (
	"context"
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/connlimit"
)

// Under TLS the node has read the client's request, so a plain close would give the client an EOF.
func TestAStoppingNodeResetsAClientWithTLS(t *testing.T) {
	// This stands in for TLS: the handshake is one byte, and further reads go through a buffer.
	handshake := func(_ context.Context, c net.Conn, _ connlimit.Pause) (net.Conn, string, error) {
		_, err := c.Read(make([]byte, 1))
		return struct{ net.Conn }{c}, Anonymous, err
	}
	l, err := TCP{}.Listen("127.0.0.1:0")
	require.NoError(t, err)
	m := New(nil, Identity{Node: 1})
	defer m.Close()
	require.NoError(t, m.Split(l, InterBroker, Guard{TLS: handshake}).Close())

	client, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer client.Close()
	_, err = client.Write([]byte{tlsHandshakeByte, 0})
	require.NoError(t, err)
	_, err = client.Read(make([]byte, 1))
	require.ErrorIs(t, err, syscall.ECONNRESET)
}
