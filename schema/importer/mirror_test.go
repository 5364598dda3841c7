package importer

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/broker/security/audit"
	"strandline/broker/security/authorizer"
	"strandline/internal/cluster"
	"strandline/schema/registry"
	"strandline/schema/rest"
)

func TestMain(m *testing.M) {
	mirrorClient.Timeout = time.Minute // the registries here have real sockets, and the machine may be busy
	m.Run()
}

// memory is a registry with its log in memory.
type memory struct {
	t      *testing.T
	api    *rest.API
	mirror string

	mu      sync.Mutex
	state   *registry.State
	changes cluster.Offset
}

func newMemory(t *testing.T, mirror string) *memory {
	m, metrics := &memory{t: t, mirror: mirror, state: registry.New()}, prometheus.NewRegistry()
	m.api = rest.New(m, audit.New(slog.New(slog.DiscardHandler), metrics), metrics)
	return m
}

func (m *memory) Read(_ context.Context, query func(*registry.State) error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return query(m.state.WithMirror(m.mirror))
}

func (m *memory) ReadByID(ctx context.Context, _ int, query func(*registry.State) error) error {
	return m.Read(ctx, query)
}

func (m *memory) Change(_ context.Context, c registry.Change) (registry.Outcome, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	d, err := m.state.WithMirror(m.mirror).Decide(c, registry.IDContext{})
	m.changes++
	if err == nil && d.Record != nil {
		value, _ := json.Marshal(d.Record)
		err = m.state.Apply(m.changes, value)
	}
	return d.Outcome, err
}

func (m *memory) do(method, target, body string) string {
	return string(m.api.Serve(m.t.Context(), authorizer.Rights{}, rest.Request{
		Method: method,
		Target: target,
		Body:   []byte(body),
	}).Body)
}

func (m *memory) register(subject, avroType string) string {
	return m.do("POST", "/subjects/"+subject+"/versions", fmt.Sprintf(`{"schema":"\"%s\""}`, avroType))
}

func (m *memory) purge(subject string) {
	m.do("DELETE", "/subjects/"+subject, "")
	m.do("DELETE", "/subjects/"+subject+"?permanent=true", "")
}

func (m *memory) dump() string {
	return m.do("GET", "/schemas", "") + m.do("GET", "/schemas?deleted=true", "") + m.do("GET", "/config", "") +
		m.do("GET", "/config/a", "")
}

// serve returns the registry's URL. A request fails if fails says so.
func (m *memory) serve(fails func(path string) bool) string {
	return listen(m.t, func(w http.ResponseWriter, r *http.Request) {
		assert.Equal(m.t, http.MethodGet, r.Method, "mirror M9")
		answer := m.api.Serve(r.Context(), authorizer.Rights{}, rest.Request{Method: r.Method, Target: r.RequestURI})
		if fails(r.URL.Path) {
			answer = rest.Response{Status: http.StatusInternalServerError}
		}
		w.WriteHeader(answer.Status)
		_, _ = w.Write(answer.Body)
	})
}

// serveAfter is serve with a function that runs before each request is answered.
func (m *memory) serveAfter(before func(path string)) string {
	return listen(m.t, func(w http.ResponseWriter, r *http.Request) {
		before(r.URL.Path)
		answer := m.api.Serve(r.Context(), authorizer.Rights{}, rest.Request{Method: r.Method, Target: r.RequestURI})
		w.WriteHeader(answer.Status)
		_, _ = w.Write(answer.Body)
	})
}

func listen(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func filledSource(t *testing.T) *memory {
	source := newMemory(t, "")
	source.do("PUT", "/config/a", `{"compatibility":"NONE"}`)
	source.register("b", "string")
	for _, avroType := range []string{"int", "long", "bytes"} {
		require.Contains(t, source.register("a", avroType), `"id"`)
	}
	source.do("DELETE", "/subjects/a/versions/1", "")
	return source
}

func TestRoundsFollowTheSource(t *testing.T) {
	source, target := filledSource(t), newMemory(t, "old")
	var versionsRead, steps atomic.Int32
	url := source.serve(func(path string) bool { return strings.Contains(path, "/versions/") && versionsRead.Add(1) < 0 })
	mirror := NewMirror(target.api, nil)
	round := func(verify bool) string {
		refused, err := mirror.Copy(t.Context(), url, nil, verify, func() { steps.Add(1) })
		require.NoError(t, err)
		return strings.Join(refused, "\n")
	}
	require.Empty(t, round(false))
	require.Equal(t, source.dump(), target.dump())

	require.EqualValues(t, 3+4+4, steps.Load(), "the configs that were read, and the versions read and written")

	before := target.changes
	require.Empty(t, round(false))
	require.Equal(t, before, target.changes, "an idle round asks for no change")
	require.EqualValues(t, 4+4, versionsRead.Load(), "it reads a small registry again")

	source.register("a", "float")
	source.do("DELETE", "/subjects/a/versions/2", "")
	source.do("PUT", "/config", `{"compatibility":"FULL"}`)
	require.Empty(t, round(false))
	require.Equal(t, source.dump(), target.dump())

	target.purge("b")
	require.Empty(t, round(true))
	require.Equal(t, source.dump(), target.dump(), "a promotion notices a local deletion")

	source.purge("b")
	source.register("b", "double")
	require.Empty(t, round(false))
	require.JSONEq(t, "[1,2]", target.do("GET", "/subjects/b/versions", ""))
	target.purge("b")
	require.Empty(t, round(true))
	require.Equal(t, source.dump(), target.dump())
}

func TestARoundContinuesAfterAnyFailedRequest(t *testing.T) {
	source := filledSource(t)
	for i := int32(1); ; i++ {
		var requests atomic.Int32
		url, target := source.serve(func(string) bool { return requests.Add(1) == i }), newMemory(t, "old")
		mirror := NewMirror(target.api, nil)
		if _, err := mirror.Copy(t.Context(), url, nil, false, func() {}); err == nil {
			require.Less(t, requests.Load(), i, "a failure was hidden")
			return
		}
		require.Zero(t, target.changes, "a partial listing changes nothing")
		_, err := mirror.Copy(t.Context(), url, nil, false, func() {})
		require.NoError(t, err)
		require.Equal(t, source.dump(), target.dump())
	}
}

func TestAMirroredRegistryGivesOutNoID(t *testing.T) {
	target := newMemory(t, "")
	target.register("b", "boolean")
	target.do("PUT", "/mode/c", `{"mode":"READWRITE"}`)
	target.mirror = "old"
	require.Contains(t, target.register("c", "int"), "mirror promote")
	require.Contains(t, target.do("PUT", "/mode", `{"mode":"READWRITE"}`), "mirror promote")
	require.JSONEq(t, `{"id":1}`, target.register("b", "boolean"), "a known schema is accepted")

	refused, err := NewMirror(target.api, nil).Copy(t.Context(),
		filledSource(t).serve(func(string) bool { return false }), nil, false, func() {})
	require.NoError(t, err)
	require.Len(t, refused, 1)
	require.Contains(t, refused[0], "that id has another schema")
}

func TestErrorsNameTheCauseAndNoSecret(t *testing.T) {
	elsewhere := listen(t, func(http.ResponseWriter, *http.Request) { t.Error("a request went to another address") })
	answering := func(status int, body string) string {
		return listen(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", elsewhere)
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		})
	}
	const echo = `{"error_code":50001,"message":"s3cret"}`
	mirror := NewMirror(nil, nil)
	for url, want := range map[string]string{
		answering(401, echo):                                       "refuses the login",
		answering(500, echo):                                       "answers 500",
		answering(307, echo):                                       "answers 307",
		answering(200, "s3cret"):                                   "unable to decode",
		answering(200, strings.Repeat(" ", 9<<20)):                 "too large",
		answering(200, "["+strings.Repeat(`"a",`, 300_000)+`"a"]`): "more than 256 MiB",
		strings.Replace(elsewhere, "//", "//ann:s3cret@", 1):       "may have no login",
	} {
		_, err := mirror.Copy(t.Context(), url, map[string]string{"basic.auth.user.info": "ann:s3cret"}, false, func() {})
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "s3cret")
	}
	require.ErrorContains(t, mirror.Check(t.Context(), elsewhere,
		map[string]string{"schema.registry.ssl.keystore.location": t.TempDir()}), "names a file")
}
