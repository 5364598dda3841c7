package page

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"strandline/admin/usage"
)

const (
	// tokenField is the hidden field that the template "once" adds. Every form that acts needs it.
	tokenField  = "once"
	outcomePath = "/console/outcome"
	// PreviewSuffix ends the path of a POST that changes nothing.
	PreviewSuffix = "/command"
)

var (
	errOldForm = &StatusError{Status: http.StatusConflict, Err: errors.New(
		"nothing was changed now. The broker has restarted or served many forms since this one was opened, " +
			"so it cannot tell whether you have sent it before. If you have not, send it again")}
	errOutcomeGone = &StatusError{Status: http.StatusNotFound, Err: errors.New(
		"the broker no longer has the page for this action. The action was not repeated")}
)

type outcomeKey struct{}

// ActOnce makes each form that is posted to next act once. The page that next renders is kept, and the browser is
// redirected to it, so a reload only reads. The same form, sent again with the same fields, leads to the same page.
// Requests need their Visitor.
func ActOnce(next http.Handler) http.Handler {
	l := newLedger()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == outcomePath:
			serveOutcome(w, r, l)
		case r.Method == http.MethodPost && !strings.HasSuffix(r.URL.Path, PreviewSuffix):
			serveAction(w, r, l, next)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

func serveAction(w http.ResponseWriter, r *http.Request, l *ledger, next http.Handler) {
	if err := r.ParseForm(); err != nil {
		RenderError(w, r, Section{}, usage.Errorf("the form cannot be read, so nothing was changed: %w", err))
		return
	}
	// The fields are part of the id: who goes back and edits a form means another action.
	user := VisitorOf(r).User
	id := fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q %q %s", user, r.URL.RequestURI(), r.PostForm.Encode())))
	o, sent := l.begin(id, user, r.PostForm.Get(tokenField), time.Now())
	if sent == sentAgain {
		http.Redirect(w, r, URL(outcomePath, "id", id, "again", 1), http.StatusSeeOther)
		return
	}
	defer l.finish(o) // even after a panic, or a second click would wait for ever
	r = r.WithContext(context.WithValue(r.Context(), outcomeKey{}, o))
	if sent == sentFirst {
		next.ServeHTTP(w, r)
	} else {
		RenderError(w, r, Section{}, errOldForm)
	}
	if o.main != "" { // otherwise next has answered by itself
		http.Redirect(w, r, URL(outcomePath, "id", id), http.StatusSeeOther)
	}
}

// serveOutcome waits for an action that still runs. Each action has a timeout.
func serveOutcome(w http.ResponseWriter, r *http.Request, l *ledger) {
	o := l.find(r.URL.Query().Get("id"), VisitorOf(r).User)
	if o != nil {
		select {
		case <-o.done:
		case <-r.Context().Done():
			return
		}
	}
	if o == nil || o.main == "" {
		RenderError(w, r, Cluster, errOutcomeGone)
		return
	}
	writeFrame(w, r, frame{View: o.view, Main: o.main, Time: o.sent, IsOutcome: true, Again: r.URL.Query().Has("again")})
}
