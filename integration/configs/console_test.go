package configs

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

var consoleRows = map[string]func(*testing.T){
	"console.enable": func(t *testing.T) {
		require.Equal(t, http.StatusOK, consoleStatus(with(t), http.MethodGet, ""))
		n := with(t, "console.enable=false")
		require.Equal(t, http.StatusNotFound, consoleStatus(n, http.MethodGet, ""))
		require.Contains(t, n.Log(), "console.enable is false")
	},
	"console.read.only": func(t *testing.T) {
		n := with(t, "console.read.only=true")
		require.Equal(t, http.StatusOK, consoleStatus(n, http.MethodGet, ""))
		require.Equal(t, http.StatusForbidden, consoleStatus(n, http.MethodPost, ""))
	},
	"schema.registry.listeners": func(t *testing.T) {
		address := kit.FreeAddr(t)
		with(t, "schema.registry.listeners=http://"+address)
		resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + address + "/subjects") //nolint:noctx // the registry has a deadline
		require.NoError(t, err)
		defer resp.Body.Close()
		require.Equal(t, http.StatusOK, resp.StatusCode)
		refused(t, "not of the form http://host:port", "schema.registry.listeners=localhost:8081")
	},
	"schema.registry.listeners.optional": func(t *testing.T) {
		taken := httptest.NewServer(nil)
		defer taken.Close()
		n := with(t, "schema.registry.listeners="+taken.URL, "schema.registry.listeners.optional=true")
		require.Contains(t, n.Log(), "the schema registry does not listen")
	},
	"console.hosts": func(t *testing.T) {
		n := with(t, "console.hosts=console.example")
		require.Equal(t, http.StatusOK, consoleStatus(n, http.MethodGet, "console.example:8080"))
		require.Equal(t, http.StatusForbidden, consoleStatus(n, http.MethodGet, "other.example:8080"))
		refused(t, "no host name", "console.hosts=https://console.example")
	},
}

// consoleStatus asks the node for the console's style sheet, with a Host header if one is given.
func consoleStatus(n *running, method, host string) int {
	req, err := http.NewRequestWithContext(n.t.Context(), method, strings.TrimSuffix(n.Admin, "/")+"/console/static/console.css", nil)
	require.NoError(n.t, err)
	req.Host = host
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	require.NoError(n.t, err)
	defer resp.Body.Close()
	return resp.StatusCode
}
