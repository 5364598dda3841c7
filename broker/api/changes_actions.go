package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/extension"
	"strandline/broker/security/audit"
)

// A command polls or retries an action by repeating it with the same parameter run, each time on a new connection.
// Each outcome of such a run is logged once in actionRunInterval, and actionRunsMax of them are remembered.
const (
	actionRunInterval = 24 * time.Hour
	actionRunsMax     = 100
)

// auditAction adds the line of an admin action, unless that has only read.
func (h *Handler) auditAction(c call, req kmsg.Request, resp kmsg.Response, log *changeLines) {
	asked, ok := req.(*kmsg.ElectLeadersRequest)
	if !ok || asked.ElectionType != extension.AdminActionElectionType {
		return
	}
	var outcome struct { // the part of report.StatusResponse that matters here
		Status   int  `json:"status"`
		OnlyRead bool `json:"onlyRead"`
	}
	err := json.Unmarshal(extension.TagOf(&resp.(*kmsg.ElectLeadersResponse).UnknownTags), &outcome)
	if err != nil || outcome.OnlyRead || outcome.Status == http.StatusNotFound {
		return
	}
	code := codeNone
	if outcome.Status != http.StatusOK { // it may have failed halfway
		code = codeUnknownServerError
	}
	action, query, _ := strings.Cut(string(extension.TagOf(&asked.UnknownTags)), "?")
	values, _ := url.ParseQuery(query)
	item := "action " + action
	for _, key := range []string{"broker", "node", "level", "name", "topic", "records", "execute"} {
		if values.Has(key) {
			item += fmt.Sprintf(", %s %q", key, strings.Join(values[key], ","))
		}
	}
	run := fmt.Sprintf("%s %s %d %.100s %.1000s", c.Principal, h.rights(c).Host(), code, values.Get("run"), item)
	if !values.Has("run") || h.actionRuns.Allow(run, actionRunInterval) {
		log.add(code, audit.Change{
			Item:   item,
			Action: action,
			Topic:  strings.Join(values["topic"], ","),
			Values: auditedMirrorValues(extension.ActionBodyOf(&asked.UnknownTags)),
			// Only an erasure counts records.
			Destructive: values.Has("records"),
		})
	}
}
