package gcs

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
)

// useMetadataServer hides the machine's credentials, and points Google's library at a mock. With GCE_METADATA_HOST set,
// the library contacts no other address and resolves no name.
func useMetadataServer(t *testing.T, serve http.HandlerFunc) {
	server := httptest.NewServer(serve)
	t.Cleanup(server.Close)
	t.Setenv("GCE_METADATA_HOST", server.Listener.Addr().String())
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", "")
	t.Setenv("HOME", t.TempDir())
}

func TestALateMetadataServerIsAnOutageAndThenGivesAToken(t *testing.T) {
	var isUp atomic.Bool
	useMetadataServer(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path != "/computeMetadata/v1/instance/service-accounts/default/token":
			http.NotFound(w, r)
		case !isUp.Load():
			panic(http.ErrAbortHandler)
		default:
			assert.Equal(t, tokenScope, r.URL.Query().Get("scopes"))
			fmt.Fprint(w, `{"access_token":"of the pod","expires_in":3600,"token_type":"Bearer"}`)
		}
	})
	tokens := tokenCache{credentials: DefaultCredentials}
	_, _, err := tokens.fetch()
	require.Error(t, err)
	require.Equal(t, objstore.ErrUnavailable, diagnoseTokenError(err).Class)

	isUp.Store(true)
	asked := time.Now()
	token, expiry, err := tokens.fetch()
	require.NoError(t, err)
	require.Equal(t, "of the pod", token.AccessToken)
	require.WithinRange(t, expiry, asked.Add(time.Hour), time.Now().Add(time.Hour))
}

func TestACredentialsFileComesBeforeTheMetadataServer(t *testing.T) {
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"access_token":"of the file","expires_in":3600}`)
	}))
	t.Cleanup(issuer.Close)
	useMetadataServer(t, func(http.ResponseWriter, *http.Request) { t.Error("asked the metadata server") })
	tokens := tokenCache{credentials: DefaultCredentials}
	requireTokenFrom := func(file string) {
		t.Helper()
		key := fmt.Sprintf(`{"type":"authorized_user","refresh_token":"r","token_uri":%q}`, issuer.URL)
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
		require.NoError(t, os.WriteFile(file, []byte(key), 0o600))
		token, _, err := tokens.fetch()
		require.NoError(t, err)
		require.Equal(t, "of the file", token.AccessToken)
		require.NoError(t, os.Remove(file))
	}
	requireTokenFrom(filepath.Join(os.Getenv("HOME"), ".config/gcloud/application_default_credentials.json"))

	named := filepath.Join(t.TempDir(), "key.json")
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", named)
	requireTokenFrom(named)
	_, _, err := tokens.fetch()
	require.ErrorContains(t, err, named, "a missing file must not give the machine's identity")
}
