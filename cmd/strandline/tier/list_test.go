package tier

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/client"
	"strandline/admin/output"
)

// countedLines collects output, and lets another goroutine count its lines.
type countedLines struct {
	text  bytes.Buffer
	lines atomic.Int64
}

func (c *countedLines) Write(b []byte) (int, error) {
	c.lines.Add(int64(bytes.Count(b, []byte("\n"))))
	return c.text.Write(b)
}

func TestListPrintsEachPageBeforeItAsksForTheNext(t *testing.T) {
	const (
		one   = `{"topic":"t","baseOffset":0,"key":"one"}`
		two   = `{"topic":"t","baseOffset":5,"key":"two"}`
		next  = `{"topic":"t","partition":0,"base":5}`
		first = `{"segments":[` + one + `],"next":` + next + `}`
		last  = `{"segments":[` + two + `]}`
	)
	defer func(w io.Writer) { output.Stdout = w }(output.Stdout)
	for format, headers := range map[string]int64{"text": 1, "json": 0} {
		t.Run(format, func(t *testing.T) {
			out := &countedLines{}
			output.Stdout = out
			broker := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.URL.Query().Get("topic") != "t":
					http.Error(w, "the topic is missing", http.StatusConflict)
				case r.URL.Query().Get("from") != next:
					fmt.Fprint(w, first)
				case out.lines.Load() != headers+1:
					http.Error(w, "the first page is not printed", http.StatusConflict)
				default:
					fmt.Fprint(w, last)
				}
			}))
			defer broker.Close()
			cmd := Command(&client.Flags{})
			cmd.SetArgs([]string{"ls", "t", "--admin", broker.URL, "-o", format})
			require.NoError(t, cmd.ExecuteContext(t.Context()))
			require.Equal(t, headers+2, out.lines.Load())
			require.Equal(t, 1, strings.Count(out.text.String(), "two"))
		})
	}
}
