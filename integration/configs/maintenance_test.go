package configs

import (
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// maintenanceFile probes over TLS and without a certificate, as the kubelet does on a secured cluster.
func maintenanceFile(t *testing.T) {
	file, address, ca := filepath.Join(t.TempDir(), "strandline-0"), kit.FreeAddr(t), kit.NewCA(t)
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	set := map[string]string{"maintenance.file": file, "admin.listeners": "https://" + address, "admin.token": "secret"}
	maps.Copy(set, ca.Stores(ca.Issue("node", "127.0.0.1")))
	s := kit.New(t, t.TempDir(), set)
	enter := func() {
		s.Spawn()
		kit.Eventually(t, kit.ClusterTimeout, "the server waits", func() bool {
			return strings.Contains(s.Log(), "in maintenance")
		})
	}
	probe := func(path string, want int) string {
		client := http.Client{Transport: &http.Transport{TLSClientConfig: ca.Client(), DisableKeepAlives: true}}
		resp, err := client.Get("https://" + address + path)
		require.NoError(t, err)
		defer resp.Body.Close()
		require.Equal(t, want, resp.StatusCode, path)
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return string(body)
	}
	enter()
	probe("/livez", http.StatusOK)
	require.Contains(t, probe("/readyz", http.StatusServiceUnavailable), file)
	require.Zero(t, s.Stop())
	for _, dir := range []string{"logs", "metadata", "cache"} {
		require.NoDirExists(t, filepath.Join(s.Dir, dir))
	}

	enter()
	require.NoError(t, os.Remove(file))
	require.NoError(t, s.AwaitReady(kit.ClusterTimeout))
	probe("/readyz", http.StatusOK)
}
