package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

func TestMakeClusterScript(t *testing.T) {
	t.Run("plaintext", func(t *testing.T) { makeCluster(t, "SECURE=0") })
	t.Run("secure", func(t *testing.T) { makeCluster(t, "SECURE=1") })
}

// clusterScript returns the command behind make cluster.
func clusterScript(t *testing.T, dir string, port int, secure string) *exec.Cmd {
	cmd := exec.Command("bash", "../../cmd/cluster.sh", kit.Binary(t))
	cmd.Env = append(os.Environ(), secure, "CLUSTER_DIR="+dir, fmt.Sprint("CLUSTER_PORT=", port),
		"CLUSTER_ADMIN_PORT=0", "CLUSTER_SCHEMA_PORT=0")
	return cmd
}

// startScript runs a script until the test ends. The returned function waits for a match in its output.
func startScript(t *testing.T, script *exec.Cmd) func(pattern string) []string {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer log.Close()
	script.Stdout, script.Stderr = log, log
	require.NoError(t, kit.StartChild(script))
	t.Cleanup(func() {
		_ = script.Process.Signal(syscall.SIGTERM)
		_ = script.Wait()
	})
	return func(pattern string) (match []string) {
		t.Helper()
		kit.Eventually(t, kit.ClusterTimeout, "the script prints "+pattern, func() bool {
			text, _ := os.ReadFile(log.Name())
			match = regexp.MustCompile(pattern).FindStringSubmatch(string(text))
			return match != nil
		})
		return match
	}
}

func makeCluster(t *testing.T, secure string) {
	dir, port := filepath.Join(t.TempDir(), "50% of a folder"), kit.FreePorts(t, 9)
	running := clusterScript(t, dir, port, secure)
	printed := startScript(t, running)
	var pids []int
	for _, number := range printed(`pid (\d+)\n(?s:.*)pid (\d+)\n(?s:.*)  pid (\d+)\n`)[1:] {
		pid, _ := strconv.Atoi(number)
		pids = append(pids, pid)
	}
	printed(`zone a  pid(?s:.*)zone b  pid(?s:.*)zone c  pid`)
	printed(`node 3  \| .*broker ready`)

	out, err := clusterScript(t, dir, port, secure).CombinedOutput()
	require.ErrorContains(t, err, "exit status 4")
	require.Contains(t, string(out), fmt.Sprintf("port %d is in use", port))

	if secure == "SECURE=0" {
		tryBucketTopics(t, dir, port)
	}

	pasted := printed(`(?s)export STRANDLINE_.*--last 3\n`)[0]
	out, err = exec.Command("bash", "-ec", regexp.MustCompile(`(?m)^node \d.*$`).ReplaceAllString(pasted, "")).
		CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "999999\n1000000\n")
	printed(`broker 2 has ended with status 137`)
	kit.Eventually(t, kit.ClusterTimeout, "the tier is at work", func() bool {
		objects, _ := filepath.Glob(filepath.Join(dir, "tier/*/*/*/*/*.seg"))
		return len(objects) > 0
	})

	require.NoError(t, running.Process.Signal(syscall.SIGTERM))
	require.NoError(t, running.Wait())
	for _, pid := range pids {
		require.ErrorIs(t, syscall.Kill(pid, 0), syscall.ESRCH)
	}
	require.FileExists(t, filepath.Join(dir, "1/logs/.kafka_cleanshutdown"))
}

// tryBucketTopics runs the example of docs/bucket-topics.md against the cluster in dir.
func tryBucketTopics(t *testing.T, dir string, port int) {
	page, err := os.ReadFile("../../docs/bucket-topics.md")
	require.NoError(t, err)
	example := regexp.MustCompile(`(?m)^    export STRANDLINE_BOOTSTRAP.*\n(    .*\n)+`).Find(page)
	cmd := exec.Command("bash", "-ec", strings.NewReplacer(
		"bin/strandline", kit.Binary(t), "9092", strconv.Itoa(port), "9094", strconv.Itoa(port+2), "9096",
		strconv.Itoa(port+4),
	).Replace(string(example)))
	cmd.Dir = t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(cmd.Dir, "data"), 0o700))
	require.NoError(t, os.Symlink(dir, filepath.Join(cmd.Dir, "data/cluster")))
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Regexp(t, `(?m)^2-[0-9a-f]{16}-\d+$`, string(out), "a bundle of broker 2")
	require.NotRegexp(t, `(?m)^[13]-[0-9a-f]{16}-\d+$`, string(out))
}
