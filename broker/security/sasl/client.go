package sasl

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	franz "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	franzscram "github.com/twmb/franz-go/pkg/sasl/scram"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"strandline/internal/jaas"
	"strandline/internal/keystore"
	"strandline/metadata/config"
)

// Client returns the client's side of a mechanism. PLAIN and SCRAM take the options
// username and password. OAUTHBEARER takes clientId, clientSecret and scope, and gets
// its tokens from tokenURL.
func Client(mechanism string, m jaas.Module, tokenURL string) (franz.Mechanism, error) {
	user, password := m.Options["username"], m.Options["password"]
	switch {
	case loginModuleByMechanism[mechanism] == "":
		return nil, fmt.Errorf("the SASL mechanism %s is not supported: use one of %s",
			mechanism, strings.Join(config.SASLMechanisms, ", "))
	case mechanism == config.OAuthBearer:
		return oauthClient(m, tokenURL)
	case user == "" || password == "":
		return nil, fmt.Errorf("%s needs the JAAS options username and password", mechanism)
	case mechanism == config.Plain:
		return plain.Auth{User: user, Pass: password}.AsMechanism(), nil
	case mechanism == config.SCRAM256:
		return franzscram.Auth{User: user, Pass: password}.AsSha256Mechanism(), nil
	}
	return franzscram.Auth{User: user, Pass: password}.AsSha512Mechanism(), nil
}

func oauthClient(m jaas.Module, tokenURL string) (franz.Mechanism, error) {
	next, err := TokenSource(m, tokenURL)
	if err != nil {
		return nil, err
	}
	return oauth.Oauth(func(context.Context) (oauth.Auth, error) {
		token, err := next()
		return oauth.Auth{Token: token}, err
	}), nil
}

// TokenSource returns the source of Client's OAUTHBEARER tokens. It reuses a token until shortly before its expiry.
func TokenSource(m jaas.Module, tokenURL string) (func() (string, error), error) {
	grant := clientcredentials.Config{
		ClientID:     m.Options["clientId"],
		ClientSecret: m.Options["clientSecret"],
		Scopes:       strings.Fields(m.Options["scope"]),
		TokenURL:     tokenURL,
	}
	if grant.ClientID == "" || grant.ClientSecret == "" || tokenURL == "" {
		return nil, errors.New("OAUTHBEARER needs sasl.oauthbearer.token.endpoint.url, a client id and a client secret")
	}
	store, err := OpenProviderStore(m)
	if err != nil {
		return nil, err
	}
	client, err := oauthProviderHTTPClient(store, tokenURL)
	if err != nil {
		return nil, err
	}
	tokens := grant.TokenSource(context.WithValue(context.Background(), oauth2.HTTPClient, client))
	return func() (string, error) {
		token, err := tokens.Token()
		// the error's text would quote the provider's response
		if refused, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
			return "", fmt.Errorf("the token endpoint answered with status %d", refused.Response.StatusCode)
		}
		if err != nil {
			return "", fmt.Errorf("asking the token endpoint: %w", withoutURL(err))
		}
		return token.AccessToken, nil
	}, nil
}

// OpenProviderStore opens the stores for TLS with an OAuth provider. As in Kafka, the JAAS options ssl.* name them.
func OpenProviderStore(m jaas.Module) (*keystore.Store, error) {
	settings, err := config.ClientTLS(m.Options)
	if err != nil {
		return nil, err
	}
	return keystore.Open(settings)
}

// oauthProviderHTTPClient returns the client for an OAuth provider.
// It follows no redirect, which could lead from HTTPS to HTTP.
func oauthProviderHTTPClient(store *keystore.Store, address string) (*http.Client, error) {
	u, err := url.Parse(address)
	if err != nil {
		return nil, withoutURL(err)
	}
	transport := &http.Transport{
		Proxy:             http.ProxyFromEnvironment,
		DisableKeepAlives: true,
		TLSClientConfig:   store.ClientConfig(u.Hostname()),
	}
	return &http.Client{
		Transport: transport, Timeout: oauthProviderTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}, nil
}
