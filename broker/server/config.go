package server

import (
	"context"
	"log/slog"
	"net"
	"time"

	"strandline/broker/api"
	"strandline/broker/budget"
	"strandline/broker/quota"
	"strandline/broker/security/sasl"
	"strandline/broker/wire"
	"strandline/internal/descriptors"
	"strandline/internal/keystore"
)

// Handler answers requests. api.Handler implements it.
type Handler interface {
	// Serve writes one response frame to out or returns a DeferredResponse. It does neither if
	// the request expects no response. q and its buffers are valid until Serve returns. An
	// error closes the connection.
	Serve(ctx context.Context, c *api.Conn, q *wire.Request, out *wire.Out) (api.DeferredResponse, error)
}

// Config configures a Server. Zero values take the defaults of DefaultConfig.
type Config struct {
	Handler Handler
	Logger  *slog.Logger
	Metrics *Metrics
	// SASL authenticates the connections of SASL listeners. It may be nil.
	SASL *sasl.Service
	// Quotas enforces client quotas. It may be nil.
	Quotas *quota.Quotas

	// Bind opens a listening socket at host:port. Nil: TCP.
	Bind func(address string) (net.Listener, error)
	// Share, if set, wraps each socket that Listen binds, so that other protocols can share the port. It returns a
	// listener that yields only the Kafka connections.
	Share func(name string, l net.Listener) net.Listener

	// Keys holds the key stores of the TLS listeners. It is nil without TLS.
	Keys *keystore.Set

	// Dirs are the directories that hold the files from which records are sent. Concurrent disk reads are limited per
	// directory.
	Dirs []string

	// MaxSockets caps the connections of all listeners, regardless of SetLimits.
	MaxSockets int
	// Descriptors lowers MaxSockets while log files need the file descriptors. It may be nil.
	Descriptors DescriptorBudget
	// ProtectedListener is exempt from the broker-wide limits of SetLimits.
	ProtectedListener string
	// IdleMax is connections.max.idle.ms.
	IdleMax time.Duration
	// MaxRequestBytes is socket.request.max.bytes.
	MaxRequestBytes int
	// RequestMemory is the budget of all large requests, from queued.max.request.bytes. 0 is unlimited.
	RequestMemory int64
	// SlowSenderMemory is the part of RequestMemory that is not for bucket topics or full disks; see budget.New.
	SlowSenderMemory int64
	// Admit classifies a large request; see api.Handler.Admit. Nil: by its size.
	Admit func(c *api.Conn, q *wire.Request, waited time.Duration) api.Admission
	// MaxInFlight and MaxInFlightBytes bound the requests of one connection
	// that wait to be answered.
	MaxInFlight      int
	MaxInFlightBytes int
	// SendBufferBytes and ReceiveBufferBytes are socket.send.buffer.bytes and socket.receive.buffer.bytes. With -1 or 0,
	// the operating system tunes the size.
	SendBufferBytes    int
	ReceiveBufferBytes int
}

// DefaultConfig returns the default limits.
func DefaultConfig() Config {
	return Config{
		MaxSockets:       1<<31 - 1,
		IdleMax:          10 * time.Minute,
		MaxRequestBytes:  100 << 20,
		MaxInFlight:      256,
		MaxInFlightBytes: 128 << 20,
	}
}

func (c Config) withDefaults() Config {
	d := DefaultConfig()
	pick := func(v *int, def int) {
		if *v <= 0 {
			*v = def
		}
	}
	pick(&c.MaxSockets, d.MaxSockets)
	pick(&c.MaxRequestBytes, d.MaxRequestBytes)
	pick(&c.MaxInFlight, d.MaxInFlight)
	pick(&c.MaxInFlightBytes, d.MaxInFlightBytes)
	if c.IdleMax <= 0 {
		c.IdleMax = d.IdleMax
	}
	if c.Bind == nil {
		c.Bind = func(address string) (net.Listener, error) { return net.Listen("tcp", address) }
	}
	if c.Admit == nil {
		c.Admit = func(_ *api.Conn, q *wire.Request, _ time.Duration) api.Admission {
			return api.Admission{Class: budget.BySize(q.Bytes)}
		}
	}
	if c.Descriptors == nil {
		c.Descriptors = descriptors.Unlimited()
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Metrics == nil {
		c.Metrics = NewMetrics(nil)
	}
	return c
}
