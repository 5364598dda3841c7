package gcs

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"
	"golang.org/x/sync/singleflight"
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

var errNoCredentials = errors.New("no credentials found")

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
	source, err := c.credentials(context.WithValue(context.Background(), oauth2.HTTPClient,
		&http.Client{Timeout: tokenRequestTimeout}))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoCredentials, err)
	}
	token, err := source.Token()
	if err == nil {
		c.current.Store(token)
	}
	return token, err
}

func (c *tokenCache) discard(rejected *oauth2.Token) { c.current.CompareAndSwap(rejected, nil) }
