//go:build deploy

package deploy

import (
	"bytes"
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// chartRegistry is as much of an OCI registry as Helm needs to push and pull a chart.
type chartRegistry struct {
	host     string
	env      string   // the variable that makes helm trust the registry
	contents sync.Map // blobs and manifests by the path of their URL
}

func startChartRegistry(t *testing.T) *chartRegistry {
	r := &chartRegistry{}
	server := httptest.NewTLSServer(r)
	t.Cleanup(server.Close)
	authority := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(authority,
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	r.host, r.env = server.Listener.Addr().String(), "SSL_CERT_FILE="+authority
	return r
}

func (r *chartRegistry) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	digest := func(content []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(content)) }
	switch req.Method {
	case http.MethodPost:
		w.Header().Set("Location", path.Dir(path.Clean(req.URL.Path))+"/upload")
		w.WriteHeader(http.StatusAccepted)
	case http.MethodPut:
		content, _ := io.ReadAll(req.Body)
		r.contents.Store(req.URL.Path, content)
		r.contents.Store(path.Dir(req.URL.Path)+"/"+digest(content), content)
		w.Header().Set("Docker-Content-Digest", digest(content))
		w.WriteHeader(http.StatusCreated)
	default:
		stored, ok := r.contents.Load(req.URL.Path)
		if !ok {
			http.NotFound(w, req)
			return
		}
		content := stored.([]byte)
		if strings.Contains(req.URL.Path, "/manifests/") {
			w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
		}
		w.Header().Set("Docker-Content-Digest", digest(content))
		http.ServeContent(w, req, "", time.Time{}, bytes.NewReader(content))
	}
}

// publish pushes the chart as the release workflow does for a tag. The registry's host stands for ghcr.io/OWNER.
func (r *chartRegistry) publish(t *testing.T) {
	boxShell(
		t,
		pkgSkeleton(t),
		`git tag "$1"; export "$2" PATH="$4:$PATH"; make chart IMAGE="$3/strandline"; make push-chart CHARTS="oci://$3/charts"`,
		pkgTag,
		r.env,
		r.host,
		filepath.Dir(helmTool(t)),
	)
}
