package gcs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"cloud.google.com/go/compute/metadata"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"
	"golang.org/x/sync/singleflight"

	"strandline/tiering/objstore/httpstore"
)

// Credentials finds the source of access tokens. It is called again for each token, so a replaced key file takes
// effect.
type Credentials func(context.Context) (oauth2.TokenSource, error)

// DefaultCredentials finds Google's Application Default Credentials. It may contact the metadata server.
func DefaultCredentials(ctx context.Context) (oauth2.TokenSource, error) {
	return google.DefaultTokenSource(ctx, "https://www.googleapis.com/auth/devstorage.read_write")
}

// tokenRequestTimeout bounds each HTTP request for a token.
const tokenRequestTimeout = 20 * time.Second

var errNoCredentials = errors.New("no source of tokens")

// tokenCache holds the current access token. Unlike oauth2.ReuseTokenSource, it lets a caller stop waiting, and it can
// discard a token that the store has rejected.
type tokenCache struct {
	credentials Credentials
	current     atomic.Pointer[oauth2.Token]
	fetches     singleflight.Group
}

// get returns a token, and whether it came from the cache.
func (c *tokenCache) get(ctx context.Context) (_ *oauth2.Token, cached bool, _ error) {
	if token := c.current.Load(); token.Valid() {
		return token, true, nil
	}
	select {
	case result := <-c.fetches.DoChan("", func() (any, error) { return c.fetch() }):
		token, _ := result.Val.(*oauth2.Token)
		return token, false, result.Err
	case <-ctx.Done():
		return nil, false, context.Cause(ctx)
	}
}

func (c *tokenCache) fetch() (*oauth2.Token, error) {
	recorder := &httpstore.StatusRecorder{Next: http.DefaultTransport}
	client := &http.Client{Transport: recorder, Timeout: tokenRequestTimeout}
	source, err := c.credentials(context.WithValue(context.Background(), oauth2.HTTPClient, client))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoCredentials, err)
	}
	token, err := source.Token()
	if err != nil {
		return nil, httpstore.CredentialsError{Status: cmp.Or(metadataStatus(err), recorder.Status()), Cause: err}
	}
	c.current.Store(token)
	return token, nil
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

func (c *tokenCache) discard(rejected *oauth2.Token) { c.current.CompareAndSwap(rejected, nil) }
