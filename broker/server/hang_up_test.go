package server

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/broker/wire"
	"strandline/metadata/access"
)

// writes returns produce requests of 14 bytes each, without their length.
func writes(acks int16, correlations ...int32) (b []byte) {
	for _, c := range correlations {
		frame := append(request(wire.KeyProduce, c), 0xff, 0xff) // no transactional id
		frame = binary.BigEndian.AppendUint16(frame, uint16(acks))
		binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
		b = append(b, frame...)
	}
	return b
}

func upTo(last int32) (correlations []int32) {
	for c := range last {
		correlations = append(correlations, c+1)
	}
	return correlations
}

// failing returns a Handler that fails some requests by their correlation id, and answers no write with acks=0.
func failing(errs map[int32]error) *script {
	return &script{serve: func(q *wire.Request) (api.DeferredResponse, bool, error) {
		return nil, api.IsUnackedWrite(q), errs[q.CorrelationID]
	}}
}

func firstIsMisdirected() *script { return failing(map[int32]error{1: api.ErrMisdirected}) }

func send(t *testing.T, c net.Conn, parts ...[]byte) {
	t.Helper()
	_, err := c.Write(slices.Concat(parts...))
	require.NoError(t, err)
}

// endsSilently requires that the server closes the connection without another response.
func endsSilently(t *testing.T, c net.Conn) {
	t.Helper()
	rest, _ := io.ReadAll(c)
	require.Empty(t, rest)
}

// S11, S13.
func TestAHangUpServesOnlyTheUnackedWritesThatFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := failing(map[int32]error{1: api.ErrMisdirected, 2: api.ErrFailedWithoutResponse, 6: api.ErrMisdirected})
		metrics := NewMetrics(nil)
		s, m := startMemory(t, Config{Handler: h, Metrics: metrics})
		defer closeNow(t, s)
		c, began := m.dial(), time.Now()
		send(t, c, writes(0, 1, 2), request(wire.KeyMetadata, 3), writes(1, 4), writes(-1, 5))
		time.Sleep(19 * time.Millisecond)
		send(t, c, writes(0, 6, 7), writes(0, 8)[:9])
		endsSilently(t, c)
		require.Equal(t, 39*time.Millisecond, time.Since(began))
		synctest.Wait()
		require.Equal(t, []int32{1, 2, 6, 7}, h.startedNow())
		require.Equal(t, 1.0, valueOf(t, metrics.closed.WithLabelValues(reasonMisdirected)))
		require.Zero(t, s.hungUpBytes.Load())
	})
}

func TestAnotherFailureOfAnUnackedWriteClosesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := failing(map[int32]error{1: api.ErrFailedWithoutResponse})
		s, m := startMemory(t, Config{Handler: h})
		defer closeNow(t, s)
		c, began := m.dial(), time.Now()
		send(t, c, writes(0, 1, 2))
		endsSilently(t, c)
		require.Zero(t, time.Since(began))
		require.Equal(t, []int32{1}, h.startedNow())
	})
}

// S11. The response is half sent when the server hangs up, and the next writes wait for it.
func TestAFailedSendDoesNotEndAHungUpConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &script{serve: func(q *wire.Request) (api.DeferredResponse, bool, error) {
			if api.IsUnackedWrite(q) {
				return nil, true, api.ErrMisdirected
			}
			response := newLater(q)
			close(response.ready)
			return response, false, nil
		}}
		quotas := quotasOf(t, access.Entity{User: access.DefaultName}, access.ProducerByteRate, 14)
		s, m := startMemory(t, Config{Handler: h, Quotas: quotas})
		defer closeNow(t, s)
		c := m.dial()
		send(t, c, writes(1, 0))
		synctest.Wait()
		send(t, c, writes(0, upTo(30)...))
		time.Sleep(time.Minute)
		require.Len(t, h.startedNow(), 31)
	})
}

// S13.
func TestAHungUpConnectionKeepsToItsQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := firstIsMisdirected()
		quotas := quotasOf(t, access.Entity{User: access.DefaultName}, access.ProducerByteRate, 14) // a write a second
		s, m := startMemory(t, Config{Handler: h, Quotas: quotas})
		send(t, m.dial(), writes(0, upTo(200)...))
		time.Sleep(100 * time.Second)
		require.InDelta(t, 100, len(h.startedNow()), 12)
		began := time.Now()
		require.NoError(t, s.Close(t.Context()))
		require.Zero(t, time.Since(began), "the quota does not delay a stop")
	})
}

// S12.
func TestHungUpConnectionsShareALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := firstIsMisdirected()
		s, m := startMemory(t, Config{Handler: h, RequestMemory: 1 << 20})
		defer closeNow(t, s)
		s.hungUpBytes.Store(1<<20 - 30) // held by others
		c := m.dial()
		for _, correlation := range upTo(3) {
			send(t, c, writes(0, correlation))
		}
		_, err := c.Write(writes(0, 4))
		require.ErrorIs(t, err, io.ErrClosedPipe)
		synctest.Wait()
		require.Equal(t, upTo(3), h.startedNow())
		require.EqualValues(t, 1<<20-30, s.hungUpBytes.Load())
	})
}

// S10, S11.
func TestAStopHangsUpOnProducersWithoutAcks(t *testing.T) {
	second := writes(0, 2)
	for name, cut := range map[string]int{"between writes": 0, "within a length": 2, "within a write": 9} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := failing(nil)
				s, m := startMemory(t, Config{Handler: h})
				c, began := m.dial(), time.Now()
				send(t, c, writes(0, 1), second[:cut])
				synctest.Wait()
				go func() {
					time.Sleep(10 * time.Millisecond)
					_, _ = c.Write(slices.Concat(second[cut:], request(wire.KeyMetadata, 3), writes(0, 4)))
				}()
				require.NoError(t, s.Close(t.Context()))
				require.Equal(t, []int32{1, 2, 4}, h.startedNow())
				require.Equal(t, 30*time.Millisecond, time.Since(began))
			})
		})
	}
}

func TestAStopDoesNotWaitForProducersWithAcks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, m := startMemory(t, Config{Handler: failing(nil)})
		c, began := m.dial(), time.Now()
		send(t, c, writes(0, 1), writes(1, 2))
		readAnswer(t, c)
		require.NoError(t, s.Close(t.Context()))
		require.Zero(t, time.Since(began))
	})
}

// S10. The second request is slow, so a read runs in the background when the stop comes.
func TestAStopAnswersBeforeItHangsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var response *later
		h := &script{serve: func(q *wire.Request) (api.DeferredResponse, bool, error) {
			if q.Key == wire.KeyProduce {
				return nil, true, nil
			}
			time.Sleep(time.Second)
			response = newLater(q)
			return response, false, nil
		}}
		s, m := startMemory(t, Config{Handler: h})
		c := m.dial()
		send(t, c, writes(0, 1), request(kmsg.ListOffsets.Int16(), 2))
		time.Sleep(500 * time.Millisecond)
		go func() { _ = s.Close(t.Context()) }()
		time.Sleep(time.Second)
		synctest.Wait()
		close(response.ready)
		require.EqualValues(t, 2, readAnswer(t, c))
		send(t, c, writes(0, 3))
		endsSilently(t, c)
		synctest.Wait()
		require.Equal(t, upTo(3), h.startedNow())
	})
}

// stuck is a Handler whose second request ends only with its connection.
type stuck struct{}

func (stuck) Serve(ctx context.Context, _ *api.Conn, q *wire.Request, _ *wire.Out) (api.DeferredResponse, error) {
	if q.CorrelationID == 2 {
		<-ctx.Done()
	}
	return nil, api.ErrMisdirected
}

// S13.
func TestAHungUpConnectionDelaysAStopByASecondAtMost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, m := startMemory(t, Config{Handler: stuck{}})
		send(t, m.dial(), writes(0, 1, 2))
		time.Sleep(time.Minute)
		began := time.Now()
		require.NoError(t, s.Close(t.Context()))
		require.Equal(t, time.Second, time.Since(began))
	})
}

// layered is a server's connection with a layer such as TLS above its socket.
type layered struct {
	net.Conn
	above io.Reader
}

func (l layered) Read(b []byte) (int, error) { return l.above.Read(b) }
func (l layered) Principal() string          { return api.Anonymous }
func (l layered) NetConn() net.Conn          { return l.Conn }

func TestAHangUpUnderTLS(t *testing.T) {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	certificate, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	require.NoError(t, err)
	settings := &tls.Config{
		Certificates:           []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: private}},
		SessionTicketsDisabled: true,
	}
	for name, errs := range map[string]map[int32]error{"misdirected": {1: api.ErrMisdirected}, "at a stop": nil} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := failing(errs)
				s, m := startMemory(t, Config{Handler: h})
				m.wrap = func(c net.Conn) net.Conn { return layered{c, tls.Server(c, settings)} }
				c := tls.Client(m.dial(), &tls.Config{InsecureSkipVerify: true})
				send(t, c, writes(0, 1))
				synctest.Wait()
				go func() {
					time.Sleep(10 * time.Millisecond)
					_, _ = c.Write(writes(0, upTo(5000)[1:]...))
				}()
				require.NoError(t, s.Close(t.Context()))
				require.Equal(t, upTo(5000), h.startedNow())
			})
		})
	}
}

// The reading ends at once, but TLS has already taken the writes from the socket.
func TestAHangUpKeepsWhatTLSHasReadAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := firstIsMisdirected()
		s, m := startMemory(t, Config{Handler: h, RequestMemory: 1})
		defer closeNow(t, s)
		m.wrap = func(c net.Conn) net.Conn { return layered{c, bufio.NewReaderSize(c, 1<<20)} }
		send(t, m.dial(), writes(0, upTo(5000)...))
		synctest.Wait()
		require.Equal(t, upTo(5000), h.startedNow())
	})
}

// S11. After an orderly close, the client's first write would succeed.
func TestAHangUpHalfClosesAndThenResets(t *testing.T) {
	h := firstIsMisdirected()
	h.waiting = make(chan int32, 2)
	s := New(Config{Handler: h})
	port, err := s.Listen("TEST", "127.0.0.1", 0)
	require.NoError(t, err)
	require.NoError(t, s.Serve())
	c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	require.NoError(t, err)
	defer c.Close()
	send(t, c, writes(0, 1, 2))
	_, err = c.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
	require.EqualValues(t, 1, <-h.waiting)
	require.EqualValues(t, 2, <-h.waiting)
	require.NoError(t, s.Close(t.Context()))
	_, err = c.Write(writes(0, 3))
	require.ErrorIs(t, err, syscall.EPIPE)
}

func TestHasUnreadTakesNoByte(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer client.Close()
	socket, err := l.Accept()
	require.NoError(t, err)
	defer socket.Close()
	require.False(t, hasUnread(socket))
	send(t, client, []byte("ab"))
	b := make([]byte, 1)
	for _, more := range []bool{true, false} {
		_, err = socket.Read(b)
		require.NoError(t, err)
		require.Equal(t, more, hasUnread(socket))
	}
	require.Equal(t, "b", string(b))
}

// sender is a socket that receives some bytes at each interval, and whose reader may be slow.
type sender struct {
	bytes    int
	interval time.Duration
	count    int           // the number of times that bytes arrive
	closes   bool          // the stream then ends
	starved  time.Duration // passes after each read

	next, deadline time.Time
}

func (s *sender) waiting() bool { return s.count > 0 && !time.Now().Before(s.next) }

func (s *sender) setDeadline(t time.Time) error {
	s.deadline = t
	return nil
}

func (s *sender) Read(b []byte) (int, error) {
	if s.count == 0 && s.closes {
		return 0, io.EOF
	}
	if s.count == 0 || s.deadline.Before(s.next) || !time.Now().Before(s.deadline) {
		time.Sleep(time.Until(s.deadline))
		return 0, os.ErrDeadlineExceeded
	}
	time.Sleep(time.Until(s.next))
	s.count--
	s.next = s.next.Add(s.interval)
	return min(s.bytes, len(b)), nil
}

// S11, S12.
func TestTheBoundsOfAHangUp(t *testing.T) {
	const ms, endless = time.Millisecond, 1 << 30
	for _, c := range []struct {
		name   string
		sender sender
		bytes  int
		took   time.Duration
	}{
		{"a quiet client", sender{}, 0, 20 * ms},
		{"a client that closes", sender{bytes: 1, interval: 5 * ms, count: 2, closes: true}, 2, 5 * ms},
		{"a client that falls quiet", sender{bytes: 1, interval: 15 * ms, count: 3}, 3, 50 * ms},
		{"a client that goes on", sender{bytes: 1, interval: 15 * ms, count: endless}, 7, 100 * ms},
		{"a busy broker takes what waits", sender{bytes: 1, count: 3, starved: 150 * ms}, 3, 450 * ms},
		{"but for a second at most", sender{bytes: 1, count: endless, starved: 250 * ms}, 4, time.Second},
		{"and 8 MiB at most", sender{bytes: 30_000, count: endless}, 8 << 20, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				s := c.sender
				s.next = began
				rest := lastBytes{
					stream:      &s,
					setDeadline: s.setDeadline,
					waiting:     s.waiting,
					keep: func(int) bool {
						time.Sleep(s.starved)
						return true
					},
				}.read()
				require.Equal(t, c.bytes, len(rest))
				require.Equal(t, c.took, time.Since(began))
			})
		})
	}
}
