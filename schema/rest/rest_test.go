package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"strandline/broker/security/audit"
	"strandline/broker/security/authorizer"
	"strandline/internal/cluster"
	"strandline/schema/registry"
)

// memory is a registry with its log in memory.
type memory struct {
	state *registry.State
	next  cluster.Offset
}

func (m *memory) Read(_ context.Context, query func(*registry.State) error) error {
	return query(m.state)
}

func (m *memory) ReadByID(ctx context.Context, _ int, query func(*registry.State) error) error {
	return m.Read(ctx, query)
}

func (m *memory) Change(_ context.Context, c registry.Change) (registry.Outcome, error) {
	d, err := m.state.Decide(c, registry.IDContext{})
	if err == nil && d.Record != nil {
		value, _ := json.Marshal(d.Record)
		err = m.state.Apply(m.next, value)
		m.next++
	}
	return d.Outcome, err
}

func newAPI() *API {
	metrics := prometheus.NewRegistry()
	return New(&memory{state: registry.New()}, audit.New(slog.New(slog.DiscardHandler), metrics), metrics)
}

// TestRoutes runs the requests in testdata, one a line: METHOD TARGET [BODY]. In a body,
// `text` stands for that text as a JSON string. -rewrite records the answers.
func TestRoutes(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		a := newAPI()
		datadriven.RunTest(t, path, func(_ *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			for line := range strings.Lines(d.Input) {
				fields := append(strings.SplitN(strings.TrimSpace(line), " ", 3), "")
				parts := strings.Split(fields[2], "`")
				for i := 1; i < len(parts); i += 2 {
					parts[i] = fmt.Sprintf("%q", parts[i])
				}
				r := a.Serve(t.Context(), authorizer.Rights{}, Request{fields[0], fields[1], []byte(strings.Join(parts, ""))})
				fmt.Fprintf(&out, "%d %s\n", r.Status, bytes.Join(bytes.Fields(r.Body), []byte(" ")))
			}
			return out.String()
		})
	})
}

func FuzzServe(f *testing.F) {
	f.Add("POST", "/subjects/a/versions?normalize=true",
		[]byte(`{"schema":"\"int\"","references":[{"name":"a","subject":"a","version":-1}]}`))
	f.Add("GET", "/schemas?latestOnly=true&offset=1&limit=0", []byte{})
	f.Add("DELETE", "/subjects/%61/versions/latest?permanent=true", []byte{})
	f.Add("PUT", "/mode/a?force=true", []byte("\xef\xbb\xbf"+`{"mode":"import"}`))
	f.Fuzz(func(t *testing.T, method, target string, body []byte) {
		a := newAPI()
		a.Serve(t.Context(), authorizer.Rights{}, Request{"POST", "/subjects/a/versions", []byte(`{"schema":"\"long\""}`)})
		for range 2 {
			r := a.Serve(t.Context(), authorizer.Rights{}, Request{method, target, body})
			require.Less(t, r.Status, 500, "%s", r.Body)
			require.True(t, json.Valid(r.Body) || strings.Contains(target, "/schema"), "%s", r.Body)
		}
	})
}
