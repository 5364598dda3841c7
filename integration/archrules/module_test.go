package archrules

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSetModuleRewritesOnlyPaths(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	files := map[string]string{
		"go.mod":        "module {path}\n",
		"table/go.mod":  "module {path}/table\n\nrequire (\n\ta.example/b v1.0.0\n\t{path} v0.0.0\n)\n\nreplace {path} => ../\n",
		".golangci.yml": "module-path: {path}\n",
		"a.go":          "package a\n\nimport (\n\tops \"{path}/admin/topic\"\n)\n\nconst stored = \"strandline/values\"\n",
		"table/b.go":    "package b\n\nimport \"{path}/table/rules\"\n",
		"docs/a.md":     "https://{repository}/releases ghcr.io/{owner}/{name}:v1 -require {path}@v0 /etc/strandline/x\n",
		"docs/b.md":     "oci://ghcr.io/{owner}/charts/strandline\n",
	}
	fill := func(text, path, repository, owner string) string {
		text = strings.ReplaceAll(text, "{name}", filepath.Base(repository))
		return strings.NewReplacer("{path}", path, "{repository}", repository, "{owner}", owner).Replace(text)
	}
	dir := t.TempDir()
	for name, text := range files {
		text = fill(text, "strandline", "github.com/OWNER/strandline", "OWNER")
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	script, err := filepath.Abs("../set-module.sh")
	require.NoError(t, err)
	set := func(path string) (string, error) {
		const commit = "git init -q && git add . && git -c user.name=t -c user.email=t@t commit -q --allow-empty -m t"
		cmd := exec.Command("sh", "-c", commit+` && "$0" "$1"`, script, path)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null")
		out, err := cmd.CombinedOutput()
		return string(out), err
	}

	for _, path := range []string{"", "https://github.com/a/b", "github.com/a/b.git", "github.com/a/b#c"} {
		out, err := set(path)
		require.Error(t, err)
		require.Contains(t, out, "want the repository's address")
	}
	for _, owner := range []string{"Acme", "other"} {
		path := "github.com/" + owner + "/log"
		out, err := set(path)
		require.NoError(t, err, out)
		for name, text := range files {
			got, err := os.ReadFile(filepath.Join(dir, name))
			require.NoError(t, err)
			require.Equal(t, fill(text, path, path, strings.ToLower(owner)), string(got))
		}
	}
}
