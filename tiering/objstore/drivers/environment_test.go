package drivers_test

import (
	"net/http"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/drivers"
)

func TestLineEndsAroundTheCloudsVariablesAreDropped(t *testing.T) {
	eachDriver(t, func(t *testing.T, d driver) {
		useAWSIssuer(t, startIssuer(t))
		for name, value := range map[string]string{
			"AWS_ACCESS_KEY_ID": "\ufeffkey\n", "AWS_SECRET_ACCESS_KEY": "secret\r\n", "AWS_SESSION_TOKEN": " token\n",
			"AZURE_CLIENT_SECRET": "secret\n", "AZURE_CLIENT_CERTIFICATE_PASSWORD": "open sesame \n", "OTHER": "kept\n",
		} {
			t.Setenv(name, value)
		}
		cfg, _ := stub(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("X-Amz-Security-Token") != "token" {
				t.Errorf("the token is %q", r.Header.Get("X-Amz-Security-Token"))
			}
			page(200, "<ListBucketResult></ListBucketResult>")(w, r)
		})
		s, err := drivers.Open(t.Context(), drivers.Config{URL: "s3://bucket", Driver: d.name, Endpoint: cfg.Endpoint})
		require.NoError(t, err)
		defer s.Close()
		require.NoError(t, objstore.Probe(t.Context(), s))
		for name, want := range map[string]string{
			"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret",
			"AZURE_CLIENT_SECRET": "secret", "AZURE_CLIENT_CERTIFICATE_PASSWORD": "open sesame ", "OTHER": "kept\n",
		} {
			require.Equal(t, want, os.Getenv(name), name)
		}
	})
}

func TestALineEndInsideACredentialIsNamed(t *testing.T) {
	eachDriver(t, func(t *testing.T, d driver) {
		cfg, requests := stub(t, http.NotFound)
		cfg.SessionToken = "wrapped\nby base64"
		err := objstore.Probe(t.Context(), d.open(t, cfg))
		require.Contains(t, objstore.Remedy(err), "remove the line end")
		require.NotContains(t, err.Error(), "wrapped")
		require.False(t, objstore.IsRetriable(err))
		require.Zero(t, requests.Load())
	})
}
