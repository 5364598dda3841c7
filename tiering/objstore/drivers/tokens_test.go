package drivers_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/stretchr/testify/require"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/azure"
	"strandline/tiering/objstore/gcs"
	"strandline/tiering/objstore/httpstore"
)

// azureTokens gives Azure's SDK the tokens of an OAuth2 server.
type azureTokens struct{ *clientcredentials.Config }

func (a azureTokens) GetToken(ctx context.Context, _ policy.TokenRequestOptions) (azcore.AccessToken, error) {
	token, err := a.Token(ctx)
	if err != nil {
		return azcore.AccessToken{}, err
	}
	return azcore.AccessToken{Token: token.AccessToken, ExpiresOn: token.Expiry}, nil
}

func TestExpiredTokensAreReplaced(t *testing.T) {
	for name, open := range map[string]func(httpstore.Config, *clientcredentials.Config) (objstore.Store, error){
		"Google": func(cfg httpstore.Config, tokens *clientcredentials.Config) (objstore.Store, error) {
			return gcs.Open(cfg, func(ctx context.Context) (oauth2.TokenSource, error) {
				return tokens.TokenSource(ctx), nil
			})
		},
		"Azure": func(cfg httpstore.Config, tokens *clientcredentials.Config) (objstore.Store, error) {
			return azure.Open(cfg, func() (azcore.TokenCredential, error) { return azureTokens{tokens}, nil })
		},
	} {
		t.Run(name, func(t *testing.T) {
			var lastIssued, accepted atomic.Int64
			var identityDeleted atomic.Bool
			issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if identityDeleted.Load() {
					w.WriteHeader(http.StatusBadRequest)
					return
				}
				w.Header().Set("Content-Type", "application/json")
				fmt.Fprintf(w, `{"access_token":"%d","expires_in":3600}`, lastIssued.Add(1))
			}))
			defer issuer.Close()
			server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if body, _ := io.ReadAll(r.Body); !bytes.Contains(body, []byte("records")) {
					t.Errorf("the request has the body %q", body)
				}
				if r.Header.Get("Authorization") != fmt.Sprint("Bearer ", accepted.Load()) {
					azureResponse(401, "", "WWW-Authenticate", "Bearer resource_id=storage")(w, r)
					return
				}
				azureResponse(201, `{"kind":"storage#object","name":"k","size":"7"}`)(w, r)
			}))
			defer server.Close()
			s, err := open(httpstore.Config{Bucket: "acme/logs", Endpoint: server.URL, Transport: server.Client().Transport},
				&clientcredentials.Config{TokenURL: issuer.URL})
			require.NoError(t, err)
			require.Zero(t, lastIssued.Load(), "opening fetches no token")
			g := objstore.NewGuard(s, objstore.GuardConfig{BackoffMin: time.Millisecond})
			put := func() error {
				_, err := g.Put(t.Context(), "k", objstore.NewBytesBody([]byte("records")), objstore.PutOptions{IfAbsent: true})
				return err
			}
			for _, token := range []int64{1, 1, 2, 2} {
				accepted.Store(token)
				require.NoError(t, put())
				require.Equal(t, token, lastIssued.Load())
			}
			accepted.Store(0)
			require.ErrorIs(t, put(), objstore.ErrAccess)
			identityDeleted.Store(true)
			err = put()
			require.ErrorIs(t, err, objstore.ErrAccess)
			require.Contains(t, objstore.Remedy(err), "workload identity")
		})
	}
}

func TestAHangingTokenRequestDoesNotHoldGoogleCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := gcs.Open(httpstore.Config{Bucket: "logs", Transport: handlerTransport(http.NotFound)},
			func(context.Context) (oauth2.TokenSource, error) {
				<-t.Context().Done()
				return nil, t.Context().Err()
			})
		require.NoError(t, err)
		require.ErrorIs(t, objstore.Probe(t.Context(), objstore.NewGuard(s, objstore.GuardConfig{})), objstore.ErrStalled)
	})
}
