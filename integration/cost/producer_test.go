package cost

import (
	"bufio"
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"iter"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

const requestsInFlight = 5

// rawProducer sends one batch again and again with acks=all. It encodes each connection's
// request once, so it leaves nearly all CPU time to the brokers.
type rawProducer struct {
	topic       string
	batch       []byte
	connections int
	lasting     time.Duration
	bytesMax    int     // ends the load early, unless it is 0
	perSecond   float64 // bytes; 0 sends as fast as the brokers acknowledge
}

func randomBatch(records, valueBytes int) []byte {
	builder := recordbatch.NewBuilder(recordbatch.Options{})
	now := time.Now().UnixMilli() // differences of time would make the size vary
	for range records {
		value := make([]byte, valueBytes)
		_, _ = rand.Read(value)
		builder.Add(now, nil, value)
	}
	return builder.Build()
}

// run takes the address of each partition's leader. It returns the sorted milliseconds from
// the time when each request was due until its acknowledgement.
func (p rawProducer) run(leaders []string) (latencies []float64, took time.Duration, err error) {
	var conns []*rawConn
	for i := range p.connections {
		conn, err := dialRaw(leaders[i%len(leaders)], p.lasting)
		if err != nil {
			return nil, 0, err
		}
		defer conn.Close()
		conns = append(conns, conn)
	}
	each := make([][]float64, len(conns))
	errs := make([]error, len(conns))
	var running sync.WaitGroup
	start := time.Now()
	for i, conn := range conns {
		req := kit.Produce(8, p.topic, int32(i%len(leaders)), p.batch)
		req.TimeoutMillis = 30_000
		running.Go(func() { each[i], errs[i] = conn.pipeline(req, p.schedule(start, i)) })
	}
	running.Wait()
	took = time.Since(start)
	return slices.Sorted(slices.Values(slices.Concat(each...))), took, cmp.Or(errs...)
}

// schedule yields the time when each request of one connection is due, and not before that
// time. At a fixed rate these times do not depend on the broker. So a stall counts for every
// request that it delays, also for those that could not be sent meanwhile.
func (p rawProducer) schedule(start time.Time, connection int) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		for n := connection; p.bytesMax == 0 || n*len(p.batch) < p.bytesMax; n += p.connections {
			due := time.Now()
			if p.perSecond > 0 {
				due = start.Add(time.Duration(float64(n*len(p.batch)) * float64(time.Second) / p.perSecond))
			}
			if due.Sub(start) >= p.lasting {
				return
			}
			if wait := time.Until(due); wait > 0 {
				<-time.After(wait)
			}
			if !yield(due) {
				return
			}
		}
	}
}

// rawConn is a connection for request versions without tagged fields. Unlike kit.Raw, it
// reads all responses into one buffer.
type rawConn struct {
	net.Conn
	reader *bufio.Reader
	buffer []byte
}

// dialRaw returns once the broker serves the connection. It fails a minute after lasting.
func dialRaw(addr string, lasting time.Duration) (*rawConn, error) {
	conn, err := net.DialTimeout("tcp", addr, kit.ClusterTimeout)
	if err != nil {
		return nil, err
	}
	return newRawConn(conn, lasting)
}

func newRawConn(conn net.Conn, lasting time.Duration) (*rawConn, error) {
	_ = conn.SetDeadline(time.Now().Add(lasting + kit.ClusterTimeout))
	c := &rawConn{Conn: conn, reader: bufio.NewReader(conn)}
	if _, err := c.call(&kmsg.ApiVersionsRequest{}); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return c, nil
}

func encode(req kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("cost")).AppendRequest(nil, req, 0)
}

func (c *rawConn) call(req kmsg.Request) (kmsg.Response, error) {
	if _, err := c.Write(encode(req)); err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	return resp, c.receive(resp)
}

// receive decodes a response, which is valid until the next one.
func (c *rawConn) receive(resp kmsg.Response) error {
	var header [8]byte // size and correlation id
	if _, err := io.ReadFull(c.reader, header[:]); err != nil {
		return err
	}
	size := int(binary.BigEndian.Uint32(header[:])) - 4
	c.buffer = slices.Grow(c.buffer[:0], size)[:size]
	if _, err := io.ReadFull(c.reader, c.buffer); err != nil {
		return err
	}
	return resp.ReadFrom(c.buffer)
}

// pipeline sends req at each time of the schedule, and returns the latencies in ms. It closes
// the connection.
func (c *rawConn) pipeline(req *kmsg.ProduceRequest, schedule iter.Seq[time.Time]) (latencies []float64, err error) {
	defer c.Close()
	dues := make(chan time.Time, requestsInFlight)
	// The sender needs a token for each request but the first.
	tokens := make(chan struct{}, requestsInFlight)
	defer close(tokens)
	for range requestsInFlight - 1 {
		tokens <- struct{}{}
	}
	go func() {
		defer close(dues)
		frame := encode(req)
		for due := range schedule {
			dues <- due
			if _, err := c.Write(frame); err != nil {
				return // reading this request's response fails too
			}
			if _, open := <-tokens; !open {
				return
			}
		}
	}()
	resp := &kmsg.ProduceResponse{Version: req.Version}
	for due := range dues {
		if err := c.receive(resp); err != nil {
			return nil, err
		}
		if err := kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); err != nil {
			return nil, err
		}
		latencies = append(latencies, time.Since(due).Seconds()*1000)
		tokens <- struct{}{}
	}
	return latencies, nil
}

func TestAStallCountsForEveryRequestThatWasDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := rawProducer{
			batch:       make([]byte, 1000),
			connections: 1,
			lasting:     2 * time.Second,
			perSecond:   100_000,
		}
		req := kit.Produce(8, "t", 0, p.batch)
		client, broker := net.Pipe()
		go func() {
			resp := kmsg.ProduceResponse{
				Version: req.Version,
				Topics:  []kmsg.ProduceResponseTopic{{Partitions: []kmsg.ProduceResponseTopicPartition{{}}}},
			}
			frame := resp.AppendTo(make([]byte, 8))
			binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
			time.Sleep(time.Second)
			for {
				if _, err := io.CopyN(io.Discard, broker, int64(len(encode(req)))); err != nil {
					return
				}
				_, _ = broker.Write(frame)
			}
		}()
		conn := &rawConn{Conn: client, reader: bufio.NewReader(client)}
		latencies, err := conn.pipeline(req, p.schedule(time.Now(), 0))
		require.NoError(t, err)
		require.Len(t, latencies, 200)
		for i, ms := range latencies {
			require.InDelta(t, max(0, 1000-10*i), ms, 0.001)
		}
	})
}
