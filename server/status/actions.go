package status

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"

	"strandline/admin/report"
	"strandline/broker/security/authorizer"
)

// Action is a request of the command line that changes the cluster.
type Action func(ctx context.Context, query url.Values) (any, error)

// RunAction carries out the action at a path, and returns its outcome as a status response in JSON.
// actions is nil while the broker is not ready.
func Act(ctx context.Context, caller authorizer.Rights, actions map[string]Action, path string) []byte {
	data, _ := json.Marshal(act(ctx, caller, actions, path)) // cannot fail: the response body is valid JSON
	return data
}

func act(ctx context.Context, caller authorizer.Rights, actions map[string]Action, path string) report.Page {
	u, err := url.Parse(path)
	switch {
	case actions == nil:
		return report.Page{Status: http.StatusServiceUnavailable, Error: ErrNotReady.Error()}
	case err != nil || actions[u.Path] == nil:
		return report.Page{Status: http.StatusNotFound, Error: "the broker does not know this command; upgrade it"}
	}
	page := report.Page{Status: http.StatusOK}
	body, err := actions[u.Path](ctx, u.Query())
	if err == nil {
		page.Body, err = json.Marshal(hideIn(filterOf(caller), body))
	}
	if errors.Is(err, ErrNotReady) {
		return report.Page{Status: http.StatusServiceUnavailable, Error: err.Error()}
	}
	if err != nil {
		return report.Page{Status: http.StatusInternalServerError, Error: err.Error()}
	}
	return page
}
