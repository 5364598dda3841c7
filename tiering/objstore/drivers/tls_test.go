package drivers_test

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/httpstore"
	"strandline/tiering/objstore/minio"
	"strandline/tiering/objstore/s3"
)

func TestEndpointThatOffersHTTP2(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.Header.Get("Authorization"), "accept-encoding") {
			answer(403, "SignatureDoesNotMatch")(w, r) // as behind a proxy that rewrites the header
			return
		}
		_, _ = io.WriteString(w, "<ListBucketResult></ListBucketResult>")
	}))
	server.EnableHTTP2, server.TLS = true, &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	bundle := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t,
		os.WriteFile(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))

	eachDriver(t, func(t *testing.T, d driver) {
		probe := func(endpoint string) error {
			return objstore.Probe(t.Context(), d.open(t, httpstore.Config{
				Bucket:          "bucket",
				Endpoint:        endpoint,
				AccessKeyID:     "key",
				SecretAccessKey: "secret",
			}))
		}
		require.Contains(t, objstore.Remedy(probe(server.URL)), "AWS_CA_BUNDLE")
		t.Setenv("AWS_CA_BUNDLE", bundle)
		require.NoError(t, probe(server.URL))
		require.Contains(t, objstore.Remedy(probe(strings.Replace(server.URL, "127.0.0.1", "localhost", 1))),
			"not for localhost")
		require.Contains(t, objstore.Remedy(probe(strings.Replace(server.URL, "https", "http", 1))), "write https://")
	})
}

func TestABadCABundleIsNamed(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(dir+"/empty", nil, 0o600))
	require.NoError(t, os.WriteFile(dir+"/garbled", []byte("-----BEGIN CERTIFICATE-----\nx"), 0o600))
	cfg := httpstore.Config{
		Bucket:          "bucket",
		Endpoint:        "https://store.test",
		AccessKeyID:     "key",
		SecretAccessKey: "secret",
	}
	for _, name := range []string{"/empty", "/garbled", "/missing"} {
		t.Setenv("AWS_CA_BUNDLE", dir+name)
		_, sdkErr := s3.Open(t.Context(), cfg)
		_, minioErr := minio.Open(t.Context(), cfg)
		for _, err := range []error{sdkErr, minioErr} {
			require.ErrorContains(t, err, dir+name)
			require.NotErrorIs(t, err, objstore.ErrAccess)
			require.Regexp(t, "^AWS_CA_BUNDLE cannot be used", err.Error())
		}
	}
}

func TestACertificateThatMacOSRejectsIsNotTrusted(t *testing.T) {
	eachDriver(t, func(t *testing.T, d driver) {
		cfg, _ := stub(t, http.NotFound)
		cfg.Transport = &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
			return nil, &tls.CertificateVerificationError{Err: errors.New("x509: certificate is not standards compliant")}
		}}
		err := objstore.Probe(t.Context(), d.open(t, cfg))
		require.ErrorIs(t, err, objstore.ErrAccess)
		require.Contains(t, objstore.Remedy(err), "is not trusted here")
	})
}

func TestPlainHTTPToATLSPort(t *testing.T) {
	for name, response := range map[string]string{
		"nginx":     "HTTP/1.1 400 Bad Request\r\n\r\n<html><title>400 The plain HTTP request was sent to HTTPS port</title></html>",
		"redirect":  "HTTP/1.1 308 Permanent Redirect\r\nLocation: https://HOST/\r\n\r\n",
		"TLS alert": "\x15\x03\x03\x00\x02\x02\x32",
		"hang-up":   "",
	} {
		cfg, _ := stub(t, func(w http.ResponseWriter, r *http.Request) {
			if c, _, err := http.NewResponseController(w).Hijack(); err == nil {
				_, _ = io.WriteString(c, strings.Replace(response, "HOST", r.Host, 1))
				_ = c.Close()
			}
		})
		for _, d := range both {
			require.Contains(t, objstore.Remedy(objstore.Probe(t.Context(), d.open(t, cfg))), "write https://",
				"%s, %s", name, d.name)
		}
	}
}
