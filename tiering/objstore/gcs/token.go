package gcs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"cloud.google.com/go/compute/metadata"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"

	"strandline/tiering/objstore/httpstore"
)

// Credentials finds the source of access tokens. It is called again for each token, so a replaced key file takes
// effect.
type Credentials func(context.Context) (oauth2.TokenSource, error)

const tokenScope = "https://www.googleapis.com/auth/devstorage.read_write"

// DefaultCredentials finds Google's Application Default Credentials: a credentials file, or else the metadata server.
// The library looks for that server once in a process, unless GCE_METADATA_HOST names it. GKE's server can be late in a
// new pod, so the Helm chart sets the variable.
func DefaultCredentials(ctx context.Context) (oauth2.TokenSource, error) {
	return google.DefaultTokenSource(ctx, tokenScope)
}

var errNoCredentials = errors.New("no source of tokens")

// tokenCache holds the current access token. Unlike oauth2.ReuseTokenSource, it lets a caller stop waiting, and it can
// discard a token that the store has rejected.
type tokenCache struct {
	credentials Credentials
	renewer     httpstore.Renewer[*oauth2.Token]
}

// get returns a token, and whether it came from the cache.
func (c *tokenCache) get(ctx context.Context) (_ *oauth2.Token, cached bool, _ error) {
	return c.renewer.Get(ctx, c.fetch)
}

func (c *tokenCache) fetch() (_ *oauth2.Token, expiry time.Time, _ error) {
	recorder := &httpstore.StatusRecorder{Next: http.DefaultTransport}
	client := &http.Client{Transport: recorder, Timeout: httpstore.IssuerTimeout}
	source, err := c.credentials(context.WithValue(context.Background(), oauth2.HTTPClient, client))
	if err != nil {
		return nil, time.Time{}, fmt.Errorf("%w: %w", errNoCredentials, err)
	}
	token, err := source.Token()
	if err != nil {
		status := cmp.Or(metadataStatus(err), recorder.Status())
		return nil, time.Time{}, httpstore.CredentialsError{Status: status, Cause: err}
	}
	return token, token.Expiry, nil
}

// metadataStatus returns the status in an error of the metadata server, whose library has its own HTTP client, or 0.
func metadataStatus(err error) int {
	if errors.As(err, new(metadata.NotDefinedError)) { // as on a machine without a service account
		return http.StatusNotFound
	}
	if answer, ok := errors.AsType[*metadata.Error](err); ok {
		return answer.Code
	}
	return 0
}

func (c *tokenCache) discard(rejected *oauth2.Token) { c.renewer.Discard(rejected) }
