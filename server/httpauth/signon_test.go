package httpauth

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/security/authorizer"
	"strandline/integration/kit/oidcmock"
	"strandline/metadata/access"
)

// withCertificatesToo has a listener that requires both a password and a certificate.
const withCertificatesToo = withStores +
	"|listeners=SASL_SSL://localhost:9092|sasl.enabled.mechanisms=SCRAM-SHA-512|listener.name.sasl_ssl.ssl.client.auth=required"

func withSignOn(issuer string) string {
	return withACLs + "|console.oidc.issuer.url=" + issuer + "|console.oidc.client.id=" + oidcmock.ClientID +
		"|console.oidc.client.secret=" + oidcmock.Secret
}

func TestWhereSingleSignOnIsOn(t *testing.T) {
	const onlyTokens = "listeners=SASL_PLAINTEXT://localhost:9092|sasl.enabled.mechanisms=OAUTHBEARER|" +
		"sasl.oauthbearer.jwks.endpoint.url=file:///keys|sasl.oauthbearer.expected.audience=a|sasl.oauthbearer.expected.issuer=i"
	const laxNodes = "|listeners=SASL_SSL://localhost:9092,SASL_PLAINTEXT://localhost:9094|inter.broker.listener.name=SASL_PLAINTEXT"
	for _, c := range []struct{ set, off string }{
		{withPlain, ""},
		{onlyTokens, ""},
		{withCertificatesToo + "|" + withHTTPS, ""},
		{withCertificatesToo, "need certificates"},
		{withCertificatesToo + laxNodes, "need certificates"},
		{"", "no client listener is secured"},
		{withPlain + "|console.oidc.client.id=", "console.oidc.client.id"},
		{withPlain + "|authorizer.class.name=", "authorizer.class.name"},
		{withPlain + "|allow.everyone.if.no.acl.found=true", "allow.everyone.if.no.acl.found"},
		{withPlain + "|authorizer.report.only=true", "authorizer.report.only"},
	} {
		p := consolePolicy(settings(t, withSignOn("https://provider.invalid"), c.set))
		require.Contains(t, p.signOnOff, c.off, c.set)
		require.Equal(t, c.off == "", len(p.signOns) > 0, c.set)
		if c.off == "" {
			require.Empty(t, p.off, c.set)
		}
	}
	g := newRig(t, withPlain)
	require.Empty(t, g.SignOnOff(), "nobody has asked for it")
	require.Equal(t, http.StatusUnauthorized, g.ask("GET "+signOnPath, "").Code)
}

func lastCookie(w *httptest.ResponseRecorder) string {
	all := w.Header().Values("Set-Cookie")
	cookie, _, _ := strings.Cut(all[len(all)-1], ";")
	return cookie
}

// visitProvider begins a sign-on. It returns the request that ends it, and the browser's cookie.
func (ri *rig) visitProvider(t *testing.T, next string, headers ...string) (callback, cookie string) {
	w := ri.ask("GET "+signOnPath+"?next="+next, "", headers...)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, w.Header().Get("Location"), nil)
	require.NoError(t, err)
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	require.NoError(t, err)
	defer resp.Body.Close()
	return "GET " + resp.Header.Get("Location"), lastCookie(w)
}

func TestASignOnEndsOnlyInItsOwnBrowser(t *testing.T) {
	g := newRig(t, withPlain, withSignOn(oidcmock.Start(t, oidcmock.Behaviour{}).URL), "super.users=User:oidc:ann")
	g.cfg.Authorizer = authorizer.New(*g.cfg.Broker, func() (none access.Table[access.ACL]) { return none }, nil)
	callback, own := g.visitProvider(t, "//other.example")
	proxied, other := g.visitProvider(t, "/", "X-Forwarded-Proto", "https")
	require.Contains(t, proxied, "https://localhost:9644"+callbackPath)
	for _, cookie := range []string{"", other} {
		w := g.ask(callback, "", "Cookie", cookie)
		require.Equal(t, http.StatusUnauthorized, w.Code)
		require.Empty(t, w.Header().Get("Set-Cookie"))
	}

	w := g.ask(callback, "", "Cookie", own)
	require.Equal(t, "/", w.Header().Get("Location"))
	require.Equal(t, http.StatusOK, g.ask("GET /", "", "Cookie", lastCookie(w)).Code)
	require.Equal(t, "User:oidc:ann", (<-g.clients).Principal)
	require.Equal(t, http.StatusUnauthorized, g.ask(callback, "", "Cookie", own).Code, "a code works once")
}

func TestASignOnDoesNotReplaceARequiredCertificate(t *testing.T) {
	g := newRig(t, withCertificatesToo, withHTTPS, withSignOn(oidcmock.Start(t, oidcmock.Behaviour{}).URL))
	for _, path := range []string{signOnPath, callbackPath} {
		require.Equal(t, "login / \n", g.ask("GET https://localhost:9644"+path, "").Body.String())
	}
}

func TestAHangingProviderStopsNoPasswordLogin(t *testing.T) {
	arrived := make(chan struct{}, concurrentSignOnsMax)
	provider := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		arrived <- struct{}{}
		<-r.Context().Done()
	}))
	defer provider.Close()
	g := newRig(t, withPlain, withSignOn(provider.URL))
	var waiting sync.WaitGroup
	defer waiting.Wait()
	defer g.Close()
	for range concurrentSignOnsMax {
		waiting.Go(func() { g.ask("GET "+signOnPath, "") })
		<-arrived
	}
	require.Equal(t, http.StatusServiceUnavailable, g.ask("GET "+signOnPath, "").Code)
	require.Equal(t, http.StatusOK, g.ask("GET /", "", "Cookie", g.cookieOfAlice()).Code)
}
