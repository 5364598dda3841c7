package peer

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"strandline/integration/kit/memnet"
)

// passwords admits User:node. Every user's password is "secret".
var passwords = Guard{
	Login: func(string) (SASLExchange, error) {
		return func(_ context.Context, token []byte) ([]byte, string, error) {
			if parts := strings.Split(string(token), "\x00"); len(parts) == 3 && parts[2] == "secret" {
				return nil, "User:" + parts[1], nil
			}
			return nil, "", errors.New("wrong password")
		}, nil
	},
	Admits: func(_ context.Context, principal string) bool { return principal == "User:node" },
}

func as(user, password string) Credentials {
	return Credentials{Login: plain.Auth{User: user, Pass: password}.AsMechanism()}
}

// guarded starts a node that answers "node" with its id.
func guarded(
	t *testing.T, network Network, self Identity, scope ListenerRoles, g Guard, creds Credentials, reverse bool,
) (*Mesh, Endpoint) {
	l, err := network.Listen("127.0.0.1:0")
	require.NoError(t, err)
	m := New(network, self)
	t.Cleanup(func() { _ = m.Close() })
	s := Security{Credentials: func(Endpoint) (Credentials, bool) { return creds, true }}
	if reverse {
		s.Reverse = l.Addr().String
	}
	m.SetSecurity(s)
	Handle(m, "node", Controller, func(context.Context, Identity, int) (int, error) { return int(self.Node), nil })
	m.Split(l, scope, g)
	return m, Endpoint{Node: self.Node, Address: l.Addr().String()}
}

func TestOnlyNodePrincipalsAreServed(t *testing.T) {
	both := passwords
	both.Plaintext = true
	for name, c := range map[string]struct {
		guard Guard
		creds Credentials
		cause string
	}{
		"a node":                      {passwords, as("node", "secret"), ""},
		"a client":                    {passwords, as("alice", "secret"), "User:alice may not act as a node"},
		"a wrong password":            {passwords, as("node", "guess"), "the SASL login failed"},
		"no login":                    {passwords, Credentials{}, "requires a SASL login"},
		"a login that is not wanted":  {Guard{}, as("node", "secret"), "has no SASL"},
		"plaintext in the transition": {both, Credentials{}, ""},
		"a node in the transition":    {both, as("node", "secret"), ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				host := memnet.New().Host("host")
				_, to := guarded(t, host, Identity{Node: 1, ClusterID: "c"}, Controller, c.guard, Credentials{}, false)
				m, _ := guarded(t, host, Identity{Node: 2}, Controller, Guard{}, c.creds, false)
				_, err := Call[int](t.Context(), m, to, "node", 0)
				if c.cause == "" {
					require.NoError(t, err)
					return
				}
				var dial *DialError
				require.ErrorAs(t, err, &dial)
				require.ErrorAs(t, err, new(*HandshakeError))
				require.ErrorContains(t, err, c.cause)
				require.Empty(t, dial.Found.ClusterID)
				require.False(t, isHangUp(err), "a hang-up counts as the end of a process")
			})
		})
	}
}

func TestBrokenOffHandshakeIsNoHangUpOfALiveNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := memnet.New().Host("host")
		creds := Credentials{TLS: func(context.Context, net.Conn, string) (net.Conn, error) { return nil, io.EOF }}
		m, _ := guarded(t, host, Identity{Node: 2}, Controller, Guard{}, creds, false)
		_, live := guarded(t, host, Identity{Node: 1}, Controller, Guard{}, Credentials{}, false)
		_, _, err := m.Open(t.Context(), live, callStream)
		require.ErrorAs(t, err, new(*HandshakeError))
		require.False(t, isHangUp(err))

		proxy, err := host.Listen("127.0.0.1:0")
		require.NoError(t, err)
		defer proxy.Close()
		go func() {
			for c, err := proxy.Accept(); err == nil; c, err = proxy.Accept() {
				_ = c.Close()
			}
		}()
		_, _, err = m.Open(t.Context(), Endpoint{Node: 1, Address: proxy.Addr().String()}, callStream)
		require.True(t, isHangUp(err), "a proxy before a dead node: %v", err)
	})
}

func TestControllerReachesABrokerWithoutCredentialsForIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := memnet.New().Host("host")
		controller, atController := guarded(t, host, Identity{Node: 1}, Controller, passwords, Credentials{}, false)
		broker, atBroker := guarded(t, host, Identity{Node: 2}, Controller|InterBroker, passwords,
			as("node", "secret"), true)
		_, err := Call[int](t.Context(), controller, atBroker, "node", 0)
		require.ErrorAs(t, err, new(*HandshakeError))
		_, err = Call[int](t.Context(), broker, atController, "node", 0)
		require.NoError(t, err)
		for range 3 {
			c, found, err := controller.Open(t.Context(), atBroker, callStream)
			require.NoError(t, err)
			require.Equal(t, atBroker.Node, found.Node)
			require.NoError(t, c.Close())
		}
		require.NoError(t, broker.Close())
		_, _, err = controller.Open(t.Context(), atBroker, callStream)
		require.ErrorIs(t, err, syscall.ECONNREFUSED, "the end of the process still shows")
	})
}

func TestOldestStrangerGivesWay(t *testing.T) {
	var s pendingConns
	c, _ := net.Pipe()
	oldest, leave := s.track(t.Context(), c, 3)
	defer leave()
	for range 3 {
		require.NoError(t, oldest.Err())
		_, leave := s.track(t.Context(), io.NopCloser(nil), 3)
		defer leave()
	}
	require.Error(t, oldest.Err())
	_, err := c.Write([]byte{0})
	require.ErrorIs(t, err, io.ErrClosedPipe)
}

// script is a connection that delivers fixed bytes and keeps what it is sent.
type script struct {
	net.Conn
	in  io.Reader
	out bytes.Buffer
}

func (s *script) Read(p []byte) (int, error)    { return s.in.Read(p) }
func (s *script) Write(p []byte) (int, error)   { return s.out.Write(p) }
func (*script) Close() error                    { return nil }
func (*script) RemoteAddr() net.Addr            { return &net.TCPAddr{} }
func (*script) SetReadDeadline(time.Time) error { return nil }

// FuzzGreeting covers the first byte, the login and the greeting. Only a completed and
// audited login may open a stream or show the cluster id.
func FuzzGreeting(f *testing.F) {
	hello := greeting{Stream: callStream}
	token := func(s string) greeting { return greeting{Login: &loginStep{Mechanism: "PLAIN", Token: []byte(s)}} }
	for _, frames := range [][]greeting{
		{hello},
		{token("\x00node\x00secret"), hello},
		{token("\x00node\x00guess"), hello},
		{token("\x00alice\x00secret"), hello},
		{{Stream: callStream, Login: &loginStep{Done: true}}, hello},
		{{Stream: reverseStream, Reverse: "a:1"}},
	} {
		b := []byte{nodeMagicByte}
		for _, g := range frames {
			b, _ = appendFrame(b, g)
		}
		f.Add(b)
	}
	f.Add([]byte{nodeMagicByte, 0xFF, 0xFF, 0xFF, 0xFF})
	f.Fuzz(func(t *testing.T, input []byte) {
		m := New(TCP{}, Identity{ClusterID: "hidden-cluster"})
		defer m.Close()
		g, admitted := passwords, false
		g.Login = func(mechanism string) (SASLExchange, error) {
			exchange, err := passwords.Login(mechanism)
			return func(ctx context.Context, token []byte) ([]byte, string, error) {
				reply, principal, err := exchange(ctx, token)
				admitted = principal == "User:node"
				return reply, principal, err
			}, err
		}
		c := &script{in: bytes.NewReader(input)}
		audited := false
		g.NodesOnly, g.Audit = true, func(at AuthAttempt) { audited = at.Err == nil }
		serve := (&splitListener{mesh: m, scope: Controller, guard: g}).handshakeAndRoute(t.Context(), c, nil)
		require.True(t, serve == nil || audited)
		if !admitted {
			require.Nil(t, serve)
			require.NotContains(t, c.out.String(), `"clusterId":"hidden-cluster"`)
			require.Empty(t, m.offers)
		}
	})
}
