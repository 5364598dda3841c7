package status

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"strandline/admin/report"
	"strandline/broker/mirror"
	"strandline/broker/mirrorcoord"
	"strandline/broker/security/authorizer"
)

// Action handles an admin command that changes the cluster, such as a rebalance.
type Action func(ctx context.Context, query url.Values) (any, error)

// RunAction carries out the action at a path, and returns its outcome as a status response in JSON.
// actions is nil while the broker is not ready.
func RunAction(ctx context.Context, caller authorizer.Rights, actions map[string]Action, path string) []byte {
	data, _ := json.Marshal(runAction(ctx, caller, actions, path)) // cannot fail: the response body is valid JSON
	return data
}

func runAction(
	ctx context.Context, caller authorizer.Rights, actions map[string]Action, path string,
) report.StatusResponse {
	u, err := url.Parse(path)
	switch {
	case actions == nil:
		return report.StatusResponse{Status: http.StatusServiceUnavailable, Error: ErrNotReady.Error()}
	case err != nil || actions[u.Path] == nil:
		return report.StatusResponse{
			Status: http.StatusNotFound,
			Error:  "the broker does not know this command; upgrade it",
		}
	}
	response := report.StatusResponse{Status: http.StatusOK, OnlyRead: onlyReads(u)}
	body, err := actions[u.Path](ctx, u.Query())
	if err == nil {
		response.OnlyRead = response.OnlyRead || changedNothing(body)
		response.Body, err = json.Marshal(redact(redactionFilter(caller), body))
	}
	if errors.Is(err, ErrNotReady) || errors.Is(err, mirrorcoord.ErrUnavailable) {
		return report.StatusResponse{Status: http.StatusServiceUnavailable, Error: err.Error()}
	}
	if err != nil {
		unchanged := onlyReads(u) || slices.Contains(allOrNothingActions, u.Path)
		return report.StatusResponse{Status: http.StatusInternalServerError, Error: err.Error(), OnlyRead: unchanged}
	}
	return response
}

// allOrNothingActions have not been carried out if they fail, unless the controller gave no answer.
var allOrNothingActions = []string{
	report.CreateMirrorPath, report.AlterMirrorPath, report.DrainPath, report.CancelDrainPath,
	report.RebalancePath, report.RebalanceByLoadPath, report.CancelRebalancePath,
}

// onlyReads reports whether the action at u only asks for a state or a plan.
func onlyReads(u *url.URL) bool {
	switch u.Path {
	case report.LogLevelPath:
		return u.Query().Get("level") == ""
	case report.PromoteMirrorPath, report.FailOverMirrorPath:
		return u.Query().Get("execute") != "true"
	}
	return false
}

// changedNothing reports whether an action's result is only a reason to wait or to give up.
func changedNothing(result any) bool {
	switch r := result.(type) {
	case mirror.Promotion:
		return !r.Done && len(r.Failures) == 0
	case report.RebalancePlan:
		return r.Load != nil && r.Load.Lacks != ""
	case interface{ ChangedNothing() bool }:
		return r.ChangedNothing()
	}
	return false
}
