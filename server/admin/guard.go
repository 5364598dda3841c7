package admin

import (
	"crypto/sha256"
	"crypto/subtle"
	"net/http"
	"slices"
	"strings"
)

func isHealthProbe(r *http.Request) bool { return r.URL.Path == "/livez" || r.URL.Path == "/readyz" }

// requireCredentials rejects requests that have neither the bearer token nor a permitted client certificate, on every
// listener. It has no effect unless a token or key store is configured. Health probes are exempt.
func requireCredentials(cfg Config, next http.Handler) http.Handler {
	if !cfg.hasCredentials() {
		return next
	}
	want := sha256.Sum256([]byte(cfg.Token))
	hasToken := func(r *http.Request) bool {
		scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
		got := sha256.Sum256([]byte(token))
		return cfg.Token != "" && strings.EqualFold(scheme, "Bearer") && subtle.ConstantTimeCompare(got[:], want[:]) == 1
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case isHealthProbe(r) || hasToken(r):
		case r.TLS == nil || len(r.TLS.VerifiedChains) == 0:
			w.Header().Set("WWW-Authenticate", "Bearer")
			http.Error(w, "this path needs admin.token as a bearer token, or a client certificate", http.StatusUnauthorized)
			return
		default:
			principal, err := cfg.Keys.Principal(*r.TLS)
			if err != nil {
				http.Error(w, err.Error(), http.StatusForbidden)
				return
			}
			if len(cfg.Principals) > 0 && !slices.Contains(cfg.Principals, principal) {
				http.Error(w, principal+" is not in admin.principals or super.users", http.StatusForbidden)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}
