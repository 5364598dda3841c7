package serve

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"

	"strandline/cmd/report"
	"strandline/tiering/backup"
	"strandline/tiering/recovery"
)

type action func(ctx context.Context, query url.Values) (any, error)

// actions returns the requests of the command line that change the cluster, by path.
func (n *Node) actions() map[string]action {
	return map[string]action{
		backup.FlushPath:     n.flushes.Flush,
		recovery.RecoverPath: n.recoveries.Recover,
		recovery.ResumePath:  n.recoveries.Resume,
	}
}

// Act carries out the action at a path, and returns its outcome as a report.Page in JSON.
func (n *Node) Act(ctx context.Context, path string) []byte {
	page := report.Page{Status: http.StatusServiceUnavailable, Error: "the broker is not ready"}
	if n.ready.Load() {
		page = n.act(ctx, path)
	}
	data, _ := json.Marshal(page) // its body is valid JSON
	return data
}

func (n *Node) act(ctx context.Context, path string) report.Page {
	u, err := url.Parse(path)
	if err != nil || n.actions()[u.Path] == nil {
		return report.Page{Status: http.StatusNotFound, Error: "the broker does not know this command; upgrade it"}
	}
	page := report.Page{Status: http.StatusOK}
	body, err := n.actions()[u.Path](ctx, u.Query())
	if err == nil {
		page.Body, err = json.Marshal(body)
	}
	if err != nil {
		return report.Page{Status: http.StatusInternalServerError, Error: err.Error()}
	}
	return page
}
