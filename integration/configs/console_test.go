package configs

import (
	"crypto/tls"
	"io"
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
		resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" +
			address + "/subjects")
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
	otherRegistry + "url": func(t *testing.T) {
		refused(t, "a login belongs in", otherRegistry+"url=http://me:secret@127.0.0.1:1")
		showsOtherRegistry(t, "", "")
	},
	otherRegistry + "basic.auth.user.info": func(t *testing.T) {
		refused(t, "needs console.schema.registry.url", otherRegistry+"basic.auth.user.info=me:secret")
		showsOtherRegistry(t, "Basic bWU6c2VjcmV0", "", "basic.auth.user.info=me:secret")
	},
	otherRegistry + "bearer.auth.token": func(t *testing.T) {
		showsOtherRegistry(t, "Bearer secret", "", "bearer.auth.token=secret")
	},
	otherRegistry + "ssl.truststore.location": func(t *testing.T) { showsOtherRegistry(t, "", "PEM") },
	otherRegistry + "ssl.keystore.location":   func(t *testing.T) { showsOtherRegistry(t, "", "PEM") },
	otherRegistry + "ssl.truststore.password": func(t *testing.T) {
		showsOtherRegistry(t, "", "ssl.truststore.password")
	},
	otherRegistry + "ssl.keystore.password": func(t *testing.T) { showsOtherRegistry(t, "", "ssl.keystore.password") },
	otherRegistry + "ssl.key.password":      func(t *testing.T) { showsOtherRegistry(t, "", "ssl.key.password") },
}

const otherRegistry = "console.schema.registry."

// showsOtherRegistry expects the console to list the subject of a registry that demands an
// Authorization header. Unless stores is empty, it also demands a certificate. If stores is
// the key of a password, that password locks its store.
func showsOtherRegistry(t *testing.T, authorization, stores string, settings ...string) {
	registry := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == authorization {
			_, _ = io.WriteString(w, `["elsewhere-value"]`)
		}
	}))
	defer registry.Close()
	if stores == "" {
		registry.Start()
	} else {
		ca := kit.NewCA(t)
		own := ca.Issue("both", "127.0.0.1")
		registry.TLS = ca.Client(own)
		registry.TLS.ClientCAs, registry.TLS.ClientAuth = registry.TLS.RootCAs, tls.RequireAndVerifyClientCert
		registry.StartTLS()
		settings = append(settings, "ssl.truststore.location="+ca.File, "ssl.keystore.location="+own.File)
		if stores != "PEM" {
			location, file := lockedStore(t, stores, own)
			settings = append(settings, location+"="+file, stores+"=hunter2")
		}
	}
	set := []string{otherRegistry + "url=" + registry.URL}
	for _, setting := range settings {
		set = append(set, otherRegistry+setting)
	}
	n := with(t, set...)
	n.eventually("the console lists the subject", func() bool {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet,
			strings.TrimSuffix(n.Admin, "/")+"/console/schemas", nil)
		require.NoError(t, err)
		resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		response, _ := io.ReadAll(resp.Body)
		return strings.Contains(string(response), "elsewhere-value")
	})
}

// consoleStatus asks the node for the console's style sheet, with a Host header if one is given.
func consoleStatus(n *running, method, host string) int {
	req, err := http.NewRequestWithContext(n.t.Context(), method,
		strings.TrimSuffix(n.Admin, "/")+"/console/static/console.css", nil)
	require.NoError(n.t, err)
	req.Host = host
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	require.NoError(n.t, err)
	defer resp.Body.Close()
	return resp.StatusCode
}
