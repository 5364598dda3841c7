package httpauth

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/security/authorizer"
	"strandline/schema/rest"
	"strandline/server/admin"
)

// registryOf returns a registry's handler over an RegistryAPI that answers with the caller's principal.
func registryOf(t *testing.T, pairs ...string) *Registry {
	g, err := NewRegistry(newRig(t, pairs...).cfg)
	require.NoError(t, err)
	g.Open(func(ctx context.Context, rights authorizer.Rights, r rest.Request) rest.Response {
		if r.Target == "/slow?" {
			<-ctx.Done()
		}
		return rest.Response{Status: http.StatusOK, Body: []byte(rights.Principal)}
	})
	return g
}

func askRegistry(g *Registry, line, body string, headers ...string) *httptest.ResponseRecorder {
	method, target, _ := strings.Cut(line, " ")
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	r.RemoteAddr = "127.0.0.1:7"
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
		if headers[i] == "Remote" {
			r.RemoteAddr = headers[i+1]
		}
	}
	w := httptest.NewRecorder()
	g.ServeHTTP(w, r)
	return w
}

func TestPagesOfOtherOriginsCannotUseTheRegistry(t *testing.T) {
	g := registryOf(t)
	for _, c := range [][]string{
		{"POST http://localhost:8081/subjects/a", "Origin", "http://other.example"},
		{"GET http://localhost:8081/subjects", "Origin", "null"},
		{"OPTIONS http://localhost:8081/subjects/a", "Origin", "http://localhost:3000"},
		{"DELETE http://localhost:8081/subjects/a", "Sec-Fetch-Site", "same-site"},
		{"GET http://localhost:8081/subjects", "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "script"},
		{"POST http://rebound.example:8081/subjects/a", "Origin", "http://rebound.example:8081"},
		{"GET http://rebound.example:8081/subjects", "User-Agent", "Mozilla/5.0"},
	} {
		w := askRegistry(g, c[0], "", c[1:]...)
		require.Equal(t, http.StatusForbidden, w.Code, c)
		require.Empty(t, w.Header().Get("Access-Control-Allow-Origin"))
	}
	require.Equal(t, http.StatusUnsupportedMediaType,
		askRegistry(g, "POST http://localhost/x", "{}", "Content-Type", "text/plain").Code)
	require.Equal(t, http.StatusRequestEntityTooLarge,
		askRegistry(g, "POST http://localhost/x", strings.Repeat(" ", rest.RequestBodyBytesMax+1)).Code)
	require.Equal(t, "User:ANONYMOUS", askRegistry(g, "GET http://balancer.example/subjects", "").Body.String())
}

func TestARegistryPasswordNeedsTLSOrLoopback(t *testing.T) {
	const login = "Basic YWxpY2U6c2VjcmV0" // alice:secret
	g := registryOf(t, withPlain)
	require.Contains(t, askRegistry(g, "GET http://localhost/x", "").Header().Get("WWW-Authenticate"), "Basic")
	require.Equal(t, http.StatusForbidden,
		askRegistry(g, "GET http://localhost/x", "", "Authorization", login, "Remote", "192.0.2.1:7").Code)
	require.Equal(t, "User:alice",
		askRegistry(g, "GET https://localhost/x", "", "Authorization", login, "Remote", "192.0.2.1:7").Body.String())
	require.Equal(t, "User:alice", askRegistry(g, "GET http://localhost/x", "", "Authorization", login).Body.String())
}

func TestRegistryRequestsWaitForATurnAndEndWithTheBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := registryOf(t)
		for range admin.MaxConnections {
			go askRegistry(g, "GET http://localhost/slow", "")
		}
		synctest.Wait()
		began := time.Now()
		require.Equal(t, http.StatusServiceUnavailable, askRegistry(g, "GET http://localhost/x", "").Code)
		require.Equal(t, registryQueueTimeout, time.Since(began))
		g.Close()
		synctest.Wait()
		require.Empty(t, g.auth.requests)
	})
}
