package integration

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// One mock has the restrictions of Polaris, S3 Tables, Glue and Iceberg 1.8.1.
func TestAStrictCatalog(t *testing.T) {
	t.Parallel()
	const path = "/v1/p/namespaces/shop/tables/order_events"
	catalog, severalIDs := mockCatalog(t), regexp.MustCompile(`"snapshot-ids":\[\d+,`)
	var refused atomic.Value
	refused.Store("remove-snapshots")
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		switch {
		case r.URL.Path == "/v1/oauth/tokens":
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, `{"error": "invalid_scope"}`)
		case r.Header.Values("X-Iceberg-Access-Delegation") != nil, severalIDs.Match(body),
			strings.Contains(r.URL.Path, "-"), strings.Contains(r.URL.Path, "strandline"):
			refuse(w, http.StatusBadRequest, "IllegalArgumentException")
		case strings.HasSuffix(r.URL.Path, "/tables") && !bytes.Contains(body, []byte(`"location":"file`)):
			refuse(w, http.StatusBadRequest, "InvalidInputException")
		case bytes.Contains(body, []byte(refused.Load().(string))):
			http.Error(w, "<html>", http.StatusBadRequest)
		default:
			catalog.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(front.Close)
	s := newSite(t, nil)
	s.cli("", "topic", "create", "order-events")
	s.warehouse = ""
	require.Regexp(t, "HTTP 400.*invalid_scope.*check credential",
		s.fails(1, "run", "order-events", "--catalog", writeFile(t, "credential=a:b\nuri="+front.URL)))
	s.flags = []string{"--catalog", writeFile(t, "uri="+front.URL)}
	require.Regexp(t, "HTTP 400.*IllegalArgumentException.*--table", s.fails(1, "run", "order-events"))
	s.flags = append(s.flags, "--namespace", "shop", "--table", "order_events")
	require.Contains(t, s.fails(1, "run", "order-events"), "Glue, needs --warehouse")
	s.warehouse = t.TempDir()
	s.copyAll("order-events")

	set := func(key, value string) {
		answer := httptest.NewRecorder()
		catalog.ServeHTTP(answer, httptest.NewRequest(http.MethodPost, path,
			strings.NewReader(fmt.Sprintf(`{"updates": [{"action": "set-properties", "updates": {%q: %q}}]}`, key, value))))
		require.Equal(t, http.StatusOK, answer.Code)
	}
	set("history.expire.max-snapshot-age-ms", "1")
	for i := range 4 {
		s.produce(numbered("order-events", 0, i, 1)...)
		require.Equal(t, i > 0,
			strings.Contains(s.fails(0, "run", "order-events", "--exit-at-end"), "waiting to expire snapshots"))
	}
	refused.Store("add-snapshot")
	set("history.expire.min-snapshots-to-keep", "two")
	require.Contains(t, s.fails(0, "run", "order-events", "--exit-at-end"), "set it to a whole number")
	set("history.expire.min-snapshots-to-keep", "2")
	s.copyAll("order-events")
	got := s.status("order-events")
	require.Equal(t, []int{4, 2}, []int{got.Rows, got.Snapshots})

	s.produce(numbered("order-events", 0, 4, 1)...)
	require.Contains(t, s.fails(1, "run", "order-events"), "HTTP 400")
}

func TestNames(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "a")
	s.cli("", "topic", "create", "b")
	require.Contains(t, s.fails(2, "run", "a", "b", "--table", "t"), "exactly one topic")
	require.Contains(t, s.fails(2, "status", "a", "--table", "x/y"), "--table")
	require.Contains(t, s.fails(2, "run", "a", "--namespace", ".."), "--namespace")
	require.Contains(t, s.copyAll("a", "--namespace", "shop", "--table", "b"), s.warehouse+"/shop/b")
	require.Contains(t, s.fails(1, "status", "a"), "named strandline.a")
	require.Contains(t, s.fails(1, "run", "b", "--namespace", "shop", "--accept-gap"), `holds the topic "a"`)
}

func TestASecondTableIsToldToTakeItsOwnGroup(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "a")
	run := func(args ...string) string {
		s.produce(numbered("a", 0, 0, 1)...)
		return s.fails(0, append([]string{"run", "a", "--exit-at-end"}, args...)...)
	}
	require.NotContains(t, run()+run(), "--group-suffix")
	s.warehouse += "2"
	require.NotContains(t, run("--group-suffix", "second"), "--group-suffix")
	require.Regexp(t, `a +0 +2 `, s.cli("", "group", "describe", "strandline-table-a"))
	require.Regexp(t, `a +0 +3 `, s.cli("", "group", "describe", "strandline-table-a:second"))
	require.Contains(t, run(), "--group-suffix")
}
