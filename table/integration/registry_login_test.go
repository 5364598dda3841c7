package integration

import (
	"encoding/binary"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

func TestTheWriterSendsTokensAndPassesANumberWithADeniedID(t *testing.T) {
	t.Parallel()
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !strings.HasPrefix(r.Header.Get("Authorization"), "Bearer ey"):
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path != "/schemas/ids/2":
			w.WriteHeader(http.StatusForbidden)
		default:
			_, _ = io.WriteString(w, `{"schema":"\"string\""}`)
		}
	}))
	defer registry.Close()
	s, file := newSite(t, nil), filepath.Join(t.TempDir(), "client.properties")
	require.NoError(t, os.WriteFile(file,
		[]byte("bearer.auth.credentials.source=OAUTHBEARER\nbearer.auth.client.id=writer\nbearer.auth.client.secret="+
			kit.ProviderSecret+"\nbearer.auth.issuer.endpoint.url="+kit.NewProvider(t).URL+"/token\n"), 0o600))
	s.cli("", "topic", "create", "t")
	s.produce(&kgo.Record{Topic: "t", Value: binary.BigEndian.AppendUint64(nil, 20_000_001)}, &kgo.Record{
		Topic: "t",
		Value: []byte("\x00\x00\x00\x00\x02\x04ab"),
	})
	require.Contains(t, s.copyAll("t", "--schema-registry", registry.URL, "--command-config", file),
		"added 2 rows, 1 of them bad")
}
