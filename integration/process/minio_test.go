package process

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/integration/kit"
)

// minioClone is a workshop in which make finds the binary built, and MinIO gets free ports.
type minioClone struct {
	*workshop
	port int
}

func newMinIOClone(t *testing.T) minioClone {
	kit.Tool(t, "minio")
	c := minioClone{newWorkshop(t), kit.FreePorts(t, 2)}
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	c.run("bash", "-ec", `ln -s "$0"/{Makefile,admin,cmd} .; mkdir bin; ln -s "$1" bin/strandline`, root, kit.Binary(t))
	c.env = append(c.env, "MAKEFLAGS=", fmt.Sprint("MINIO_PORT=", c.port))
	return c
}

func (c minioClone) command(args ...string) *exec.Cmd {
	cmd := exec.Command(kit.Tool(c.t, "make"), append([]string{"-o", "build", "STORE=minio"}, args...)...)
	cmd.Dir = c.dir
	cmd.Env = c.env
	return cmd
}

// start runs a target until its brokers are ready. The function that it returns presses Ctrl-C, and returns the output.
func (c minioClone) start(target string) (interrupt func() string) {
	log, err := os.CreateTemp(c.dir, "make")
	require.NoError(c.t, err)
	defer log.Close()
	printed := func() string {
		text, _ := os.ReadFile(log.Name())
		return string(text)
	}
	cmd := c.command(target)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	require.NoError(c.t, kit.StartChild(cmd))
	interrupt = sync.OnceValue(func() string {
		stop := syscall.SIGINT
		if signal.Ignored(stop) { // as in a shell's background job, whose children ignore it too
			stop = syscall.SIGTERM
		}
		_ = syscall.Kill(-cmd.Process.Pid, stop)
		_ = cmd.Wait()
		return printed()
	})
	c.t.Cleanup(func() { c.t.Log(interrupt()) })
	kit.Eventually(c.t, 3*time.Minute, "the brokers are ready", func() bool {
		require.NotContains(c.t, printed(), "***", "make has failed")
		return strings.Contains(printed(), "Try, in another terminal")
	})
	return interrupt
}

func (c minioClone) requireStopped(brokerDir string) {
	require.FileExists(c.t, filepath.Join(c.dir, brokerDir, "logs/.kafka_cleanshutdown"))
	_, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", c.port))
	require.ErrorIs(c.t, err, syscall.ECONNREFUSED)
}

// followTheManual runs the manual's commands. In place of their pause, it waits for an empty disk.
func (c minioClone) followTheManual() {
	produce, consume, _ := strings.Cut(kit.Recipe(c.t, developmentPage, "With MinIO", "sh"), "sleep 30")
	c.run("bash", "-ec", produce)
	kit.Eventually(c.t, 2*time.Minute, "all records have left the disk", func() bool {
		var tier report.Tier
		text := c.run("bin/strandline", "tier", "status", "numbers", "-o", "json")
		require.NoError(c.t, json.Unmarshal([]byte(text), &tier))
		return tier.Partitions[0].LocalStartOffset == 1000000
	})
	require.Regexp(c.t, `(?s)1000000\n.*store s3://.*read back: [\d.]+ MiB`, c.run("bash", "-ec", consume))
}

func TestMakeRunOnMinIO(t *testing.T) {
	c := newMinIOClone(t)
	c.onFreePorts()
	interrupt := c.start("run")
	c.followTheManual()
	interrupt()
	c.start("run")
	require.Equal(t, "1\n", c.run("bin/strandline", "consume", "numbers", "--count", "1"))
}

func TestMakeClusterOnMinIO(t *testing.T) {
	c := newMinIOClone(t)
	port := kit.FreePorts(t, 6)
	c.env = append(c.env, fmt.Sprint("CLUSTER_PORT=", port), fmt.Sprint("STRANDLINE_BOOTSTRAP=localhost:", port),
		"CLUSTER_ADMIN_PORT=0", "CLUSTER_SCHEMA_PORT=0")
	interrupt := c.start("cluster")
	c.followTheManual()
	interrupt()
	c.requireStopped("data/cluster-minio/1")
}

// goStandIn has no programs in its bin folder. It "builds" MinIO by linking the installed one.
const goStandIn = `#!/bin/sh
case "$*" in
env*) echo "$PWD/nothing" ;;
install*" github.com/minio/minio@v"*) mkdir -p "$GOBIN" && ln -s "$INSTALLED" "$GOBIN/minio" ;;
*) exit 1 ;;
esac
`

func TestMakeRunBuildsMinIOOnce(t *testing.T) {
	c := newMinIOClone(t)
	c.onFreePorts()
	c.run("bash", "-ec", `ln -s $(type -P cat cut dirname env grep ln mkdir mv sed sleep tail) bin`)
	require.NoError(t, os.Chmod(c.write("bin/go", goStandIn), 0o700))
	c.env = append(c.env, "PATH="+c.dir+"/bin", "GO=go", "XDG_CACHE_HOME="+c.tmp, "INSTALLED="+kit.Tool(t, "minio"))
	refusal := func(variable string) string {
		out, err := c.command("run", variable).CombinedOutput()
		require.Error(t, err, "%s", out)
		return string(out)
	}
	require.Contains(t, refusal("STORE=s3"), "want minio")
	require.Contains(t, refusal("MINIO_PORT=x"), "want a port number")
	require.Contains(t, refusal("INSTALLED="), "the build has failed")
	require.NoDirExists(t, filepath.Join(c.dir, "data"))

	c.env = append(c.env, "AWS_PROFILE=gone", "STRANDLINE_REMOTE_STORE_URL=s3://other")
	interrupt := c.start("run")
	require.Contains(t, refusal(fmt.Sprint("MINIO_PORT=", kit.FreePorts(t, 2))), "already runs on data/minio")
	c.run("bash", "-ec", "echo x | strandline produce t; strandline tier flush")
	require.Contains(t, refusal("STORE=minio"), fmt.Sprintf("port %d is in use", c.port))
	require.Regexp(t, `(?s)minutes.*built in \d+ s.*s3://strandline/tier`, interrupt())
	c.requireStopped("data/minio")
	require.Equal(t, []string{"minio"}, namesIn(t, filepath.Join(c.dir, "data")))

	t.Log("a broker that cannot start takes MinIO with it")
	out := refusal("STRANDLINE_NUM_PARTITIONS=0")
	require.Contains(t, out, "num.partitions")
	require.NotContains(t, out, "built in")
	c.requireStopped("data/minio")
}
