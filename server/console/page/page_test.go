package page

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/usage"
)

func execute(t *testing.T, text string, data any) string {
	t.Helper()
	html, err := NewViews(fstest.MapFS{"t.html": {Data: []byte(text)}}, nil).execute("t.html", data)
	require.NoError(t, err)
	return string(html)
}

func TestFormats(t *testing.T) {
	for _, c := range []struct {
		text string
		data any
		want string
	}{
		{"{{count .}}", int64(1<<62 + 1), "4,611,686,018,427,387,905"},
		{"{{count .}}", 0.26, "0.3"},
		{"{{count .}}", output.OptionalInt{}, "-"},
		{"{{bytes .}}", output.IntOf(1536), "1.5 KiB"},
		{"{{seconds .}}", (*float64)(nil), "-"},
		{"{{seconds .}}", new(61.4), "1 min 1 s"},
		{"{{money .}}", 1234.5, "$1234.50"},
		{"{{money .}}", 0.001, "&lt;$0.01"},
		{`{{counted . "topic"}}`, 1, "1 topic"},
		{"{{command .}}", "a-b --to-x '<b>'", `a-b <span class="nowrap">--to-x</span> &#39;&lt;b&gt;&#39;`},
		{"{{ids .}}", []int32{1, 2}, "1, 2"},
		{"{{time .}}", int64(-1), "-"},
		{"{{time .}}", time.UnixMilli(1500), `<time datetime="1970-01-01T00:00:01.500Z">1970-01-01 00:00:01 UTC</time>`},
		{"{{shown .}}", "<b>\u202e", `&#34;&lt;b&gt;\u202e&#34;`},
		{"{{shown .}}", "می\u200cخواهم", "می\u200cخواهم"},
		{"{{shown .}}", "ad\u200cmin", `&#34;ad\u200cmin&#34;`},
		{"{{lag .}}", output.IntOf(-479), "479 beyond the end"},
		{"{{prose .}}", "run `a <b>`\nor ` <i>", "run <code>a &lt;b&gt;</code><br>or ` &lt;i&gt;"},
		{`<a href="{{groupURL .}}">`, `a&b="#`, `<a href="/console/group?name=a%26b%3D%22%23">`},
		{`{{template "problem" .}}`, nil, ""},
	} {
		require.Equal(t, c.want, execute(t, c.text, c.data), c.text)
	}
}

func TestListFiltersSortsAndPages(t *testing.T) {
	rows := []string{"bb", "Ab", "c", "abb", "aa"}
	name := func(s string) string { return s }
	list := func(query string) Table[string] {
		return BuildTable(httptest.NewRequest(http.MethodGet, "/list?"+query, nil), rows, TableSpec[string]{
			Noun:    "word",
			Sort:    "name",
			Text:    name,
			PerPage: 2,
			Columns: []Column[string]{
				{Key: "name", Compare: CompareBy(name)},
				{Key: "size", Number: true, Compare: CompareBy(func(s string) int { return len(s) })},
			},
		})
	}
	for query, want := range map[string]string{
		"":                         "Ab aa",
		"sort=unknown&page=-1":     "Ab aa",
		"page=2":                   "abb bb",
		"page=9223372036854775807": "c",
		"sort=-size":               "abb Ab",
		"q=B+a":                    "Ab abb",
		"q=none":                   "",
	} {
		require.Equal(t, want, strings.Join(list(query).Rows, " "), query)
	}
	require.Equal(t, "bb", rows[0])

	second := list("page=2&other=1")
	require.Equal(t, "/list?other=1&sort=-size", second.Headings[1].Link)
	html := execute(t, `{{template "filter" .}}<table>{{template "head" .}}</table>{{template "pager" .}}`, second)
	for _, want := range []string{
		`name="other" value="1"`, `aria-sort="ascending"`, "3–4 of 5 words", `href="/list?other=1&amp;page=3"`,
	} {
		require.Contains(t, html, want)
	}
}

func TestRowsWithoutAValueComeLastInBothDirections(t *testing.T) {
	spec := TableSpec[int64]{Columns: []Column[int64]{{Key: "n", Optional: output.IntUnlessNegative}}}
	for order, want := range map[string][]int64{"n": {0, 5, -1}, "-n": {5, 0, -1}} {
		r := httptest.NewRequest(http.MethodGet, "/?sort="+order, nil)
		require.Equal(t, want, BuildTable(r, []int64{0, -1, 5}, spec).Rows)
	}
}

func TestASentenceNeedsNoNameOfTheProtocol(t *testing.T) {
	_, badUnit := usage.ConfigValue("retention.ms", "1mo")
	require.Regexp(t, "^retention.ms", newErrorBox(badUnit).Text)
	require.Equal(
		t,
		"no partition 7",
		newErrorBox(client.KafkaErrorf(kerr.UnknownTopicOrPartition, "no partition 7")).Text,
	)
	require.Contains(
		t,
		newErrorBox(client.KafkaErrorf(kerr.TopicAuthorizationFailed, "no")).Text,
		"TOPIC_AUTHORIZATION_FAILED",
	)
}

func TestRefusedInputIsNotValid(t *testing.T) {
	for _, err := range []error{kerr.InvalidTopicException, kerr.InvalidConfig} {
		require.Equal(t, "Not valid", newErrorBox(err).Title)
	}
}

func TestStorageErrorNamesTheStore(t *testing.T) {
	for _, err := range []error{kerr.KafkaStorageError, fmt.Errorf("partition 0: %w", kerr.KafkaStorageError)} {
		require.Regexp(t, "KAFKA_STORAGE_ERROR: .* or the object store", newErrorBox(err).Text)
	}
}

func TestFailGivesTheStatusOfTheError(t *testing.T) {
	for status, err := range map[int]error{
		http.StatusForbidden:          kerr.GroupAuthorizationFailed,
		http.StatusNotFound:           kerr.UnknownTopicOrPartition,
		http.StatusBadRequest:         usage.Errorf("no number"),
		http.StatusServiceUnavailable: context.DeadlineExceeded,
		http.StatusBadGateway:         kerr.UnknownServerError,
	} {
		w := httptest.NewRecorder()
		RenderError(w, WithVisitor(httptest.NewRequest(http.MethodGet, "/", nil), Visitor{User: "<b>"}), Topics,
			fmt.Errorf("<b>: %w", err))
		require.Equal(t, status, w.Code)
		require.Equal(t, status == http.StatusServiceUnavailable, w.Header().Get("Refresh") != "")
		require.Contains(t, w.Body.String(), `aria-current="page">Topics`)
		require.NotContains(t, w.Body.String(), "<b>")
	}
}
