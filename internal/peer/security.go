package peer

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"

	"strandline/internal/connlimit"
	"strandline/internal/ratelimit"
)

// Anonymous is the principal of a connection without a certificate or a login.
const Anonymous = "User:ANONYMOUS"

// Guard configures how a listener authenticates other nodes. The zero value admits every node.
type Guard struct {
	Listener string // the listener's name, for log messages
	// TLS runs the server's side of a handshake and returns the certificate's principal.
	// It applies its own timeout, and calls the Pause, if not nil, when it waits for a processor.
	// nil: the listener has no TLS.
	TLS func(context.Context, net.Conn, connlimit.Pause) (c net.Conn, principal string, err error)
	// Login starts the server's side of a SASL exchange. nil: the listener has no SASL.
	Login func(mechanism string) (SASLExchange, error)
	// Watch, if not nil, monitors a completed login and calls revoke if it becomes invalid before stop is called. stop is
	// nil for a login that cannot be revoked.
	Watch func(mechanism, principal string, revoke func()) (stop func(), err error)
	// Audit, if not nil, is called for each attempt to connect as a node, unless it is admitted without credentials.
	Audit func(AuthAttempt)
	// Admits reports whether a principal may act as a node. If it is nil, all principals may.
	Admits func(ctx context.Context, principal string) bool
	// Plaintext also admits nodes that use neither TLS nor SASL.
	Plaintext bool
	// NodesOnly turns Kafka clients away.
	NodesOnly bool
}

// AuthAttempt is one attempt of a caller to authenticate as a node.
type AuthAttempt struct {
	Remote    string
	Principal string // empty if the caller has shown none
	Mechanism string // the SASL mechanism, "SSL" for a certificate, or "none"
	Err       error  // nil if the caller was admitted
}

// SASLExchange processes the next token of a SASL login. The login is complete once it returns a principal and no
// error. It delays failures to slow down password guessing.
type SASLExchange = func(ctx context.Context, token []byte) (reply []byte, principal string, err error)

// Credentials is how a node connects to one kind of listener. The zero value is plaintext.
type Credentials struct {
	// TLS runs the client's side of a handshake. nil: no TLS. If the other end
	// closes the connection, the error matches io.EOF.
	TLS func(ctx context.Context, c net.Conn, host string) (net.Conn, error)
	// Login is the SASL mechanism. nil: no SASL.
	Login sasl.Mechanism
}

func (c Credentials) plaintext() bool { return c.TLS == nil && c.Login == nil }

// Security is how a mesh connects to other nodes.
type Security struct {
	// Credentials returns the credentials for an endpoint, and whether it is a controller listener.
	// nil: plaintext.
	Credentials func(Endpoint) (c Credentials, controller bool)
	// Reverse, if not nil, returns this node's address. The node then opens connections that controllers use instead of
	// dialling that address (see reverse.go).
	Reverse func() string
	// Explain turns an error of TLS into a sentence. nil: errors stay as they are.
	Explain func(error) error
	// Logger gets failed handshakes. nil: they are not logged.
	Logger *slog.Logger
}

// SetSecurity sets how the mesh connects. Call it before any other method.
func (m *Mesh) SetSecurity(s Security) { m.security = s }

// HandshakeError means that a live process answered, but TLS, the login or the principal check failed. It wraps no
// error, so that callers cannot mistake a closed connection for the death of that process.
type HandshakeError struct{ Cause string }

func (e *HandshakeError) Error() string { return "the handshake between nodes failed: " + e.Cause }

// loginStep is one step of a SASL exchange, in either direction.
type loginStep struct {
	Mechanism string `json:"mechanism,omitempty"`
	Token     []byte `json:"token,omitempty"`
	Done      bool   `json:"done,omitempty"`
}

// Handshake failures that both ends log.
var (
	errNeedsTLS = errors.New("the listener requires TLS, but the connection is plaintext: " +
		"give the listener the same protocol on all nodes, or set node.security.transition while that changes")
	errNeedsLogin = errors.New("the listener requires a SASL login, but the node sent none: " +
		"give the listener the same protocol on all nodes, or set node.security.transition while that changes")
	errNoTLS = errors.New(
		"the listener has no TLS, but the connection uses it: give the listener the same protocol on all nodes")
	errNoLogin = errors.New(
		"the listener has no SASL, but the node tried to log in: give the listener the same protocol on all nodes")
	errClientOnControllerListener = errors.New(
		"a controller listener takes no Kafka clients once any listener is secured: use a client listener")
)

// Nodes retry forever, so each kind of failed handshake is logged once in warnInterval, up to warnKindsMax kinds.
const (
	warnInterval = 30 * time.Second
	warnKindsMax = 10
)

func (m *Mesh) warn(limit *ratelimit.Log, kind, msg string, args ...any) {
	if m.security.Logger != nil && m.ctx.Err() == nil && limit.Allow(kind, warnInterval) {
		m.security.Logger.Warn(msg, args...)
	}
}
