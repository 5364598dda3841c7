package api

import (
	"context"

	"strandline/broker/bucket/forward"
	"strandline/broker/bucket/traffic"
	"strandline/broker/bucket/zone"
	"strandline/broker/quota"
	"strandline/broker/security/authorizer"
	"strandline/broker/wire"
)

// Conn is the handlers' state for one connection. A Deferred may read the fields that
// never change. Only the connection's reader goroutine uses Dismissed.
type Conn struct {
	// Listener is the name of the listener that accepted the connection.
	Listener string
	// Remote is the address of the client.
	Remote string
	// Principal is the caller, such as User:alice. It is fixed before the first request
	// that needs a right.
	Principal string
	// Console says that the client is a page of the console, behind an admin listener.
	Console bool
	// Quota counts the connection's use and holds its delay. It may be nil.
	Quota *quota.Client
	// Draining is closed when the server stops. Waiting fetches then return the
	// data that they have.
	Draining <-chan struct{}
	// Dismissed is set by a handler. The server closes the connection after that response,
	// so that the client asks another broker.
	Dismissed bool

	// forwarded says that another broker has passed the request on, and has authorized it.
	forwarded bool

	// holds has its own lock: deferred responses use it too.
	holds holds
	// lane is nil until the connection writes to a bucket topic.
	lane *forward.Lane

	remoteTurn remoteTurn

	memo authorizer.Memo

	metered  traffic.Conn
	forecast traffic.Forecast
	zone     zoneMemo
}

// Anonymous is the principal of a connection without a login or a certificate.
const Anonymous = "User:ANONYMOUS"

// call is a request with its connection. Every handler gets one. It is passed by
// value, so that it costs no allocation.
type call struct {
	*Conn
	wire.Request
	// from is where the client ran when the request arrived.
	from zone.Client
}

// detach drops the views of the frame, which a Deferred outlives.
func (c *call) detach() { c.ClientID, c.Body = nil, nil }

// Deferred is a response that could not be given at once.
type Deferred interface {
	// Complete waits until the response can be given and writes it, whole
	// frames only, to out. It is called once, by another goroutine than the
	// one that reads the connection, when every earlier response has been
	// completed. An error closes the connection.
	Complete(ctx context.Context, out *wire.Out) error
	// Abandon is called instead of Complete where the connection has ended.
	Abandon()
}

// Pollable is a Deferred that can share a write with the response before it.
type Pollable interface {
	// Ready reports whether Complete would return without waiting.
	Ready() bool
}
