package httpauth

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"strandline/broker/security/audit"
	"strandline/broker/security/relay"
	"strandline/server/console/visit"
)

const (
	loginPath    = "/console/login"
	logoutPath   = "/console/logout"
	loginBodyMax = 16 << 10
	// concurrentLoginsMax bounds the CPU that guessed passwords take, and their rate.
	loginsMax = 4
	// loginQueueTimeout is how long a login waits while too many others are being checked.
	loginWait = 10 * time.Second
	// auditListener is the listener name that the audit log gives console logins.
	auditListener = "console"
)

// LoginForm is the content of the login page.
type LoginForm struct {
	Status    int
	Passwords bool   // false: only a certificate can log in
	Next      string // the page to show after the login
	User      string
	Problem   string
}

// identify serves a page to the user of a session or a certificate, or asks for a login.
func (d *Door) identify(w http.ResponseWriter, r *http.Request) {
	if s := d.sessions.enter(tokenOf(r), time.Now()); s != nil {
		defer func() { d.sessions.leave(s, time.Now()) }()
		ctx, cancel := context.WithDeadline(r.Context(), s.expires)
		defer cancel()
		defer context.AfterFunc(s.life, cancel)()
		d.pass(w, r.WithContext(ctx), relay.Client{Principal: s.Principal, Listener: s.Listener}, visit.Visit{Principal: s.Principal, CanLogOut: true})
		return
	}
	form := LoginForm{Status: http.StatusUnauthorized, Next: "/"}
	if hasCertificate(r) {
		c, err := d.certified(r)
		d.cfg.Audit.Login(audit.Caller{Principal: c.Principal, Remote: r.RemoteAddr, Listener: auditListener}, "SSL", err)
		if err == nil {
			d.pass(w, r, c, visit.Visit{Principal: c.Principal})
			return
		}
		form.Problem = "Your certificate is no login: " + err.Error() + "."
	}
	if reads(r) {
		form.Next = r.URL.RequestURI()
	} else {
		form.Problem = "You are not logged in, so nothing was changed."
	}
	d.ask(w, r, form)
}

func hasCertificate(r *http.Request) bool { return r.TLS != nil && len(r.TLS.VerifiedChains) > 0 }

// certified returns the client that a Kafka listener would see in the request's certificate.
// The admin listener's own trust store and mapping rules may be laxer, so they do not count.
func (d *Door) certified(r *http.Request) (relay.Client, error) {
	cause := errors.New("no client listener takes a certificate alone")
	for _, listener := range d.plan.certificates {
		principal, err := d.cfg.Keys.Of(listener).PrincipalOf(r.TLS.PeerCertificates)
		if err == nil {
			return relay.Client{Principal: principal, Listener: listener}, nil
		}
		cause = fmt.Errorf("listener %s refuses it: %w", listener, err)
	}
	return relay.Client{}, cause
}

// usableListeners leaves out the listeners that also need a certificate, unless the request has one.
func (d *Door) openTo(r *http.Request, listeners []string) []string {
	return slices.DeleteFunc(slices.Clone(listeners), func(listener string) bool {
		if !needsCertificate(d.cfg.Broker, listener) {
			return false
		}
		if !hasCertificate(r) {
			return true
		}
		_, err := d.cfg.Keys.Of(listener).PrincipalOf(r.TLS.PeerCertificates)
		return err != nil
	})
}

func (d *Door) ask(w http.ResponseWriter, r *http.Request, form LoginForm) {
	form.Passwords = len(d.openTo(r, d.plan.passwords)) > 0
	d.cfg.Pages.Login(w, r, form)
}

func (d *Door) logIn(w http.ResponseWriter, r *http.Request) {
	listeners := d.openTo(r, d.plan.passwords)
	if reads(r) || len(listeners) == 0 {
		d.ask(w, r, LoginForm{Status: http.StatusOK, Next: "/"})
		return
	}
	if !readBody(w, r, loginBodyMax) {
		return
	}
	form := LoginForm{Status: http.StatusUnauthorized, Next: ownPage(r.PostFormValue("next")), User: r.PostFormValue("user")}
	if !awaitTurn(r, d.logins, loginWait) {
		form.Status, form.Problem = http.StatusServiceUnavailable, "There are too many logins at once. Try again."
		d.ask(w, r, form)
		return
	}
	// Not the request's context: hanging up must not shorten the delay of a failure.
	login, err := d.cfg.Logins.CheckPassword(d.life, audit.Caller{Remote: r.RemoteAddr, Listener: auditListener}, listeners, form.User, r.PostFormValue("password"))
	<-d.logins
	if err != nil {
		form.Problem = "The user name or the password is wrong."
		d.ask(w, r, form)
		return
	}
	d.sessions.drop(tokenOf(r))
	http.SetCookie(w, cookie(r, d.sessions.add(login, time.Now())))
	http.Redirect(w, r, form.Next, http.StatusSeeOther)
}

func (d *Door) logOut(w http.ResponseWriter, r *http.Request) {
	d.sessions.drop(tokenOf(r))
	gone := cookie(r, "")
	gone.MaxAge = -1
	http.SetCookie(w, gone)
	http.Redirect(w, r, loginPath, http.StatusSeeOther)
}

// safeRedirectPath returns next if it is a page of the console, and else the first page.
func ownPage(next string) string {
	u, err := url.Parse(next)
	if err != nil || !strings.HasPrefix(next, "/console/") || path.Clean(u.Path) != u.Path || strings.Contains(u.Path, `\`) {
		return "/"
	}
	return next
}

// cookie has the port in its name, because browsers share cookies among the ports of a host.
// SameSite=Lax lets outside links open a page; refusalReason stops other cross-origin requests.
func cookie(r *http.Request, token string) *http.Cookie {
	c := &http.Cookie{
		Name: "strandline-" + (&url.URL{Host: r.Host}).Port(), Value: token,
		Path: "/", HttpOnly: true, Secure: r.TLS != nil, SameSite: http.SameSiteLaxMode,
	}
	if c.Secure {
		c.Name = "__Host-" + c.Name
	}
	return c
}

func tokenOf(r *http.Request) string {
	if c, err := r.Cookie(cookie(r, "").Name); err == nil {
		return c.Value
	}
	return ""
}
