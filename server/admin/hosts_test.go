package admin

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
)

func TestKnownHosts(t *testing.T) {
	b, _, err := config.ParseBroker(map[string]string{
		"listeners": "PLAINTEXT://bound.example:9092", "advertised.listeners": "PLAINTEXT://kafka.example:9092",
		"admin.listeners": "http://admin.example:1,http://:2", "console.hosts": "ui.example",
	})
	require.NoError(t, err)
	machine, err := os.Hostname()
	require.NoError(t, err)
	hosts := AllowedHosts(&b)
	for _, host := range []string{
		"localhost:9644", "LOCALHOST", "localhost.:1", "127.0.0.1:1", "[::1]:9644", "10.0.0.1", machine + ":9644",
		"bound.example", "kafka.example:9644", "admin.example:1", "ui.example",
	} {
		require.True(t, hosts.Match(host), host)
	}
	for _, host := range []string{
		"", ".", ":9644", "other.example:9644", "localhost.other.example", "other.localhost",
		"127.0.0.1.other.example:9644", machine + ".other.example",
	} {
		require.False(t, hosts.Match(host), host)
	}
}

func TestHostIsCheckedOnEveryPathButTheProbes(t *testing.T) {
	ask := func(url, host string) (int, string) {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		require.NoError(t, err)
		req.Host = host
		req.Header.Set("Authorization", "Bearer secret")
		r, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		defer r.Body.Close()
		body, err := io.ReadAll(r.Body)
		require.NoError(t, err)
		return r.StatusCode, string(body)
	}
	handler := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	cfg := Config{
		Access:   Access{Hosts: Hosts{"ui.example"}},
		Console:  handler,
		Handlers: map[string]http.Handler{"/tier/status": handler},
		Ready:    func() Readiness { return Readiness{Ready: true} },
	}
	cfg.Profiles = handler
	open := start(t, cfg)
	cfg.Access.Token = "secret"
	guarded := start(t, cfg)
	for _, path := range []string{
		"/", "/console/topics", "/metrics", "/tier/status", "/debug/pprof/", "/debug/pprof/cmdline", "/livez/../metrics",
	} {
		status, body := ask(open+path, "other.example:9644")
		require.Equal(t, http.StatusForbidden, status, path)
		require.Contains(t, body, "console.hosts")
		status, _ = ask(open+path, "ui.example:9644")
		require.Equal(t, http.StatusOK, status, path)
		status, _ = ask(guarded+path, "other.example:9644")
		require.Equal(t, http.StatusOK, status, "a page of another site has no token: %s", path)
	}
	for _, path := range []string{"/livez", "/readyz"} {
		status, _ := ask(open+path, "other.example")
		require.Equal(t, http.StatusOK, status, path)
	}
	c := dial(t, open, "GET /metrics HTTP/1.0\r\n\r\n")
	answer, err := io.ReadAll(c)
	require.NoError(t, err)
	require.True(t, strings.HasPrefix(string(answer), "HTTP/1.0 200"), "a request without a Host: %s", answer)
}

func TestBeyondLoopbackOnlyABrowsersHostIsChecked(t *testing.T) {
	for agent, want := range map[string]int{"Mozilla/5.0": http.StatusForbidden, "Prometheus/3": http.StatusOK} {
		r := httptest.NewRequest(http.MethodGet, "http://other.example:9644/metrics", nil)
		r.Header.Set("User-Agent", agent)
		w := httptest.NewRecorder()
		checkHost(Config{}, routes(Config{Logger: slog.New(slog.DiscardHandler)})).ServeHTTP(w, r)
		require.Equal(t, want, w.Code, agent)
	}
}
