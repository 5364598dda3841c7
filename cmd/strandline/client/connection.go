package client

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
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
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/cmd/report"
	"strandline/cmd/strandline/output"
	"strandline/cmd/strandline/usage"
	"strandline/metadata/cluster"
	"strandline/metadata/peer"
)

const (
	defaultClientID = api.CommandClientID
	// dialMax is how long one of several brokers may take before the next is tried.
	dialMax = 5 * time.Second
	// closeGrace is how long an orderly close may take before it is cut short.
	closeGrace = 500 * time.Millisecond
)

// clusterIdentity records which cluster a command talks to. The first broker that
// answers sets the id, and it is always a bootstrap server.
type clusterIdentity struct {
	first atomic.Pointer[string]
	local sync.Map // the broker addresses that lead to this machine
}

// id returns the cluster id, or "" if no broker has answered yet.
func (c *clusterIdentity) id() string { return *cmp.Or(c.first.Load(), new(string)) }

// Connection is a Kafka client that talks to one cluster only and can be aborted.
type Connection struct {
	*kgo.Client
	Flags *Flags
	// Abort fails all requests at once and cancels life with the given cause.
	Abort context.CancelCauseFunc
	Life  context.Context
	// dialErr is the result of the latest attempt to reach a broker.
	dialErr atomic.Pointer[error]
	// hungUp is the latest address that closed the connection without an answer.
	hungUp atomic.Pointer[string]
}

// Connect creates a client. The returned context ends with ctx or with an abort.
// The client outlives ctx, so a consumer can still commit after a signal.
func (c *Flags) Connect(ctx context.Context, opts ...kgo.Opt) (context.Context, *Connection, error) {
	life, endLife := context.WithCancelCause(context.WithoutCancel(ctx))
	ctx, cancel := context.WithCancelCause(ctx)
	conn := &Connection{Flags: c, Life: life, Abort: func(err error) { endLife(err); cancel(err) }}
	base := []kgo.Opt{
		kgo.SeedBrokers(c.brokers.seeds(c.Seeds)...), kgo.ClientID(defaultClientID), kgo.WithContext(life), kgo.Dialer(conn.dial), kgo.DisableClientMetrics(),
		kgo.RetryTimeout(c.Timeout), kgo.RequestRetries(3), kgo.RequestTimeoutOverhead(min(max(c.Timeout/3, 10*time.Second), 15*time.Minute)),
		// Short pauses let a command notice a restarted broker well within --timeout.
		kgo.MetadataMinAge(time.Second),
		kgo.RetryBackoffFn(func(fails int) time.Duration { return time.Duration(min(max(fails, 1), 4)) * 250 * time.Millisecond }),
	}
	var err error
	if conn.Client, err = kgo.NewClient(slices.Concat(base, opts, c.fileOptions)...); err != nil {
		conn.Abort(nil)
		return nil, nil, usage.Errorf("%w", err)
	}
	return ctx, conn, nil
}

// Failure returns the cause of an abort, or nil. Call it before close.
func (conn *Connection) Failure() error { return context.Cause(conn.Life) }

// Unreachable returns the error of the latest attempt to reach a broker, or nil.
func (conn *Connection) Unreachable() error { return *cmp.Or(conn.dialErr.Load(), new(error)) }

func (conn *Connection) Shutdown() {
	defer time.AfterFunc(closeGrace, func() { conn.Abort(nil) }).Stop()
	conn.Close()
	conn.Abort(nil)
}

// dial connects to a broker and checks its cluster id. Without the check, a broker
// behind a tunnel that advertises localhost:9092 would direct the command to the
// cluster on this machine.
func (conn *Connection) dial(ctx context.Context, network, address string) (_ net.Conn, err error) {
	c := conn.Flags
	defer func(request context.Context) {
		if request.Err() == nil {
			conn.dialErr.Store(new(err))
		}
		if err != nil {
			c.brokers.missed(address)
		}
		if err == nil || request.Err() == nil {
			c.brokers.dialed(address, err)
		}
	}(ctx)
	limit := c.Timeout + closeGrace
	if n := len(c.Seeds); n > 1 || c.brokers.several() {
		limit = min(c.Timeout/time.Duration(n+1), c.brokers.dialLimit(address))
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer context.AfterFunc(conn.Life, cancel)()
	socket, err := dialHost(ctx, network, address)
	if err != nil {
		return nil, err
	}
	keep := context.AfterFunc(ctx, func() { _ = socket.Close() })
	meta, err := askCluster(socket)
	if !keep() {
		err = ErrNoAnswer
	}
	if err != nil {
		_ = socket.Close()
		if errors.Is(err, errHungUp) {
			conn.hungUp.Store(&address)
		}
		// The client library moves on to the next broker after a net.OpError.
		return nil, &net.OpError{Op: "dial", Net: network, Addr: socket.RemoteAddr(), Err: fmt.Errorf("%w (is that a PLAINTEXT Kafka listener?)", err)}
	}
	id := *cmp.Or(meta.ClusterID, new(string))
	if c.cluster.first.CompareAndSwap(nil, &id); c.cluster.id() != id {
		_ = socket.Close()
		err = &ExplainedError{Err: fmt.Errorf("the broker at %s belongs to cluster %s, but %s answered as cluster %s; check -b and the broker's advertised.listeners",
			address, output.Shown(id), c.Bootstrap, output.Shown(c.cluster.id()))}
		conn.Abort(err)
		return nil, err
	}
	c.brokers.learn(meta.Brokers)
	if onThisMachine(socket) {
		c.cluster.local.Store(address, true)
	}
	return socket, nil
}

var (
	ErrNoAnswer = errors.New("the connection is open but silent")
	errHungUp   = errors.New("the connection was closed")
)

func onThisMachine(socket net.Conn) bool {
	near, _ := socket.LocalAddr().(*net.TCPAddr)
	far, _ := socket.RemoteAddr().(*net.TCPAddr)
	return near != nil && far != nil && (far.IP.IsLoopback() || far.IP.Equal(near.IP))
}

// askCluster sends a Metadata request for no topics. Every broker since Kafka
// 0.11 supports version 4.
func askCluster(socket io.ReadWriter) (*kmsg.MetadataResponse, error) {
	const maxBytes = 1 << 20
	req := &kmsg.MetadataRequest{Version: 4, Topics: []kmsg.MetadataRequestTopic{}}
	if _, err := socket.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(defaultClientID)).AppendRequest(nil, req, 0)); err != nil {
		return nil, err
	}
	var size uint32
	if err := binary.Read(socket, binary.BigEndian, &size); err != nil {
		return nil, fmt.Errorf("%w: %w", errHungUp, err)
	}
	if size < 4 || size > maxBytes {
		return nil, errors.New("the answer is in another protocol")
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(socket, frame); err != nil {
		return nil, err
	}
	resp := &kmsg.MetadataResponse{Version: req.Version}
	return resp, resp.ReadFrom(frame[4:])
}

// TimeoutMillis is the time that a request gives the broker. It is a little less than
// --timeout, so that the broker's own explanation arrives.
func (c *Flags) TimeoutMillis() int32 {
	return int32(min((c.Timeout - min(c.Timeout/10, time.Second)).Milliseconds(), math.MaxInt32))
}

func (conn *Connection) Admin() *kadm.Client {
	adm := kadm.NewClient(conn.Client)
	adm.SetTimeoutMillis(conn.Flags.TimeoutMillis())
	return adm
}

// WithAdmin is WithConn with a Kafka admin client.
func (c *Flags) WithAdmin(ctx context.Context, do func(context.Context, *kadm.Client) error) error {
	return c.WithConn(ctx, func(ctx context.Context, conn *Connection) error { return do(ctx, conn.Admin()) })
}

// attempt runs do once, with a new client.
func (c *Flags) attempt(ctx context.Context, deadline time.Time, do func(context.Context, *Connection) error) error {
	ctx, conn, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Shutdown()
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	late := &ExplainedError{Err: fmt.Errorf("%s: %s gave no answer within %s; check that the broker runs and that this is its Kafka listener, or raise --timeout",
		kerr.RequestTimedOut.Message, c.Bootstrap, c.Timeout)}
	// The client library ignores the request's context during its handshake.
	defer time.AfterFunc(time.Until(deadline)+lateAnswerMax, func() { conn.Abort(cmp.Or(c.brokers.stillDown(), error(late))) }).Stop()
	if err = conn.firstContact(ctx); err == nil {
		err = conn.confirmAdmin(ctx)
	}
	if err == nil {
		err = do(ctx, conn)
	}
	switch {
	case err == nil:
		return nil
	case conn.Failure() != nil:
		return conn.Failure()
	case c.cluster.id() == "" && conn.hungUp.Load() != nil && ctx.Err() == nil:
		return cmp.Or(whyHungUp(ctx, *conn.hungUp.Load(), c.Version), err)
	case errors.Is(ctx.Err(), context.DeadlineExceeded) && !errors.As(err, new(*ExplainedError)) && !errors.As(err, new(*kerr.Error)):
		return cmp.Or(conn.Unreachable(), c.brokers.stillDown(), error(late))
	}
	return err
}

// whyHungUp asks a node why it has hung up on this client. It returns nil if no
// node answers at address.
func whyHungUp(ctx context.Context, address, version string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	mesh := peer.New(peer.TCP{}, peer.Identity{Node: cluster.NoBroker, Version: version})
	defer mesh.Close()
	node, err := peer.Call[report.Probed](ctx, mesh, peer.Endpoint{Node: cluster.NoBroker, Address: address}, report.ProbeMethod, report.Probe{})
	if err == nil && !node.Serving {
		return &ExplainedError{Err: fmt.Errorf("%s: node %d at %s runs but serves no clients: %s. A node cannot start while there is no quorum; see its log",
			kerr.BrokerNotAvailable.Message, node.Node, address, cmp.Or(strings.Join(node.Reasons, "; "), "it is starting"))}
	}
	if err == nil {
		return &ExplainedError{Err: fmt.Errorf("node %d takes no clients at %s; if that is its controller listener, give -b a broker's client listener", node.Node, address)}
	}
	return nil
}
