package httpauth

import (
	"crypto/rand"
	"errors"
	"net/http"
	"strings"
	"time"

	"strandline/broker/security/authorizer"
	"strandline/broker/security/sasl"
	"strandline/server/admin"
)

// requestLogins checks the Kafka logins of programs, which send their credentials with every request.
type requestLogins struct {
	auth *Handler
	// salt is prefixed to credentials to form a session token, so that repeated requests skip the password check.
	salt string
}

func newRequestLogins(auth *Handler) requestLogins { return requestLogins{auth, rand.Text()} }

func unauthorized(reason string) *admin.Refusal {
	return &admin.Refusal{Status: http.StatusUnauthorized, Reason: reason}
}

// authenticate verifies the request's password or bearer token, or else its client certificate, and sets
// caller.Principal and caller.Groups.
func (l requestLogins) authenticate(r *http.Request, caller *authorizer.Rights) *admin.Refusal {
	d := l.auth
	user, password, basic := r.BasicAuth()
	header := r.Header.Get("Authorization")
	scheme, jwt, _ := strings.Cut(header, " ")
	bearer := strings.EqualFold(scheme, "Bearer") && len(d.policy.tokens) > 0
	if !basic && !bearer && hasCertificate(r) {
		c, err := d.clientFromCertificate(r)
		caller.Principal = c.Principal
		d.cfg.Audit.Login(caller.Caller, "SSL", err)
		if err != nil {
			return unauthorized("Your certificate is no login: " + err.Error())
		}
		return nil
	}
	var listeners []string
	if basic {
		listeners = d.usableListeners(r, d.policy.passwords)
	} else if bearer {
		listeners = d.usableListeners(r, d.policy.tokens)
	}
	if len(listeners) == 0 {
		return unauthorized(
			"Unauthorized: log in as at a client listener, with HTTP Basic, a bearer token or a certificate",
		)
	}
	token := strings.Join(append([]string{l.salt, header}, listeners...), "\x00")
	known := func() bool {
		s := d.sessions.acquire(token, time.Now())
		if s != nil {
			caller.Principal = s.Principal
			caller.Groups = s.Groups
			d.sessions.release(s, time.Now())
		}
		return s != nil
	}
	if known() {
		return nil
	}
	if !acquireSlot(r, d.logins, loginQueueTimeout) {
		return &admin.Refusal{
			Status: http.StatusServiceUnavailable,
			Reason: "There are too many logins at once. Try again.",
		}
	}
	defer func() { <-d.logins }()
	if known() { // another request verified these credentials during the wait
		return nil
	}
	// Use the handler's context, not the request's, so that a client cannot skip the failed-login delay by disconnecting.
	var login sasl.Login
	var err error
	if bearer {
		login, err = d.cfg.Logins.CheckToken(d.life, caller.Caller, listeners, jwt)
	} else if login, err = d.cfg.Logins.CheckPassword(d.life, caller.Caller, listeners, user, password); err != nil {
		err = errors.New("the user name or the password is wrong")
	}
	if err != nil {
		return unauthorized("Unauthorized: " + err.Error())
	}
	caller.Principal = login.Principal
	caller.Groups = login.Groups
	d.sessions.put(token, login, time.Now())
	return nil
}
