package security

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// checklistCommands returns the command lines of the production checklist.
func checklistCommands(t *testing.T) (lines []string) {
	page, err := os.ReadFile("../../docs/production.md")
	require.NoError(t, err)
	key := regexp.MustCompile(`^[a-z.]+=`)
	for line := range strings.Lines(strings.ReplaceAll(string(page), "\\\n", "")) {
		if command, indented := strings.CutPrefix(line, "    "); indented && !key.MatchString(command) {
			lines = append(lines, strings.TrimSpace(command))
		}
	}
	return lines
}

// TestTheProductionChecklist runs every command of the page. It stands in only for the machines, sudo and systemd.
func TestTheProductionChecklist(t *testing.T) {
	t.Parallel()
	store := kit.StartMinIO(t, "my-bucket")
	require.NoError(t, store.Client().MakeBucket(t.Context(), "my-rehearsal", minio.MakeBucketOptions{}))
	const region = "--set remote.store.region=us-east-1"
	home, bin := t.TempDir(), t.TempDir()
	require.NoError(t, os.Symlink(kit.Binary(t), filepath.Join(bin, "strandline")))
	replacements := []string{
		region, region + " --set remote.store.path.style=true --set remote.store.endpoint=http://" + store.Addr,
		"/etc/strandline", "/proc/self/cwd", // each node runs in a folder of its own
		"/var/lib/strandline", t.TempDir(),
		"sudo install -o strandline", "install",
	}
	credentials := []string{"AWS_ACCESS_KEY_ID=" + kit.MinIOUser, "AWS_SECRET_ACCESS_KEY=" + kit.MinIOPassword}
	var nodes []*kit.Server
	for id := 1; id <= 3; id++ {
		replacements = append(replacements,
			fmt.Sprintf("kafka%d.example.com", id), fmt.Sprint("127.0.0.1:", kit.FreePorts(t, 3)))
		node := kit.New(t, t.TempDir(), map[string]string{
			"log.dirs":         "-",
			"metadata.log.dir": "-",
			"remote.cache.dir": "-",
			"listeners":        "-",
			"admin.listeners":  "https://127.0.0.1:0", // the file's port is not reserved
		})
		node.Flags = []string{"--config", "server.properties"}
		node.Env(credentials...)
		nodes = append(nodes, node)
	}
	environ := append(credentials, "PATH="+bin+":"+os.Getenv("PATH"))
	var exports string
	sh := func(dir, line string) string {
		cmd := exec.Command("sh", "-c", exports+line)
		cmd.Dir, cmd.Env = dir, environ
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s: %s", line, out)
		return string(out)
	}
	outputs := map[string]string{}
	for _, typed := range checklistCommands(t) {
		switch line := strings.NewReplacer(replacements...).Replace(typed); {
		case strings.HasPrefix(line, "export "), strings.HasPrefix(line, "unset "):
			exports += line + "\n"
		case strings.HasPrefix(line, "install "):
			for i, node := range nodes {
				sh(node.Dir, fmt.Sprintf("cp -r %s/security/node-%d . && %s", home, i+1, line))
			}
		case line == "sudo systemctl enable --now strandline":
			for _, node := range nodes {
				node.Spawn()
			}
			for _, node := range nodes {
				require.NoError(t, node.AwaitReady(siteTimeout))
			}
		case strings.HasPrefix(line, "strandline server "):
			rehearsal := kit.New(t, t.TempDir(), nil)
			rehearsal.Flags = strings.Fields(strings.TrimSuffix(line, "&"))[2:]
			rehearsal.Env(credentials...)
			rehearsal.MustStart()
			environ = append(environ, "STRANDLINE_BOOTSTRAP="+rehearsal.Addr, "STRANDLINE_ADMIN="+rehearsal.Admin)
		default:
			outputs[typed] = sh(home, line)
		}
	}
	require.Contains(t, outputs["strandline doctor"], "Found no failure and no warning.\n")
	require.Contains(t, outputs["strandline consume smoke-test --count 1"], "hello\n")
	for _, node := range nodes {
		require.NotContains(t, node.Log(), "the console is off")
	}
}
