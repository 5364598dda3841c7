//go:build deploy

package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// The code blocks of "Repairing a broker" in docs/kubernetes.md.
const (
	enterMaintenance = iota
	forceQuorum
	createRejoin
	leaveMaintenance
)

// repairedPod is the pod of those blocks.
const repairedPod = "strandline-2"

// repairStep runs one of those blocks, with further flags for its last command.
func (n *realNode) repairStep(block int, flags string) string {
	n.t.Helper()
	script := strings.TrimSpace(sectionBlocks(n.t, n.manual(), "Repairing a broker")[block]) + " " + flags
	script = strings.Replace(script, "--image=busybox", "--image=localhost/busybox:1", 1)
	n.t.Log(time.Now().Format(time.TimeOnly), script)
	cmd := exec.Command("bash", "-euc", script)
	cmd.Env = []string{
		"POD=" + repairedPod, "HOME=" + n.dir, "KUBECONFIG=" + n.dir + "/config",
		"PATH=" + filepath.Dir(deployTool(n.t, "kubectl")) + ":" + os.Getenv("PATH"),
	}
	out, err := cmd.CombinedOutput()
	require.NoError(n.t, err, "%s", out)
	return string(out)
}

func (n *realNode) manual() string {
	page, err := os.ReadFile(n.home + "/kubernetes.md")
	require.NoError(n.t, err)
	return string(page)
}

// awaitLog waits until the log of the repaired pod has a text.
func (n *realNode) awaitLog(text string) {
	n.t.Helper()
	kit.Eventually(n.t, nodeTimeout, "the log says "+text, func() bool {
		kit.Pause(time.Second)
		_, log := n.call("GET", "pods/"+repairedPod+"/log?container=strandline", "")
		return strings.Contains(log, text)
	})
}

// awaitSuccess repeats a command in the repaired pod until it succeeds.
func (n *realNode) awaitSuccess(args string) {
	n.t.Helper()
	kit.Eventually(n.t, nodeTimeout, args, func() bool {
		kit.Pause(2 * time.Second)
		out, err := n.command(repairedPod, args).CombinedOutput()
		n.t.Log(time.Now().Format(time.TimeOnly), args, err, string(out))
		return err == nil
	})
}

// rejoin creates that file on one broker's volume. The other pods must stay as they are.
func (n *realNode) rejoin() {
	others := []nodePod{n.pod("strandline-0"), n.pod("strandline-1")}
	volume := n.kubectl("get", "pvc/data-"+repairedPod, "-o=jsonpath={.spec.volumeName}")
	marker := filepath.Join(n.home, volume, "metadata/rejoin")
	n.repairStep(enterMaintenance, "")
	n.awaitLog("in maintenance")
	n.t.Log(n.repairStep(createRejoin, ""))
	require.FileExists(n.t, marker)
	n.repairStep(leaveMaintenance, "")
	n.awaitSuccess("health")
	n.awaitHealth()
	require.NoFileExists(n.t, marker)
	require.Equal(n.t, others, []nodePod{n.pod("strandline-0"), n.pod("strandline-1")})
}

// loseTwoVolumes forces a quorum. The StatefulSet has started one lost pod empty by then, and the other is pending.
func (n *realNode) loseTwoVolumes() {
	numbers := func() []string {
		return slices.Sorted(strings.Lines(n.cli("", "consume numbers --exit-at-end")))
	}
	want := numbers()
	for id := range 2 {
		n.kubectl("delete", "--wait=false", fmt.Sprint("pvc/data-strandline-", id))
	}
	// A broker that stops in order would hand its partitions over.
	n.kubectl("delete", "--force", "--warnings-as-errors=false", "pod/strandline-0", "pod/strandline-1")
	n.addVolume()
	kit.Eventually(n.t, nodeTimeout, "a lost pod runs on an empty volume", func() bool {
		kit.Pause(time.Second)
		_, err := os.Stat(fmt.Sprint(n.home, "/volume-", n.volumes, "/metadata"))
		return err == nil
	})

	n.repairStep(enterMaintenance, "")
	n.awaitLog("in maintenance")
	n.t.Log(n.repairStep(forceQuorum, ""))
	n.repairStep(forceQuorum, "--execute")
	n.repairStep(leaveMaintenance, "")
	n.addVolume()
	n.awaitSuccess("cluster elect --all --without 0,1")
	n.awaitSuccess("tier recover --execute")
	n.awaitSuccess("tier resume")
	n.awaitSuccess("cluster status --check")
	n.kubectl("wait", "--for=condition=Ready", "pod", "-l=app.kubernetes.io/name=strandline",
		"--timeout="+nodeTimeout.String())
	n.awaitHealth()
	require.Contains(n.t, n.cli("", "cluster status"), "3 of 3 voters")
	require.Equal(n.t, want, numbers())
	require.Equal(n.t, imageLines(), n.cli("", "consume tiered --exit-at-end"))
	n.cli("last\n", "produce numbers")
	require.Contains(n.t, n.helm("test --logs"), "has passed the check")
}
