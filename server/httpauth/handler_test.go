package httpauth

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"strandline/broker/security/audit"
	"strandline/broker/security/relay"
	"strandline/broker/security/sasl"
	"strandline/server/admin"
	"strandline/server/console/visit"
)

// rig is a Handler in front of one page, which connects to a broker. /console/stream then reads
// until that connection is closed.
type rig struct {
	*Handler
	log     bytes.Buffer
	clients chan relay.Client // one for each page that was served
}

func newRig(t *testing.T, pairs ...string) *rig {
	t.Helper()
	g := &rig{clients: make(chan relay.Client, 2*concurrentRequestsMax)}
	b := settings(t, append([]string{"console.enable=true"}, pairs...)...)
	log := audit.New(slog.New(slog.NewTextHandler(&g.log, nil)), prometheus.NewRegistry())
	logins, err := sasl.New(sasl.Config{Broker: *b, Audit: log})
	require.NoError(t, err)
	t.Cleanup(logins.Close)
	g.Handler = New(Config{
		Broker: b,
		Logins: logins,
		Audit:  log,
		Ready:  func() admin.Readiness { return admin.Readiness{Reasons: []string{"stopping"}} },
		Pages: Pages{
			Login: func(w http.ResponseWriter, _ *http.Request, f LoginForm) {
				http.Error(w, "login "+f.Next+" "+f.Problem, f.Status)
			},
			Routes: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				if dial := visit.FromRequest(r).Dial; dial != nil {
					if nc, err := dial(r.Context(), ""); err == nil && r.URL.Path == "/console/stream" {
						_, _ = io.ReadAll(nc)
					}
				}
			}),
		},
	})
	g.Open(g)
	return g
}

func (*rig) Address(string) string { return "localhost:9092" }

func (ri *rig) Dial(_ context.Context, c relay.Client, _ string) (net.Conn, error) {
	ri.clients <- c
	near, _ := net.Pipe()
	return near, nil
}

// ask sends "METHOD URL" or "METHOD path" from loopback. Headers are pairs, and Remote sets the address.
func (ri *rig) ask(line, body string, headers ...string) *httptest.ResponseRecorder {
	method, target, _ := strings.Cut(line, " ")
	if target[0] == '/' {
		target = "http://localhost:9644" + target
	}
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.RemoteAddr = "127.0.0.1:7"
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
		if headers[i] == "Remote" {
			r.RemoteAddr = headers[i+1]
		}
	}
	w := httptest.NewRecorder()
	ri.ServeHTTP(w, r)
	return w
}

const alice = "user=alice&password=secret"

func (ri *rig) cookieOfAlice() string {
	cookie, _, _ := strings.Cut(ri.ask("POST "+loginPath, alice).Header().Get("Set-Cookie"), ";")
	return cookie
}

func TestOtherOriginsNeitherReadNorAct(t *testing.T) {
	g := newRig(t)
	for _, c := range [][]string{
		{"GET http://rebound.example:9644/"},
		{
			"POST http://rebound.example:9644/console/x",
			"Origin", "http://rebound.example:9644", "Sec-Fetch-Site", "same-origin",
		},
		{"POST /console/x", "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "document"},
		{"POST /console/x", "Sec-Fetch-Site", "same-site", "Sec-Fetch-Dest", "document"},
		{"POST /console/x", "Origin", "http://localhost:8080"},
		{"POST /console/x", "Origin", "null"},
		{"POST " + loginPath, "Origin", "http://other.example"},
		{"GET /", "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "empty"},
		{"GET /", "Sec-Fetch-Site", "same-site", "Sec-Fetch-Dest", "iframe"},
	} {
		w := g.ask(c[0], "", c[1:]...)
		require.Equal(t, http.StatusForbidden, w.Code, c)
		require.Contains(t, w.Header().Get("Content-Security-Policy"), "frame-ancestors 'none'")
	}
	require.Equal(t, http.StatusMethodNotAllowed, g.ask("OPTIONS /console/x", "", "Origin", "http://other.example").Code)
	require.Empty(t, g.clients)

	link := g.ask("GET /", "", "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "document")
	require.Equal(t, http.StatusOK, link.Code)
	require.Equal(t, "no-store", link.Header().Get("Cache-Control"))
	require.NotContains(t, link.Header().Get("Content-Security-Policy"), "unsafe")
	require.Equal(t, http.StatusOK, g.ask("POST /console/x", "", "Origin", "http://localhost:9644").Code)
	require.Equal(t, relay.Client{
		Principal: "User:ANONYMOUS",
		Remote:    netip.MustParseAddrPort("127.0.0.1:7"),
		Listener:  "PLAINTEXT",
	}, <-g.clients)
}

func TestRefusedActionsReachNoPage(t *testing.T) {
	g := newRig(t)
	require.Equal(t, http.StatusRequestEntityTooLarge,
		g.ask("POST /console/x", strings.Repeat("x", requestBodyBytesMax+1)).Code)
	require.Empty(t, g.clients)

	g = newRig(t, withPlain, "console.read.only=true")
	cookie := g.cookieOfAlice()
	require.Equal(t, http.StatusForbidden, g.ask("POST /console/x", "", "Cookie", cookie).Code)
	require.Equal(t, http.StatusRequestEntityTooLarge,
		g.ask("POST "+loginPath, strings.Repeat("x", loginBodyBytesMax+1)).Code)
	require.Empty(t, g.clients)
	require.Equal(t, http.StatusOK, g.ask("GET /", "", "Cookie", cookie).Code)
	require.Equal(t, http.StatusSeeOther, g.ask("POST "+logoutPath, "", "Cookie", cookie).Code)
}

func TestLogin(t *testing.T) {
	g := newRig(t, withPlain)
	for _, line := range []string{
		"GET /", "GET /console/topics", "POST /console/x", "POST " + staticPath + "x", "GET " + logoutPath,
	} {
		require.Equal(t, http.StatusUnauthorized, g.ask(line, "", "Cookie", "strandline-9644=guess").Code, line)
	}
	require.Equal(t, http.StatusOK, g.ask("GET "+staticPath+"console.css", "").Code)
	require.Contains(t, g.ask("GET /console/topic?name=a", "").Body.String(), "login /console/topic?name=a")
	require.Equal(t, http.StatusForbidden, g.ask("POST "+loginPath, alice, "Remote", "192.0.2.1:7").Code)
	require.Equal(t, http.StatusForbidden, g.ask("GET /", "", "Remote", "192.0.2.1:7", "Cookie", g.cookieOfAlice()).Code)
	require.Empty(t, g.clients)

	w := g.ask("POST https://localhost:9644"+loginPath, alice+"&next="+url.QueryEscape("/console/topic?name=a"), "Remote",
		"192.0.2.1:7")
	require.Equal(t, "/console/topic?name=a", w.Header().Get("Location"))
	cookie, attributes, _ := strings.Cut(w.Header().Get("Set-Cookie"), "; ")
	require.Regexp(t, `^__Host-strandline-9644=\w{26}$`, cookie)
	require.Equal(t, "Path=/; HttpOnly; Secure; SameSite=Lax", attributes)
	require.Equal(t, http.StatusOK, g.ask("GET https://localhost:9644/",
		"", "Cookie", cookie, "Remote", "192.0.2.2:8", "X-Forwarded-For", "192.0.2.3").Code)
	require.Equal(t, relay.Client{
		Principal: "User:alice",
		Remote:    netip.MustParseAddrPort("192.0.2.2:8"),
		Listener:  "SASL_PLAINTEXT",
	}, <-g.clients)
	require.Regexp(t, `audit=login .*User:alice.*192\.0\.2\.1:7.*listener=console`, g.log.String())

	g.ask("POST https://localhost:9644"+logoutPath, "", "Cookie", cookie)
	require.Equal(t, http.StatusUnauthorized, g.ask("GET https://localhost:9644/", "", "Cookie", cookie).Code)
}

func TestALoginLeadsOnlyToOwnPages(t *testing.T) {
	for _, next := range []string{
		"", "//other.example", "http://other.example/console/x", "/debug/pprof/", `/console/../\other.example`,
		"/console/%2e%2e/metrics", "/console/\n",
	} {
		require.Equal(t, "/", safeRedirectPath(next), next)
	}
}

func TestFailedLoginsAreDelayedAndAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, withPlain,
			"sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN|connection.failed.authentication.delay.ms=700")
		for _, form := range []string{
			"user=alice&password=hunter2", "user=bob&password=hunter2", "user=alice",
			"user=alice%00alice&password=secret", "%",
		} {
			began := time.Now()
			w := g.ask("POST "+loginPath, form)
			require.Equal(t, 700*time.Millisecond, time.Since(began), form)
			require.Equal(t, "login / The user name or the password is wrong.\n", w.Body.String())
			require.Empty(t, w.Header().Get("Set-Cookie"))
		}
		require.Regexp(t, `audit=login_failed .*User:alice.*mechanism=PLAIN error="wrong password"`, g.log.String())
		require.Contains(t, g.log.String(), "unknown user")
		require.NotContains(t, g.log.String(), "hunter2")
	})
}

func TestWhatEndsAPagesConnections(t *testing.T) {
	for name, end := range map[string]func(*rig, string){
		"logout": func(g *rig, cookie string) { g.ask("POST "+logoutPath, "", "Cookie", cookie) },
		"expiry": func(*rig, string) { time.Sleep(sessionLifetime) },
		"stop":   func(g *rig, _ string) { g.Close() },
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t, withPlain)
			cookie, ended := g.cookieOfAlice(), make(chan int, concurrentRequestsMax)
			for range concurrentRequestsMax {
				go func() { ended <- g.ask("GET /console/stream", "", "Cookie", cookie).Code }()
			}
			synctest.Wait()
			require.Empty(t, ended, name)
			require.Equal(t, http.StatusServiceUnavailable, g.ask("GET /", "", "Cookie", cookie).Code)
			end(g, cookie)
			synctest.Wait()
			require.Len(t, ended, concurrentRequestsMax, name)
			require.NotEqual(t, http.StatusOK, g.ask("GET /", "", "Cookie", cookie).Code, name)
		})
	}
}

// pipeListener yields the connections that are sent to it.
type pipeListener struct {
	net.Listener
	conns chan net.Conn
}

func (l pipeListener) Accept() (net.Conn, error) {
	if c, ok := <-l.conns; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error {
	close(l.conns)
	return nil
}

func TestAnActionOutlastsItsBrowserButNotTheBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		browser, leave := context.WithCancel(t.Context())
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			r := httptest.NewRequestWithContext(browser, method, "http://localhost:9644/console/stream", nil)
			go g.ServeHTTP(httptest.NewRecorder(), r)
		}
		synctest.Wait()
		require.Len(t, g.requests, 2)
		leave()
		synctest.Wait()
		require.Len(t, g.requests, 1)
		g.Close()
		synctest.Wait()
		require.Empty(t, g.requests)
	})
}

func TestAStalledBrowserHoldsNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Second) // since Go 1.27, net/http lingers before it closes a connection
		g := newRig(t)
		g.cfg.Pages.Routes = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write(make([]byte, 1<<20))
		})
		s, l := &http.Server{Handler: g}, pipeListener{conns: make(chan net.Conn)}
		go func() { _ = s.Serve(l) }()
		defer s.Close()
		for _, request := range []string{
			"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n",
		} {
			near, far := net.Pipe()
			defer near.Close()
			l.conns <- far
			_, err := io.WriteString(near, request)
			require.NoError(t, err)
		}
		synctest.Wait()
		require.Len(t, g.requests, 2)
		time.Sleep(bodyTimeout + time.Second)
		require.Len(t, g.requests, 1, "the form that never arrives")
		g.Close()
		time.Sleep(2 * time.Second)
		require.Empty(t, g.requests, "the page that is never read")
	})
}

// get asks a real admin listener on loopback.
func get(t *testing.T, address, path string, headers ...string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet,
		"http://127.0.0.1:"+parseURL(address).Port()+path, nil)
	require.NoError(t, err)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return fmt.Sprint(resp.StatusCode, " ", string(body))
}

func TestOnTheAdminListener(t *testing.T) {
	serve := func(token string, pairs ...string) (loopback, everywhere string) {
		g := newRig(t, pairs...)
		s := admin.New(admin.Config{Access: admin.Access{Token: token}, Console: g, GuardConsole: g.Anonymous()})
		t.Cleanup(func() { _ = s.Close(context.Background()) })
		loopback, err := s.Listen("http://127.0.0.1:0")
		require.NoError(t, err)
		everywhere, err = s.Listen("http://:0")
		require.NoError(t, err)
		s.Serve()
		return loopback, everywhere
	}
	loopback, everywhere := serve("", "console.enable=auto")
	require.Equal(t, "200 ", get(t, loopback, "/"))
	require.Regexp(t, "^404 .*not on loopback", get(t, everywhere, "/"))
	require.Regexp(t, "^404 .*proxy", get(t, loopback, "/", "X-Forwarded-For", "192.0.2.1"))

	loopback, _ = serve("token")
	require.Regexp(t, "^401 .*admin.token", get(t, loopback, "/"))
	require.Equal(t, "200 ", get(t, loopback, "/", "Authorization", "Bearer token"))

	loopback, _ = serve("token", withPlain)
	require.Regexp(t, "^401 login", get(t, loopback, "/", "Authorization", "Bearer token"), "the token names no user")
	require.Regexp(t, "^401 .*admin.token", get(t, loopback, "/metrics"))
}
