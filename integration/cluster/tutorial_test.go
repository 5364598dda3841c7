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
  while [ -n "$(find data/cluster/*/logs/[a-z]*-[0-9] -name 00000000000000000000.log -size +0)" ]; do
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

func TestTutorial(t *testing.T) {
	t.Parallel()
	out := followPage(t, "../../docs/tutorial.md")
	require.Contains(t, out, "fenced")
}

// The brokers of make cluster have the segment size and local retention of make run.
func TestReadmeReadsFromTheTier(t *testing.T) {
	t.Parallel()
	kit.Tool(t, "kcat")
	out := followPage(t, "../../README.md")
	require.Regexp(t, `read back: [1-9]`, out)
}

// followPage runs a page's sh blocks in one shell beside make cluster, and returns their output.
// Each wc -l must print the number in its comment.
func followPage(t *testing.T, name string) string {
	page, err := os.ReadFile(name)
	require.NoError(t, err)
	clone, port := t.TempDir(), kit.FreePorts(t, 6)
	require.NoError(t, os.Mkdir(filepath.Join(clone, "bin"), 0o700))
	require.NoError(t, os.Symlink(kit.Binary(t), filepath.Join(clone, "bin/strandline")))
	printed := startScript(t, clusterScript(t, filepath.Join(clone, "data/cluster"), port, "SECURE=0"))

	commands := strings.NewReplacer(
		"PID", printed(`zone b  pid (\d+)\n`)[1],
		"9092", strconv.Itoa(port),
		"9094", strconv.Itoa(port+2),
		"9096", strconv.Itoa(port+4),
	).Replace(strings.Join(firstGroups(shellBlock, string(page)), ""))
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
