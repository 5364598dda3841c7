package httpauth

import (
	"net/http"
	"strings"
	"sync/atomic"

	"strandline/admin/report"
	"strandline/broker/security/audit"
	"strandline/broker/security/authorizer"
	"strandline/metadata/config"
	"strandline/server/admin"
)

// AdminLogins checks the Kafka logins at a broker's metrics, statuses and profiles. It takes the same credentials as
// Registry, and implements admin.Logins.
type AdminLogins struct {
	logins requestLogins
	open   atomic.Bool
}

// NewAdminLogins returns AdminLogins, which respond that the broker is starting until Open is called. Config.Pages is
// not used.
func NewAdminLogins(cfg Config) *AdminLogins {
	auth := New(cfg)
	auth.policy = listenerPolicy(cfg.Broker, config.AdminListener)
	return &AdminLogins{logins: newRequestLogins(auth)}
}

// Open begins to check logins. Call it once the metadata is current, or a replaced password could still work.
func (a *AdminLogins) Open() { a.open.Store(true) }

// Authenticate returns the rights of the request's login.
func (a *AdminLogins) Authenticate(r *http.Request) (authorizer.Rights, *admin.Refusal) {
	caller := authorizer.Rights{
		Caller:     audit.Caller{Remote: r.RemoteAddr, Listener: config.AdminListener},
		Authorizer: a.logins.auth.cfg.Authorizer,
		API:        "AdminListener",
	}
	refusal := a.checkRequest(r)
	if refusal == nil {
		refusal = a.logins.authenticate(r, &caller)
	}
	return caller, refusal
}

// checkRequest returns why a request is refused before its login is checked, or nil.
func (a *AdminLogins) checkRequest(r *http.Request) *admin.Refusal {
	switch {
	case crossesNetworkInClear(r):
		return unauthorized("This path needs admin.token as a bearer token. " +
			"A Kafka login needs loopback, or an https address in admin.listeners.")
	case r.Header.Get("Authorization") == "" && !hasCertificate(r):
		return unauthorized("This path needs a Kafka login, or admin.token as a bearer token.")
	case isCrossOriginEmbed(r) || !sameOrigin(r): // a browser adds the login that it remembers
		return &admin.Refusal{
			Status: http.StatusForbidden,
			Reason: "The admin listener refuses requests from the pages of another origin.",
		}
	case !a.open.Load():
		return &admin.Refusal{
			Status: http.StatusServiceUnavailable,
			Reason: "The broker cannot check logins yet: " + strings.Join(a.logins.auth.cfg.Ready().Reasons, "; "),
		}
	}
	return nil
}

// Challenges returns the ways to log in. It invites no password over a connection that others could read.
func (a *AdminLogins) Challenges(r *http.Request) (challenges []string) {
	if crossesNetworkInClear(r) {
		return nil
	}
	auth := a.logins.auth
	if len(auth.usableListeners(r, auth.policy.passwords)) > 0 {
		challenges = append(challenges, report.PasswordChallenge)
	}
	if len(auth.usableListeners(r, auth.policy.tokens)) > 0 {
		challenges = append(challenges, report.OAuthChallenge)
	}
	return challenges
}
