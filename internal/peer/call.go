package peer

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"
)

const callStream = "calls"

// RemoteError is an error that another node's handler returned, as text. Outcomes that callers must distinguish belong
// in the reply type instead.
type RemoteError struct {
	Message string `json:"message"`
	// Unserved says that no handler ran: the node is starting or lacks the method.
	Unserved bool `json:"unserved,omitempty"`
}

func (e *RemoteError) Error() string { return e.Message }

// IsUnserved reports whether a call failed with RemoteError.Unserved.
func IsUnserved(err error) bool {
	remote, ok := errors.AsType[*RemoteError](err)
	return ok && remote.Unserved
}

type callFrame struct {
	Method string          `json:"method,omitempty"`
	Body   json.RawMessage `json:"body,omitempty"`
	Err    *RemoteError    `json:"error,omitempty"`
}

type method struct {
	scope ListenerRoles
	serve func(ctx context.Context, from Identity, body []byte) ([]byte, error)
}

// Handle serves the calls of a method. ctx ends when the caller closes the connection or the
// mesh closes. Requests and replies travel as JSON.
func Handle[Req, Reply any](
	m *Mesh,
	methodName string,
	scope ListenerRoles,
	serve func(ctx context.Context, from Identity, req Req) (Reply, error),
) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.methods[methodName] = method{scope, func(ctx context.Context, from Identity, body []byte) ([]byte, error) {
		var req Req
		if err := json.Unmarshal(body, &req); err != nil {
			return nil, err
		}
		reply, err := serve(ctx, from, req)
		if err != nil {
			return nil, err
		}
		return json.Marshal(reply)
	}}
}

// Call calls a method on another node, at most once. Each method has its own
// connections, so slow calls of one never delay another. A dial outlives ctx, and then serves a later call.
// If ctx ends after the call was sent, its connection is closed, which ends the handler.
func Call[Reply any](ctx context.Context, m *Mesh, to Endpoint, methodName string, req any) (Reply, error) {
	return call[Reply](ctx, m, to, methodName, req, (*connPool).closeConn)
}

// Query is Call for a question with a short timeout, whose handler may finish after ctx has ended. The
// connection stays open for a late reply, so a slow answer does not cost the next query a dial.
func Query[Reply any](ctx context.Context, m *Mesh, to Endpoint, methodName string, req any) (Reply, error) {
	return call[Reply](ctx, m, to, methodName, req, (*connPool).keepConn)
}

func call[Reply any](
	ctx context.Context, m *Mesh, to Endpoint, methodName string, req any, abandon func(*connPool, *callConn),
) (reply Reply, err error) {
	body, err := json.Marshal(req)
	if err != nil {
		return reply, err
	}
	answer, err := m.pool(poolKey{to, methodName}).exchange(ctx, callFrame{Method: methodName, Body: body}, abandon)
	if err != nil {
		return reply, err
	}
	if answer.Err != nil {
		return reply, answer.Err
	}
	err = json.Unmarshal(answer.Body, &reply)
	return reply, err
}

// callConn is a connection that carries calls. It reads all the time, so it notices a
// close while it is idle or while a handler runs.
type callConn struct {
	conn   net.Conn
	self   Identity // the identity that this node presented, on an outgoing connection
	frames chan callFrame
	ctx    context.Context // ends with the connection, and its cause says why
	end    context.CancelCauseFunc
	expiry *time.Timer // runs while the connection is idle in a pool
}

func (m *Mesh) newCallConn(c net.Conn) *callConn {
	l := &callConn{conn: c, frames: make(chan callFrame)}
	l.ctx, l.end = context.WithCancelCause(m.ctx)
	context.AfterFunc(l.ctx, func() { _ = c.Close() })
	m.spawn(l.read)
	return l
}

func (c *callConn) read() {
	r := bufio.NewReader(c.conn)
	for {
		var msg callFrame
		if err := readFrame(r, callMaxBytes, &msg); err != nil {
			c.end(err)
			return
		}
		select {
		case c.frames <- msg:
		case <-c.ctx.Done():
			return
		}
	}
}

func (m *Mesh) serveCalls(c net.Conn, from Identity, scope ListenerRoles) {
	l := m.newCallConn(c)
	for {
		select {
		case <-l.ctx.Done():
			return
		case msg := <-l.frames:
			if err := writeFrame(c, m.dispatchCall(l.ctx, from, scope, msg)); err != nil {
				l.end(err)
			}
		}
	}
}

func (m *Mesh) dispatchCall(ctx context.Context, from Identity, scope ListenerRoles, msg callFrame) callFrame {
	m.mu.Lock()
	self, h := m.self, m.methods[msg.Method]
	m.mu.Unlock()
	// Check the cluster id again: this node may have joined a cluster since the connection was opened.
	if h.scope&scope == 0 || self.inOtherCluster(from) {
		return callFrame{
			Err: &RemoteError{
				Message:  fmt.Sprintf("node %d does not serve %q on this listener", self.Node, msg.Method),
				Unserved: true,
			},
		}
	}
	body, err := h.serve(ctx, from, msg.Body)
	if err != nil {
		return callFrame{Err: &RemoteError{Message: err.Error()}}
	}
	return callFrame{Body: body}
}
