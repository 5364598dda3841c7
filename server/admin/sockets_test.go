package admin

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/pprof"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/memnet"
)

// dial connects to a server's URL and sends some bytes.
func dial(t *testing.T, address, send string) net.Conn {
	u, err := url.Parse(address)
	require.NoError(t, err)
	c, err := net.Dial("tcp", u.Host)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	_, err = io.WriteString(c, send)
	require.NoError(t, err)
	return c
}

// inMemory serves on a network in memory. It returns a function that connects and sends
// some bytes, inside TLS if there are keys and any bytes.
func inMemory(t *testing.T, cfg Config, keys *tls.Config) func(send string) net.Conn {
	network := memnet.New()
	l, err := network.Host("node").Listen(":1")
	require.NoError(t, err)
	if keys != nil {
		l = tls.NewListener(l, keys)
	}
	s := New(cfg)
	s.listeners = append(s.listeners, l)
	s.Serve()
	t.Cleanup(func() { require.NoError(t, s.Close(context.Background())) })
	return func(send string) net.Conn {
		c, err := network.Host("client").Dial(t.Context(), "node:1")
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		if send != "" {
			if keys != nil {
				c = tls.Client(c, &tls.Config{InsecureSkipVerify: true})
			}
			_, err = io.WriteString(c, send)
			require.NoError(t, err)
		}
		synctest.Wait()
		return c
	}
}

const (
	probe    = "GET /livez HTTP/1.1\r\nHost: node\r\n\r\n"
	slow     = "GET /slow HTTP/1.1\r\nHost: node\r\n\r\n"
	halfBody = "GET /livez HTTP/1.1\r\nHost: node\r\nContent-Length: 9\r\n\r\nx"
)

func answered(t *testing.T, c net.Conn) {
	t.Helper()
	r, err := http.ReadResponse(bufio.NewReader(c), nil)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, r.StatusCode)
}

// untilClosed returns how long the server keeps a connection open from now on.
func untilClosed(c net.Conn) time.Duration {
	began := time.Now()
	_, _ = io.Copy(io.Discard, c)
	return time.Since(began)
}

func slowHandlers() map[string]http.Handler {
	return map[string]http.Handler{"/slow": http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-time.After(time.Minute):
		case <-r.Context().Done():
			w.WriteHeader(http.StatusGone)
		}
	})}
}

func TestIdleConnectionsMakeRoomForProbes(t *testing.T) {
	sample := httptest.NewTLSServer(nil)
	sample.Close()
	for scheme, keys := range map[string]*tls.Config{"http": nil, "https": {Certificates: sample.TLS.Certificates}} {
		for kind, send := range map[string]string{
			"silent":        "",
			"half a header": "GET /li",
			"half a body":   halfBody,
			"answered":      probe,
		} {
			t.Run(scheme+"/"+kind, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					connect := inMemory(t, Config{Sockets: func() int { return 3 }, Handlers: slowHandlers()}, keys)
					began := time.Now()
					busy, oldest, newer := connect(slow), connect(send), connect(send)
					answered(t, connect(probe))
					require.Zero(t, time.Since(began), "the probe waits for nothing")
					require.Zero(t, untilClosed(oldest))
					answered(t, busy) // it outlasts the deadline of requests, too
					require.LessOrEqual(t, untilClosed(newer), 2*time.Minute)
				})
			})
		}
	}
}

func TestBusyConnectionsMakeRoomIfNoneIsIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		connect := inMemory(t, Config{Sockets: func() int { return 2 }, Handlers: slowHandlers()}, nil)
		oldest, newer := connect(slow), connect(slow)
		answered(t, connect(probe))
		require.Zero(t, untilClosed(oldest))
		answered(t, newer)
	})
}

func TestConnectionsAreBoundedByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		connect := inMemory(t, Config{}, nil)
		oldest, second := connect(""), connect("")
		for range socketsMax - 2 {
			connect("")
		}
		answered(t, connect(probe))
		require.Zero(t, untilClosed(oldest))
		require.Equal(t, requestTimeout, untilClosed(second))
	})
}

func TestBodiesHaveADeadline(t *testing.T) {
	for _, send := range []string{halfBody, strings.Replace(halfBody, "GET /livez", "POST /debug/pprof/symbol", 1)} {
		synctest.Test(t, func(t *testing.T) {
			cfg := Config{Profiles: http.HandlerFunc(pprof.Symbol)}
			took := untilClosed(inMemory(t, cfg, nil)(send))
			require.GreaterOrEqual(t, took, requestTimeout)
			require.Less(t, took, requestTimeout+time.Second) // since Go 1.27, net/http lingers before it closes
		})
	}
}
