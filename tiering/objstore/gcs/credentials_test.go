package gcs

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
)

const podToken = `{"access_token":"of the pod","expires_in":3600,"token_type":"Bearer"}`

// useMetadataServer hides the machine's credentials, and points Google's library at a mock with this answer. With
// GCE_METADATA_HOST set, the library contacts no other address and resolves no name.
func useMetadataServer(t *testing.T, answer string) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.Equal(t, "/computeMetadata/v1/instance/service-accounts/default/token", r.URL.Path)
		assert.Equal(t, tokenScope, r.URL.Query().Get("scopes"))
		fmt.Fprint(w, answer)
	}))
	t.Cleanup(server.Close)
	t.Setenv("GCE_METADATA_HOST", server.Listener.Addr().String())
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", "")
	t.Setenv("HOME", t.TempDir())
}

func TestALateMetadataServerGivesATokenAndIsRemembered(t *testing.T) {
	useMetadataServer(t, podToken)
	answers := false
	tokens := tokenCache{credentials: defaultCredentials(func(context.Context) bool { return answers })}
	_, _, err := tokens.fetch()
	require.ErrorIs(t, err, errNoMetadataServer)
	require.Equal(t, objstore.ErrNoCredentials, diagnoseTokenError(err).Class)

	for _, answers = range []bool{true, false} {
		asked := time.Now()
		token, expiry, err := tokens.fetch()
		require.NoError(t, err)
		require.Equal(t, "of the pod", token.AccessToken)
		require.WithinRange(t, expiry, asked.Add(time.Hour), time.Now().Add(time.Hour))
	}
}

func TestAnIncompleteTokenIsRefused(t *testing.T) {
	for _, answer := range []string{"<html>", `{"access_token":"for ever"}`, `{"expires_in":3600}`} {
		useMetadataServer(t, answer)
		tokens := tokenCache{credentials: DefaultCredentials()}
		_, _, err := tokens.fetch()
		require.ErrorContains(t, err, "metadata server's", answer)
	}
}

func TestACredentialsFileComesBeforeTheMetadataServer(t *testing.T) {
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"access_token":"of the file","expires_in":3600}`)
	}))
	t.Cleanup(issuer.Close)
	useMetadataServer(t, podToken)
	tokens := tokenCache{credentials: defaultCredentials(func(context.Context) bool {
		t.Error("looked for the metadata server")
		return true
	})}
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
