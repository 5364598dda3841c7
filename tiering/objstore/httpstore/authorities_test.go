package httpstore

import (
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAnAddedCAIsTrustedAndSurvivesARewriteOfItsFile(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	file, first := filepath.Join(t.TempDir(), "ca.pem"), &http.Transport{DisableKeepAlives: true}
	ConfigureTransport(first)
	first.TLSClientConfig.RootCAs = x509.NewCertPool()
	follower := followCAs(file, first)
	getAfter := func(pause time.Duration, content []byte) error {
		require.NoError(t, os.WriteFile(file, content, 0o600))
		follower.readAt = time.Now().Add(-pause)
		resp, err := (&http.Client{Transport: follower}).Get(server.URL)
		if err != nil {
			return err
		}
		return resp.Body.Close()
	}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})

	require.ErrorAs(t, getAfter(caRereadInterval, nil), new(x509.UnknownAuthorityError))
	require.Error(t, getAfter(-time.Hour, ca), "not every request reads the file")
	require.NoError(t, getAfter(caRereadInterval, ca))
	trusting := follower.current.Load()
	require.NoError(t, getAfter(caRereadInterval, ca))
	require.Same(t, trusting, follower.current.Load(), "an unchanged file keeps the connections")
	require.NoError(t, getAfter(caRereadInterval, ca[:100]), "half a file changes nothing")
	require.True(t, first.TLSClientConfig.RootCAs.Equal(x509.NewCertPool()), "running handshakes read that pool")
}
