package drivers_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/oauth2"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/gcs"
	"strandline/tiering/objstore/httpstore"
)

// startWithOwnCA starts a server whose certificate is its own CA, and returns that as PEM.
func startWithOwnCA(t *testing.T, handler http.Handler) (url string, ca []byte) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: rand.Text()},
		NotAfter:    time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	server := httptest.NewUnstartedServer(handler)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.URL, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func TestEveryDriverTrustsACAThatIsAddedAfterItsStart(t *testing.T) {
	openers := map[string]cloudOpener{
		"gcs": func(t *testing.T, cfg httpstore.Config) objstore.Store {
			cfg.AccessKeyID, cfg.SecretAccessKey = "", ""
			s, err := gcs.Open(cfg, func(context.Context) (oauth2.TokenSource, error) {
				return oauth2.StaticTokenSource(&oauth2.Token{AccessToken: "token"}), nil
			})
			require.NoError(t, err)
			t.Cleanup(func() { _ = s.Close() })
			return s
		},
		"azure": openAzure,
	}
	for _, d := range both {
		openers[d.name] = func(t *testing.T, cfg httpstore.Config) objstore.Store {
			cfg.Bucket = "bucket"
			return d.open(t, cfg)
		}
	}
	for _, c := range []struct{ driver, variable string }{
		{"aws", "AWS_CA_BUNDLE"},
		{"minio", "AWS_CA_BUNDLE"},
		{"aws", "SSL_CERT_FILE"},
		{"minio", "SSL_CERT_FILE"},
		{"gcs", "SSL_CERT_FILE"},
		{"azure", "SSL_CERT_FILE"},
	} {
		t.Run(c.driver+" "+c.variable, func(t *testing.T) {
			_, _ = x509.SystemCertPool() // Go reads it once, and other tests need it without this file
			_, oldCA := startWithOwnCA(t, nil)
			url, newCA := startWithOwnCA(t, page(http.StatusServiceUnavailable, ""))
			file := filepath.Join(t.TempDir(), "ca.pem")
			require.NoError(t, os.WriteFile(file, oldCA, 0o600))
			t.Setenv("AWS_CA_BUNDLE", "")
			t.Setenv(c.variable, file)
			cfg := httpstore.Config{Bucket: "acme/logs", Endpoint: url, AccessKeyID: "acme", SecretAccessKey: "a2V5"}

			err := objstore.Probe(t.Context(), openers[c.driver](t, cfg))
			require.Contains(t, objstore.Remedy(err), "add its CA to "+file)
			s := openers[c.driver](t, cfg)
			require.NoError(t, os.WriteFile(file, append(oldCA, newCA...), 0o600))
			require.True(t, objstore.IsRetriable(objstore.Probe(t.Context(), s)), "the server has answered")
		})
	}
}

func TestACAThatIsNotReadAgainNeedsARestart(t *testing.T) {
	eachDriver(t, func(t *testing.T, d driver) {
		i := startIssuer(t)
		useAWSIssuer(t, i)
		t.Setenv("SSL_CERT_FILE", "")
		url, _ := startWithOwnCA(t, i)
		cfg, _ := stub(t, http.NotFound)
		untrusted := cfg
		untrusted.Endpoint = url
		require.Contains(t, objstore.Remedy(objstore.Probe(t.Context(), d.open(t, untrusted))), "then restart")

		t.Setenv("AWS_ENDPOINT_URL_STS", url)
		t.Setenv("AWS_ROLE_ARN", "arn:aws:iam::123456789012:role/brokers")
		t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", os.DevNull)
		cfg.AccessKeyID, cfg.SecretAccessKey = "", ""
		require.Regexp(t, "issues credentials is not trusted.*then restart",
			objstore.Remedy(objstore.Probe(t.Context(), d.open(t, cfg))))
	})
}
