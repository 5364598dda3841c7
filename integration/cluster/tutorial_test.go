package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// pagePrelude stops a page's background jobs at its end. It also defines await_eviction,
// which returns once no replica has the first segment of a partition on its disk.
const pagePrelude = `
trap 'for job in $(jobs -p); do kill $job; done; wait' EXIT
await_eviction() {
  while [ -n "$(find data -path '*/logs/[a-z]*-[0-9]/00000000000000000000.log' -size +0)" ]; do
    sleep 0.2
  done
}
`

var (
	shellBlock = regexp.MustCompile("(?s)```sh\n(.*?)```")
	// longSleep is how a page tells its reader to wait until segments have left the disks.
	longSleep    = regexp.MustCompile(`(?m)^sleep \d\d`)
	countedLines = regexp.MustCompile(`(?m)\| wc -l +# (\d+)$`)
	printedCount = regexp.MustCompile(`(?m)^ *(\d+)$`)
)

const tutorialPage = "../../docs/tutorial.md"

func TestTutorial(t *testing.T) {
	t.Parallel()
	t.Run("folder", func(t *testing.T) {
		out := followSteps(t, pageSteps(t, tutorialPage), "data/cluster")
		require.Contains(t, out, "fenced")
	})
	t.Run("minio", func(t *testing.T) {
		kit.Tool(t, "minio")
		start := kit.Recipe(t, tutorialPage, "Start", "sh")
		forMinIO := kit.Recipe(t, tutorialPage, "Start", "bash")
		steps := strings.Replace(pageSteps(t, tutorialPage), start, start+forMinIO, 1)
		port := fmt.Sprint("MINIO_PORT=", kit.FreePorts(t, 2))
		out := followSteps(t, steps, "data/cluster-minio", "STORE=minio", port)
		require.Contains(t, out, "fenced")
		require.Contains(t, out, "s3://strandline/tier")
	})
}

// The broker is that of make run, on other ports.
func TestReadmeReadsFromTheTier(t *testing.T) {
	t.Parallel()
	kit.Tool(t, "kcat")
	// Under make test-release, make inherits a flag that prints its directory, despite -s.
	line, err := exec.Command(kit.Tool(t, "make"), "-C", "../..", "--no-print-directory", "-s", "-n",
		"-o", "build", "-o", "check-store", "run", "BIN=bin/strandline").Output()
	require.NoError(t, err)
	clone, port := newClone(t), kit.FreePorts(t, 1)
	broker := exec.Command("sh", "-c", fmt.Sprintf("exec %s --set listeners=PLAINTEXT://localhost:%d "+
		"--set admin.listeners=http://localhost:0 --set schema.registry.listeners=http://localhost:0",
		strings.TrimSpace(string(line)), port))
	broker.Dir = clone
	startScript(t, broker)("ready")

	out := runSteps(t, pageSteps(t, "../../README.md"), clone, port)
	require.Regexp(t, `read back: [1-9]`, out)
	require.Contains(t, out, "deleted topic numbers")
	_, undo, _ := strings.Cut(out, "deleted topic numbers")
	require.NotRegexp(t, `(?m)^(warning|note):`, undo)
	require.Contains(t, undo, "Only uploaded records return.")
}

// pageSteps joins a page's sh blocks.
func pageSteps(t *testing.T, name string) string {
	page, err := os.ReadFile(name)
	require.NoError(t, err)
	return strings.Join(firstGroups(shellBlock, string(page)), "")
}

// newClone returns a folder that has the binary where make builds it.
func newClone(t *testing.T) string {
	clone := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(clone, "bin"), 0o700))
	require.NoError(t, os.Symlink(kit.Binary(t), filepath.Join(clone, "bin/strandline")))
	return clone
}

// followSteps is runSteps beside make cluster, which runs in dir with the given variables.
func followSteps(t *testing.T, steps, dir string, variables ...string) string {
	clone, port := newClone(t), kit.FreePorts(t, 6)
	script := clusterScript(t, filepath.Join(clone, dir), port, "SECURE=0")
	script.Env = append(script.Env, variables...)
	pid := startScript(t, script)(`zone b  pid (\d+)\n`)[1]
	return runSteps(t, strings.ReplaceAll(steps, "PID", pid), clone, port)
}

// runSteps runs a page's steps in one shell, and returns their output. port replaces 9092. Each wc -l must print the
// number in its comment.
func runSteps(t *testing.T, steps, clone string, port int) string {
	commands := strings.NewReplacer(
		"9092", strconv.Itoa(port),
		"9094", strconv.Itoa(port+2),
		"9096", strconv.Itoa(port+4),
	).Replace(steps)
	commands = longSleep.ReplaceAllString(commands, "await_eviction")
	shell := exec.Command("timeout", "5m", "bash", "-eo", "pipefail", "-c", pagePrelude+commands)
	shell.Dir = clone
	shell.Env = append(os.Environ(), fmt.Sprint("STRANDLINE_BOOTSTRAP=localhost:", port))
	out, err := shell.CombinedOutput()
	t.Logf("%s", out)
	require.NoError(t, err)

	want := firstGroups(countedLines, commands)
	require.NotEmpty(t, want)
	require.Equal(t, want, firstGroups(printedCount, string(out)))
	return string(out)
}

func firstGroups(pattern *regexp.Regexp, text string) (groups []string) {
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		groups = append(groups, match[1])
	}
	return groups
}
