package admin

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"strandline/broker/security/authorizer"
	"strandline/metadata/config"
)

// Access says who may use the admin listener. Its zero value admits everybody.
type Access struct {
	// Token opens every path.
	Token string
	// Principals are those whose client certificates open every path. With AnyCertificate, every trusted one does.
	Principals     []string
	AnyCertificate bool
	// ClientsLogIn closes the listener to callers without credentials, even if it has neither a token nor TLS.
	ClientsLogIn bool
	// SuperUsers are the Kafka logins that may read profiles.
	SuperUsers []string
	// Hosts are the accepted Host header values of a listener that needs no credentials.
	Hosts Hosts
}

// AccessOf returns the Access that a node's settings give.
func AccessOf(b *config.Broker) Access {
	// Where ACLs limit a client, its certificate must not be a way around them.
	limitsClients := b.HasLogins() && b.Authorizer
	return Access{
		Token:          b.AdminToken,
		Principals:     b.AdminPrincipals,
		AnyCertificate: len(b.AdminPrincipals) == 0 && !limitsClients,
		ClientsLogIn:   b.HasLogins(),
		SuperUsers:     b.SuperUsers,
		Hosts:          AllowedHosts(b),
	}
}

// Logins checks Kafka logins that arrive over HTTP.
type Logins interface {
	// Authenticate returns the rights of the request's login, which has a principal, or a Refusal.
	Authenticate(*http.Request) (authorizer.Rights, *Refusal)
	// Challenges returns the values of WWW-Authenticate for the logins that this request could have carried.
	Challenges(*http.Request) []string
}

// Refusal is the answer to a request that is not admitted.
type Refusal struct {
	Status int
	Reason string
}

type callerKey struct{}

// CallerOf returns the rights of a request's Kafka login. If the request needed none, it returns the zero value, which
// allows everything.
func CallerOf(r *http.Request) authorizer.Rights {
	caller, _ := r.Context().Value(callerKey{}).(authorizer.Rights)
	return caller
}

func isHealthProbe(r *http.Request) bool { return r.URL.Path == "/livez" || r.URL.Path == "/readyz" }

// requireCredentials rejects requests that have neither the token, a permitted client certificate nor a Kafka login.
// Health probes are exempt. The token and those certificates never wait for the checks of passwords.
func requireCredentials(cfg Config, next http.Handler) http.Handler {
	if !cfg.needsCredentials() {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isHealthProbe(r) || cfg.Access.hasToken(r) {
			next.ServeHTTP(w, r)
			return
		}
		unlisted := cfg.checkCertificate(r)
		if unlisted == nil {
			next.ServeHTTP(w, r)
			return
		}
		caller, refusal := cfg.logIn(r, unlisted)
		if refusal != nil {
			cfg.refuse(w, r, refusal)
			return
		}
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, caller)))
	})
}

func (a Access) hasToken(r *http.Request) bool {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	got, want := sha256.Sum256([]byte(token)), sha256.Sum256([]byte(a.Token))
	return a.Token != "" && strings.EqualFold(scheme, "Bearer") && subtle.ConstantTimeCompare(got[:], want[:]) == 1
}

var errNoCertificate = errors.New("this path needs admin.token as a bearer token, or a client certificate")

// checkCertificate returns nil if the request's certificate opens every path.
func (c Config) checkCertificate(r *http.Request) error {
	if r.TLS == nil || len(r.TLS.VerifiedChains) == 0 {
		return errNoCertificate
	}
	principal, err := c.Keys.Principal(*r.TLS)
	if err == nil && !c.Access.AnyCertificate && !slices.Contains(c.Access.Principals, principal) {
		return fmt.Errorf("%s is not in admin.principals or super.users", principal)
	}
	return err
}

// logIn checks the Kafka login of a request for which checkCertificate has returned unlisted.
func (c Config) logIn(r *http.Request, unlisted error) (caller authorizer.Rights, refusal *Refusal) {
	refusal = &Refusal{http.StatusUnauthorized, errNoCertificate.Error()}
	if c.Logins != nil {
		caller, refusal = c.Logins.Authenticate(r)
	}
	hasCertificate := !errors.Is(unlisted, errNoCertificate)
	triedOtherLogin := c.Logins != nil && r.Header.Get("Authorization") != ""
	if refusal != nil && refusal.Status == http.StatusUnauthorized && hasCertificate && !triedOtherLogin {
		return caller, &Refusal{http.StatusForbidden, unlisted.Error()}
	}
	return caller, refusal
}

// refuse answers with a refusal, and with the ways to log in.
func (c Config) refuse(w http.ResponseWriter, r *http.Request, refusal *Refusal) {
	if refusal.Status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	} else {
		w.Header().Set("WWW-Authenticate", "Bearer")
		if c.Logins != nil {
			for _, challenge := range c.Logins.Challenges(r) {
				w.Header().Add("WWW-Authenticate", challenge)
			}
		}
	}
	http.Error(w, refusal.Reason, refusal.Status)
}
