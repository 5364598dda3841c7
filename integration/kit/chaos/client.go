package chaos

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/extension"
)

const (
	// brokerTimeoutMs is the timeout in requests, and answerMax the client's own.
	brokerTimeoutMs  = 1000
	answerMax        = 1500 * time.Millisecond
	responseMaxBytes = 16 << 20
)

var errNoLeader = errors.New("no leader is known")

// client sends raw requests, for one goroutine. Unlike a client library it never
// retries or redirects, so the history shows each answer and the node that gave it.
type client struct {
	cluster   Cluster
	conns     map[int32]net.Conn
	zone      string        // named in the client id, unless it is ""
	gap       time.Duration // between the requests of one exchange
	answerMax time.Duration
}

func newClient(c Cluster) *client {
	return &client{cluster: c, conns: map[int32]net.Conn{}, answerMax: answerMax}
}

func (c *client) close() {
	for _, conn := range c.conns {
		_ = conn.Close()
	}
	clear(c.conns)
}

// exchange sends all requests before it reads a response. After an error it returns
// the responses that did arrive.
func (c *client) exchange(node int32, requests ...kmsg.Request) (responses []kmsg.Response, err error) {
	conn, err := c.connect(node)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = conn.Close()
			delete(c.conns, node)
		}
	}()
	_ = conn.SetDeadline(time.Now().Add(c.answerMax + time.Duration(len(requests)-1)*c.gap))
	for i, req := range requests {
		if i > 0 && c.gap > 0 {
			time.Sleep(c.gap)
		}
		if _, err := conn.Write(c.encode(req, int32(i))); err != nil {
			return nil, err
		}
	}
	for i, req := range requests {
		resp := req.ResponseKind()
		if err := readResponse(conn, uint32(i), resp); err != nil {
			return responses, err
		}
		responses = append(responses, resp)
	}
	return responses, nil
}

func (c *client) encode(req kmsg.Request, correlation int32) []byte {
	id := extension.CLIClientID // checkISRs must see no fenced broker
	if c.zone != "" {
		id = "chaos,zone=" + c.zone
	}
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID(id)).AppendRequest(nil, req, correlation)
}

// deliver returns once a node has read a request, and answer then waits for the response.
// The proof is the response to a request that precedes it in the same write. The client
// must not be used again.
func (c *client) deliver(node int32, req kmsg.Request) (answer func() (kmsg.Response, error), err error) {
	conn, err := c.connect(node)
	if err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Now().Add(answerMax))
	ahead := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{}}
	if _, err := conn.Write(append(c.encode(ahead, 0), c.encode(req, 1)...)); err != nil {
		return nil, err
	}
	return func() (kmsg.Response, error) {
		resp := req.ResponseKind()
		_ = conn.SetDeadline(time.Now().Add(answerMax))
		return resp, readResponse(conn, 1, resp)
	}, readResponse(conn, 0, ahead.ResponseKind())
}

func (c *client) connect(node int32) (net.Conn, error) {
	if node < 1 {
		return nil, errNoLeader
	}
	if conn := c.conns[node]; conn != nil {
		return conn, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), answerMax)
	defer cancel()
	conn, err := c.cluster.Dial(ctx, c.cluster.Address(node))
	if err == nil {
		c.conns[node] = conn
	}
	return conn, err
}

func readResponse(r io.Reader, correlation uint32, resp kmsg.Response) error {
	var head [8]byte // length, correlation id
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	size := binary.BigEndian.Uint32(head[:]) - 4
	if size > responseMaxBytes || binary.BigEndian.Uint32(head[4:]) != correlation {
		// A retry would hide this.
		panic(fmt.Sprintf("chaos: the response to request %d starts with %x", correlation, head))
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return err
	}
	if resp.IsFlexible() {
		body = body[1:] // the header has no tags
	}
	if err := resp.ReadFrom(body); err != nil {
		panic(fmt.Sprintf("chaos: the response to request %d: %v", correlation, err)) // a retry would hide this too
	}
	return nil
}

// ask sends one request. code picks the error code from the response.
func ask[R kmsg.Response](c *client, node int32, req kmsg.Request, code func(R) int16) (resp R, err error) {
	responses, err := c.exchange(node, req)
	if err != nil {
		return resp, err
	}
	resp = responses[0].(R)
	return resp, kerr.ErrorForCode(code(resp))
}

// refused reports whether err is a broker's answer.
func refused(err error) bool {
	var answer *kerr.Error
	return errors.As(err, &answer)
}
