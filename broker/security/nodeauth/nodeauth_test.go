package nodeauth

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"strandline/broker/security/audit"
	"strandline/broker/security/sasl"
	"strandline/internal/cluster"
	"strandline/internal/keystore"
	"strandline/internal/peer"
	"strandline/metadata/access"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

const (
	ownLogin = `.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="secret";`
	// secured has logins on every listener but OPEN.
	secured = `node.id=1|controller.quorum.voters=1@localhost:9093,2@localhost:9193|controller.listener.names=CONTROLLER|inter.broker.listener.name=INTERNAL|` +
		`listeners=CLIENT://localhost:9092,CONTROLLER://localhost:9093,INTERNAL://localhost:9094,OPEN://localhost:9095|` +
		`listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT,OPEN:PLAINTEXT|` +
		`sasl.enabled.mechanisms=SCRAM-SHA-256|sasl.mechanism.controller.protocol=SCRAM-SHA-256|sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256|` +
		`connection.failed.authentication.delay.ms=0|node.principals=User:listed|super.users=User:root|` +
		`listener.name.controller` + ownLogin + `|listener.name.internal` + ownLogin
)

// node is an Auth with the product's logins. The metadata has the users listed, root and alice.
type node struct {
	*Auth
	t      *testing.T
	logins *sasl.Service
	users  atomic.Pointer[access.Tables]

	mu  sync.Mutex
	log bytes.Buffer
}

func (n *node) Write(line []byte) (int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.log.Write(line)
}

// audited returns the audit lines since the last call.
func (n *node) audited() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	defer n.log.Reset()
	return n.log.String()
}

// newNode takes key=value pairs, which | separates. A later pair wins.
func newNode(t *testing.T, settings string) (*node, error) {
	props := map[string]string{}
	for pair := range strings.SplitSeq(settings, "|") {
		key, value, _ := strings.Cut(pair, "=")
		props[key] = value
	}
	b, _, err := config.ParseBroker(props)
	require.NoError(t, err)
	n := &node{t: t}
	n.logins, err = sasl.New(sasl.Config{Broker: b})
	require.NoError(t, err)
	n.users.Store(&access.Tables{})
	n.logins.SetUsers(func() sasl.Users { return sasl.Users{Tables: *n.users.Load()} })
	keys, err := keystore.OpenSet(b.TLS, slog.New(slog.DiscardHandler), nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = keys.Close(context.Background()) })
	n.Auth, err = New(Config{
		Broker: &b,
		Logins: n.logins,
		Audit:  audit.New(slog.New(slog.NewTextHandler(n, nil)), prometheus.NewRegistry()),
		Keys:   keys.ForListener,
		Image:  func() *image.Image { return nil },
	})
	return n, err
}

func startNode(t *testing.T, settings string) *node {
	n, err := newNode(t, settings)
	require.NoError(t, err)
	rows, err := access.PasswordRows(map[string]string{"listed": "secret", "root": "secret", "alice": "secret"})
	require.NoError(t, err)
	n.change(rows...)
	return n
}

func (n *node) change(rows ...access.Row) {
	next, err := n.users.Load().Apply(rows)
	require.NoError(n.t, err)
	n.users.Store(&next)
	n.logins.UsersChanged()
}

func newMesh(t *testing.T, s peer.Security) *peer.Mesh {
	m := peer.New(peer.TCP{}, peer.Identity{Node: 1})
	m.SetSecurity(s)
	t.Cleanup(func() { _ = m.Close() })
	return m
}

// listen shares a listener, and serves the stream "echo" on it. shared is false for one that takes no nodes.
func (n *node) listen(name string) (at peer.Endpoint, shared bool) {
	l, err := peer.TCP{}.Listen("127.0.0.1:0")
	require.NoError(n.t, err)
	n.t.Cleanup(func() { _ = l.Close() })
	m := newMesh(n.t, n.Security())
	m.HandleStream("echo", peer.Controller|peer.InterBroker, func(c net.Conn, _ peer.Identity) {
		defer c.Close()
		_, _ = io.Copy(c, c)
	})
	return peer.Endpoint{
		Node:        cluster.NoBroker,
		Address:     l.Addr().String(),
		InterBroker: name == "INTERNAL",
	}, n.ShareListener(m, name, l) != l
}

// open connects as a node. Without a user it sends no login.
func open(t *testing.T, to peer.Endpoint, user, password string) (net.Conn, error) {
	var creds peer.Credentials
	if user != "" {
		creds.Login = scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	}
	return openWith(t, to, peer.Security{
		Credentials: func(peer.Endpoint) (peer.Credentials, bool) { return creds, false },
	})
}

func openWith(t *testing.T, to peer.Endpoint, s peer.Security) (net.Conn, error) {
	c, _, err := newMesh(t, s).Open(context.Background(), to, "echo")
	if err == nil {
		t.Cleanup(func() { _ = c.Close() })
	}
	return c, err
}

func echoes(c net.Conn) bool {
	_, _ = c.Write([]byte{1})
	_, err := c.Read(make([]byte, 1))
	return err == nil
}

func TestEachLoginAsANodeIsDecidedAndAudited(t *testing.T) {
	n := startNode(t, secured)
	at, _ := n.listen("CONTROLLER")
	for _, c := range []struct{ user, password, refusal, line string }{
		{
			"listed", "secret", "",
			`msg="node logged in" audit=login principal=User:listed remote=127.0.0.1:\d+ listener=CONTROLLER mechanism=SCRAM-SHA-256 node=true`,
		},
		{"root", "secret", "", `audit=login principal=User:root`},
		{"node", "secret", "", `audit=login principal=User:node`},
		{
			"alice", "secret", "may not act as a node",
			`audit=login_failed principal=User:alice .*may not act as a node.* node=true`,
		},
		{"root", "guess", "the SASL login failed", `audit=login_failed principal=User:root .*wrong password`},
		{"hunter2", "guess", "the SASL login failed", `audit=login_failed principal="" .*unknown user`},
		{"", "", "requires a SASL login", `audit=login_failed principal=User:ANONYMOUS .*mechanism=none`},
	} {
		conn, err := open(t, at, c.user, c.password)
		if c.refusal == "" {
			require.NoError(t, err)
			require.True(t, echoes(conn))
		} else {
			require.ErrorContains(t, err, c.refusal)
			require.NotRegexp(t, "wrong password|unknown user", err.Error())
		}
		require.Regexp(t, `^[^\n]*`+c.line+`[^\n]*\n$`, n.audited())
	}
}

func TestADeletedOrReplacedPasswordClosesItsConnectionsAsANode(t *testing.T) {
	n := startNode(t, secured)
	rows, err := access.PasswordRows(map[string]string{"node": "secret"})
	require.NoError(t, err)
	n.change(rows...)
	at, _ := n.listen("INTERNAL")
	conns := map[string]net.Conn{}
	for _, user := range []string{"listed", "root", "node"} {
		conns[user], err = open(t, at, user, "secret")
		require.NoError(t, err)
		require.True(t, echoes(conns[user]))
	}
	for _, user := range []string{"root", "node"} {
		n.change(access.Credential{User: user, Mechanism: access.SCRAMSHA256}.Row().Deletion())
	}
	require.False(t, echoes(conns["root"]))
	require.True(t, echoes(conns["listed"]))
	require.True(t, echoes(conns["node"]), "its login is in the static settings")
	_, err = open(t, at, "root", "secret")
	require.Error(t, err)

	rows, err = access.PasswordRows(map[string]string{"listed": "another", "node": "another"})
	require.NoError(t, err)
	n.change(rows...)
	require.False(t, echoes(conns["listed"]))
	require.True(t, echoes(conns["node"]))
}

func TestTheStepsOfATransition(t *testing.T) {
	for step, want := range map[string]struct {
		listeners          string // that take nodes
		plaintext, dialsIn bool
	}{
		config.TransitionNone:      {"CONTROLLER INTERNAL", false, true},
		config.TransitionListeners: {"CLIENT CONTROLLER INTERNAL", false, true},
		config.TransitionAccept:    {"CLIENT CONTROLLER INTERNAL OPEN", true, false},
		config.TransitionDial:      {"CLIENT CONTROLLER INTERNAL OPEN", true, true},
	} {
		n := startNode(t, secured+"|node.security.transition="+step)
		for _, name := range []string{"CLIENT", "CONTROLLER", "INTERNAL", "OPEN"} {
			at, shared := n.listen(name)
			require.Equal(t, strings.Contains(want.listeners, name), shared, "%s %s", step, name)
			if !shared {
				continue
			}
			_, err := open(t, at, "", "")
			require.Equal(t, want.plaintext && name != "CLIENT", err == nil, "%s %s: %v", step, name, err)
			require.True(t, n.audited() == "" || err != nil, "a node without credentials has no login to audit")
			if name == "CONTROLLER" || name == "INTERNAL" {
				_, err = openWith(t, at, n.Security())
				require.NoError(t, err, "%s %s", step, name)
				require.Equal(t, want.dialsIn, strings.Contains(n.audited(), "audit=login principal=User:node"),
					"%s %s", step, name)
			}
		}
	}
}

func TestOnlyANodeOfAClusterNeedsItsOwnLogin(t *testing.T) {
	const without = "|listener.name.internal.scram-sha-256.sasl.jaas.config="
	_, err := newNode(t, secured+without)
	require.ErrorContains(t, err, "cannot log in to other nodes on listener INTERNAL")

	alone := startNode(t, secured+without+"|controller.quorum.voters=1@localhost:9093")
	at, _ := alone.listen("INTERNAL")
	_, err = open(t, at, "alice", "secret")
	require.ErrorContains(t, err, "may not act as a node")
}

func TestAClosedTLSHandshakeIsNoWarning(t *testing.T) {
	n := startNode(t, secured)
	for cause, level := range map[keystore.Cause]string{keystore.Closed: "INFO", keystore.WrongProtocol: "WARN"} {
		n.guard("CONTROLLER").Audit(peer.AuthAttempt{Err: closedAsEOF(&keystore.Failure{Cause: cause})})
		require.Contains(t, n.audited(), "level="+level)
	}
}
