//go:build deploy

package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/release"
	"strandline/integration/kit"
)

// manualBlocks returns the code blocks of a section of docs/kubernetes.md, without their indentation.
func manualBlocks(t *testing.T, heading string) []string {
	return pageBlocks(t, "docs/kubernetes.md", heading)
}

// pageBlocks is manualBlocks for any page.
func pageBlocks(t *testing.T, page, heading string) []string {
	return sectionBlocks(t, repoText(t, page), heading)
}

// sectionBlocks is pageBlocks for a page's text.
func sectionBlocks(t *testing.T, text, heading string) (blocks []string) {
	_, section, found := strings.Cut(text, "# "+heading+"\n\n")
	require.True(t, found, heading)
	section, _, _ = strings.Cut(section, "\n#")
	for block := range strings.SplitSeq(section, "\n\n") {
		if strings.HasPrefix(block, "    ") {
			indent := block[:len(block)-len(strings.TrimLeft(block, " "))]
			blocks = append(blocks, strings.ReplaceAll("\n"+block, "\n"+indent, "\n"))
		}
	}
	return blocks
}

// The steps of "Installing" run as printed, with a published chart and another store. Only the placeholders are
// filled in.
func TestHelmManual(t *testing.T) {
	helm := helmTool(t)
	k, client := startKubernetes(t)
	if k == nil {
		return
	}
	registry := startChartRegistry(t)
	registry.publish(t)
	composePublish(t, client.site.Outside+":9000", kit.StartMinIO(t, "my-bucket").Addr)
	k.network.names.Store("minio.example.com.", client.site.Outside)

	steps := manualBlocks(t, "Installing")
	require.Len(t, steps, 4)
	namespace, install := steps[1], steps[3] // The others are for an image of the reader's own.
	script := manualBlocks(t, "A published release")[0] + namespace + manualBlocks(t, "Another store")[0] + install
	script = strings.NewReplacer("ghcr.io/OWNER", registry.host, "X.Y.Z", release.Number,
		"KEY_ID=...", "KEY_ID="+kit.MinIOUser, "ACCESS_KEY=...", "ACCESS_KEY="+kit.MinIOPassword).Replace(script)
	// The kubelet here does not serve `kubectl exec`, so the test runs the last line in the pod itself.
	script, inPod, found := strings.Cut(script, "\nkubectl exec strandline-0 -- strandline ")
	require.True(t, found)
	require.NotContains(t, strings.TrimSpace(inPod), "\n")

	cmd := exec.Command("bash", "-euxc", script)
	cmd.Dir = t.TempDir()
	path := []string{
		filepath.Dir(helm), filepath.Dir(deployTool(t, "kubectl")), k.image.Root + "/usr/bin", os.Getenv("PATH"),
	}
	cmd.Env = []string{
		"HOME=" + k.dir, "KUBECONFIG=" + k.dir + "/config", registry.env, "PATH=" + strings.Join(path, ":"),
	}
	shell := startBoxProcess(t, "", cmd)
	k.until("the steps have ended", func() bool { return !shell.running() })
	require.Zero(t, shell.wait(), shell.output())
	require.Contains(t, shell.output(), "has passed the check")
	require.NotContains(t, shell.output(), "warning:")

	broker := k.pods["strandline-0"]
	require.Equal(t, registry.host+"/strandline:"+pkgTag, broker.Spec.Containers[0].Image)
	require.Contains(t, broker.box.cli("", inPod), "Checking s3://my-bucket/logs")
	(&helmRelease{kubelet: k, client: client}).requireLogin("strandline-1.strandline.logs.svc:9092")
}
