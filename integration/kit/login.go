package kit

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

// LogIn runs a SASL exchange and returns the server's last answer.
func (r *Raw) LogIn(m sasl.Mechanism) *kmsg.SASLAuthenticateResponse {
	r.t.Helper()
	require.Zero(r.t,
		r.Call(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: m.Name()}).(*kmsg.SASLHandshakeResponse).ErrorCode)
	session, token, err := m.Authenticate(r.t.Context(), "")
	for {
		require.NoError(r.t, err)
		resp := r.Call(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: token}).(*kmsg.SASLAuthenticateResponse)
		if resp.ErrorCode != 0 {
			return resp
		}
		var done bool
		if done, token, err = session.Challenge(resp.SASLAuthBytes); done && err == nil {
			return resp
		}
	}
}

// Provider is an OAuth provider on loopback. /jwks has its key. /token issues a token
// to any client whose secret is ProviderSecret, with the client id as its subject.
type Provider struct {
	URL   string
	Down  atomic.Bool  // /jwks answers 503
	Reads atomic.Int32 // of /jwks

	t   testing.TB
	key atomic.Pointer[rsa.PrivateKey]
}

// ProviderSecret is the client secret that a Provider accepts.
const ProviderSecret = "provider-secret"

var base64URL = base64.RawURLEncoding.EncodeToString

// NewProvider starts a provider that stops with the test.
func NewProvider(t testing.TB) *Provider {
	p := &Provider{t: t}
	p.Rotate()
	mux := http.NewServeMux()
	mux.HandleFunc("/jwks", func(w http.ResponseWriter, _ *http.Request) {
		p.Reads.Add(1)
		if p.Down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		n := base64URL(p.key.Load().N.Bytes())
		_ = json.NewEncoder(w).Encode(map[string]any{
			"keys": []any{map[string]string{"kty": "RSA", "kid": n[:16], "n": n, "e": "AQAB"}},
		})
	})
	mux.HandleFunc("POST /token", func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		if secret != ProviderSecret {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		token := p.Token(map[string]any{"sub": id, "scope": r.FormValue("scope")})
		_ = json.NewEncoder(w).Encode(map[string]any{"access_token": token, "token_type": "Bearer", "expires_in": 3600})
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	p.URL = server.URL
	return p
}

// Rotate replaces the signing key.
func (p *Provider) Rotate() {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(p.t, err)
	p.key.Store(key)
}

// Settings returns the keys with which a broker accepts the provider's tokens.
func (p *Provider) Settings() map[string]string {
	return map[string]string{
		"sasl.oauthbearer.jwks.endpoint.url": p.URL + "/jwks",
		"sasl.oauthbearer.expected.issuer":   p.URL,
		"sasl.oauthbearer.expected.audience": "other,kafka",
	}
}

// Token signs a token of alice that is valid for an hour, with the changed claims. A nil claim is left out.
func (p *Provider) Token(changed map[string]any) string {
	now, key := time.Now().Unix(), p.key.Load()
	claims := map[string]any{"sub": "alice", "iss": p.URL, "aud": "kafka", "iat": now, "exp": now + 3600}
	maps.Copy(claims, changed)
	maps.DeleteFunc(claims, func(_ string, v any) bool { return v == nil || v == "" })
	header, _ := json.Marshal(map[string]string{"alg": "RS256", "kid": base64URL(key.N.Bytes())[:16]})
	body, _ := json.Marshal(claims)
	signed := base64URL(header) + "." + base64URL(body)
	digest := sha256.Sum256([]byte(signed))
	signature, _ := rsa.SignPKCS1v15(nil, key, crypto.SHA256, digest[:])
	return signed + "." + base64URL(signature)
}

// Bearer returns the OAUTHBEARER login with a token.
func Bearer(token string) sasl.Mechanism { return oauth.Auth{Token: token}.AsMechanism() }
