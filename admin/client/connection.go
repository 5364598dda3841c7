package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/output"
	"strandline/admin/release"
	"strandline/admin/report"
	"strandline/admin/usage"
	"strandline/broker/extension"
	"strandline/broker/security/clientauth"
	"strandline/internal/cluster"
	"strandline/internal/peer"
)

const (
	defaultClientID = extension.CLIClientID
	// maxDialTimeout is how long one of several brokers may take before the next is tried.
	maxDialTimeout = 5 * time.Second
	// closeGrace is how long an orderly close may take before it is cut short.
	closeGrace = 500 * time.Millisecond
)

// SoftwareVersion is the version that commands give in ApiVersions.
const SoftwareVersion = release.Number

// clusterIdentity records which cluster a command talks to. The first broker that
// answers sets the id, and it is always a bootstrap server.
type clusterIdentity struct {
	first atomic.Pointer[string]
	local sync.Map // the set of broker addresses that are on this machine
}

// id returns the cluster id, or "" if no broker has answered yet.
func (c *clusterIdentity) id() string { return *cmp.Or(c.first.Load(), new(string)) }

// Connection is a Kafka client that talks to one cluster only and can be aborted.
type Connection struct {
	*kgo.Client
	Flags *Flags
	// Abort fails all requests at once and cancels Life with the given cause.
	Abort context.CancelCauseFunc
	Life  context.Context
	// dialErr is the result of the latest attempt to reach a broker.
	dialErr atomic.Pointer[error]
	// lastClosedBy is the latest address that closed the connection without an answer.
	lastClosedBy atomic.Pointer[string]
}

// AllowZoneRouting returns a client option that lets brokers direct the client to replicas in its own zone, as they do
// other clients. Without it, the client sees the real leaders of topics with write.path=bucket.
func AllowZoneRouting() kgo.Opt {
	return kgo.SoftwareNameAndVersion(extension.CLIClientID, SoftwareVersion)
}

// FetchFromLeaders makes later connections ignore client.rack.
func (fl *Flags) FetchFromLeaders() { fl.fileOptions = append(fl.fileOptions, kgo.Rack("")) }

// Connect creates a client. The returned context ends with ctx or with an abort.
// The client outlives ctx, so a consumer can still commit after a signal.
func (fl *Flags) Connect(ctx context.Context, opts ...kgo.Opt) (context.Context, *Connection, error) {
	return fl.ConnectThrough(ctx, func(socket net.Conn) net.Conn { return socket }, opts...)
}

// ConnectThrough is Connect for a client that reaches each broker through what wrap returns. wrap sees no encryption.
func (fl *Flags) ConnectThrough(
	ctx context.Context, wrap func(net.Conn) net.Conn, opts ...kgo.Opt,
) (context.Context, *Connection, error) {
	life, endLife := context.WithCancelCause(context.WithoutCancel(ctx))
	ctx, cancel := context.WithCancelCause(ctx)
	conn := &Connection{Flags: fl, Life: life, Abort: func(err error) { endLife(err); cancel(err) }}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		socket, err := conn.dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return wrap(socket), nil
	}
	base := []kgo.Opt{
		kgo.SeedBrokers(fl.brokers.seeds(fl.Seeds)...), kgo.ClientID(defaultClientID), kgo.WithContext(life),
		kgo.Dialer(dial), kgo.DisableClientMetrics(),
		kgo.SoftwareNameAndVersion(extension.CLISoftwareName, SoftwareVersion),
		kgo.RetryTimeout(fl.Timeout), kgo.RequestRetries(3),
		kgo.RequestTimeoutOverhead(min(max(fl.Timeout/3, 10*time.Second), 15*time.Minute)),
		// Short pauses let a command notice a restarted broker well within --timeout.
		kgo.MetadataMinAge(time.Second),
		kgo.RetryBackoffFn(func(fails int) time.Duration {
			return time.Duration(min(max(fails, 1), 4)) * 250 * time.Millisecond
		}),
	}
	if fl.security.Mechanism != nil {
		base = append(base, kgo.SASL(fl.security.Mechanism))
	}
	var err error
	if conn.Client, err = kgo.NewClient(slices.Concat(base, opts, fl.fileOptions)...); err != nil {
		conn.Abort(nil)
		return nil, nil, usage.Errorf("%w", err)
	}
	return ctx, conn, nil
}

// Failure returns the cause of an abort, or nil. Call it before Shutdown.
func (conn *Connection) Failure() error { return context.Cause(conn.Life) }

// LastDialError returns the error of the latest attempt to reach a broker, or nil. Reaching a lone broker at
// its bootstrap address does not hide a failure at its advertised one.
func (conn *Connection) LastDialError() error {
	return cmp.Or(*cmp.Or(conn.dialErr.Load(), new(error)), conn.Flags.brokers.loneBrokerError())
}

func (conn *Connection) Shutdown() {
	defer time.AfterFunc(closeGrace, func() { conn.Abort(nil) }).Stop()
	conn.Close()
	conn.Abort(nil)
}

// dial connects to a broker and checks its cluster id. Without the check, a broker
// behind a tunnel that advertises localhost:9092 would direct the command to the
// cluster on this machine.
func (conn *Connection) dial(ctx context.Context, _, address string) (_ net.Conn, err error) {
	c := conn.Flags
	advertised := c.isOnlyAdvertised(address)
	if advertised && !c.brokers.hasSeveralBrokers() { // if packets are dropped, this attempt outlasts the command
		c.brokers.recordFirstAttempt(address, &advertisedError{clientauth.DialError(address, errSilent), address})
	}
	defer func(request context.Context) {
		if err != nil && advertised {
			err = &advertisedError{err, address}
		}
		if request.Err() == nil {
			conn.dialErr.Store(new(err))
		}
		if err != nil {
			c.brokers.recordNoResponse(address)
		}
		if err == nil || request.Err() == nil {
			c.brokers.recordDialResult(address, err)
		}
	}(ctx)
	limit := c.Timeout + closeGrace
	if n := len(c.Seeds); n > 1 || c.brokers.hasSeveralBrokers() {
		limit = min(c.Timeout/time.Duration(n+1), c.brokers.dialTimeout(address))
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer context.AfterFunc(conn.Life, cancel)()
	socket, meta, err := c.security.Connect(ctx, address)
	if err != nil {
		return nil, conn.handleDialError(ctx, address, err)
	}
	id := *cmp.Or(meta.ClusterID, new(string))
	c.cluster.first.CompareAndSwap(nil, &id)
	if c.cluster.id() != id {
		_ = socket.Close()
		err = &ExplainedError{
			Err: fmt.Errorf(
				"the broker at %s belongs to cluster %s, but %s answered as cluster %s; check -b and the broker's advertised.listeners",
				address,
				output.SafeName(id),
				c.Bootstrap,
				output.SafeName(c.cluster.id()),
			),
		}
		conn.Abort(err)
		return nil, err
	}
	c.brokers.recordBrokers(meta.Brokers)
	if isLocalConnection(socket) {
		c.cluster.local.Store(address, true)
	}
	return socket, nil
}

// handleDialError returns the error of a failed dial. It ends the command at once if no broker
// will accept the command's security settings.
func (conn *Connection) handleDialError(ctx context.Context, address string, err error) error {
	c := conn.Flags
	if op, ok := err.(*net.OpError); ok && op.Op == "dial" { // only the bare error of the socket
		return err
	}
	var refused *clientauth.RefusedError
	if c.security.Dial == nil { // a Dialer's connections have no security settings
		refused = c.security.Diagnose(ctx, address, err)
	}
	if refused != nil && refused.Temporary {
		return clientauth.DialError(address, refused)
	}
	if refused != nil {
		if all := c.brokers.recordSecurityFailure(address, refused, c.Seeds); all || refused.Everywhere {
			conn.Abort(&ExplainedError{Err: refused})
		}
		err = refused
	} else {
		if errors.Is(err, clientauth.ErrClosedByPeer) {
			conn.lastClosedBy.Store(&address)
			err = fmt.Errorf("%w; the broker may be starting or stopping", err)
		}
		err = fmt.Errorf("%w (is that a %s Kafka listener?)", err, c.security.Protocol())
	}
	return clientauth.DialError(address, err)
}

func isLocalConnection(socket net.Conn) bool {
	near, _ := socket.LocalAddr().(*net.TCPAddr)
	far, _ := socket.RemoteAddr().(*net.TCPAddr)
	return near != nil && far != nil && (far.IP.IsLoopback() || far.IP.Equal(near.IP))
}

// TimeoutMillis returns the value for a request's timeout field. It is a little less than --timeout, so that the
// broker's more specific error arrives before the client gives up.
func (fl *Flags) TimeoutMillis() int32 {
	return int32(min((fl.Timeout - min(fl.Timeout/10, time.Second)).Milliseconds(), math.MaxInt32))
}

func (conn *Connection) Admin() *kadm.Client {
	adm := kadm.NewClient(conn.Client)
	adm.SetTimeoutMillis(conn.Flags.TimeoutMillis())
	return adm
}

// WithAdmin is WithConn with a Kafka admin client.
func (fl *Flags) WithAdmin(ctx context.Context, do func(context.Context, *kadm.Client) error) error {
	return fl.WithConn(ctx, func(ctx context.Context, conn *Connection) error { return do(ctx, conn.Admin()) })
}

// runWithNewClient runs do once, with a new client.
func (fl *Flags) runWithNewClient(
	ctx context.Context, deadline time.Time, do func(context.Context, *Connection) error,
) error {
	ctx, conn, err := fl.Connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Shutdown()
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	late := &ExplainedError{
		TimedOut: true,
		Err: fmt.Errorf(
			"%s: %s gave no answer within %s; check that the broker runs and that this is its Kafka listener, or raise --timeout",
			kerr.RequestTimedOut.Message,
			fl.Bootstrap,
			fl.Timeout,
		),
	}
	// Abort the client after the deadline, because kgo ignores the request's context during its handshake.
	defer time.AfterFunc(time.Until(deadline)+diagnosisTimeout, func() {
		conn.Abort(cmp.Or(fl.brokers.downBrokerError(), error(late)))
	}).Stop()
	if err = conn.findLiveSeed(ctx); err == nil {
		err = conn.verifyAdminCluster(ctx)
	}
	if err == nil {
		err = do(ctx, conn)
	}
	switch {
	case err == nil:
		return nil
	case conn.Failure() != nil:
		return conn.Failure()
	case fl.cluster.id() == "" && fl.brokers.anySecurityFailure() != nil:
		return &ExplainedError{Err: fl.brokers.anySecurityFailure()}
	case fl.cluster.id() == "" && conn.lastClosedBy.Load() != nil && ctx.Err() == nil:
		return cmp.Or(fl.askDisconnectReason(ctx, *conn.lastClosedBy.Load()), err)
	case errors.Is(ctx.Err(), context.DeadlineExceeded) && !errors.As(err, new(*ExplainedError)) &&
		!errors.As(err, new(*kerr.Error)):
		return cmp.Or(conn.LastDialError(), fl.brokers.downBrokerError(), error(late))
	}
	return err
}

// askDisconnectReason asks a node why it closed this client's connection. It returns nil if no
// node answers at address.
func (fl *Flags) askDisconnectReason(ctx context.Context, address string) error {
	if fl.security.Dial != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	mesh := peer.New(peer.TCP{}, peer.Identity{Node: cluster.NoBroker, Version: fl.Version})
	defer mesh.Close()
	mesh.SetSecurity(peer.Security{Credentials: fl.peerCredentials})
	node, err := peer.Call[report.ProbeResult](ctx, mesh, peer.Endpoint{Node: cluster.NoBroker, Address: address},
		report.ProbeMethod, report.ProbeRequest{})
	if err == nil && !node.Serving {
		return &ExplainedError{
			Err: fmt.Errorf(
				"%s: node %d at %s runs but serves no clients: %s. A node that is starting waits while there is no quorum; see its log",
				kerr.BrokerNotAvailable.Message,
				node.Node,
				address,
				cmp.Or(strings.Join(node.Reasons, "; "), "it is starting"),
			),
		}
	}
	if err == nil {
		return &ExplainedError{
			Err: fmt.Errorf(
				"node %d takes no clients at %s; if that is its controller listener, give -b a broker's client listener",
				node.Node, address),
		}
	}
	return nil
}
