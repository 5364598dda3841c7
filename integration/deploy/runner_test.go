//go:build deploy

package deploy

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestToolsFindTheAptSources(t *testing.T) {
	t.Parallel()
	for file, text := range map[string]string{
		"sources.list":                  "deb file:/mirror stable main\n",
		"sources.list.d/debian.sources": "Types: deb\n",
		"sources.list.d/ubuntu.sources": "## A comment\nTypes: deb\n",
	} {
		dir := t.TempDir()
		tfWrite(t, dir+"/sources.list", "# The sources have moved.\n")
		tfWrite(t, dir+"/sources.list.d/vendor.sources", "Types: deb\n")
		tfWrite(t, dir+"/"+file, text)
		require.Equal(t, dir+"/"+file, boxShell(t, "", `. ./tools.sh none >/dev/null; apt_sources "$1"`, dir))
	}
}

// The workflow's commands run on a small repository whose root module has just got a newer dependency.
func TestTidyWorkflow(t *testing.T) {
	t.Parallel()
	_, commands, found := strings.Cut(repoText(t, ".github/workflows/tidy.yml"), "run: |\n")
	require.True(t, found)
	dir := t.TempDir()
	for name, text := range map[string]string{
		"lib/go.mod": "module example.com/lib\ngo 1.21\n",
		"lib/a.go":   "package lib",
		"go.mod":     "module root\ngo 1.21\nrequire example.com/lib v1.1.0\nreplace example.com/lib => ./lib\n",
		"a.go":       `package root; import _ "example.com/lib"`,
		"table/go.mod": "module table\ngo 1.21\nrequire root v0.0.0\nrequire example.com/lib v1.0.0 // indirect\n" +
			"replace root => ../\nreplace example.com/lib => ../lib\n",
		"table/a.go": `package table; import _ "root"`,
	} {
		tfWrite(t, dir+"/clone/"+name, text)
	}
	sh := func(script string) string {
		return boxShell(t, dir+"/clone", "export GOPROXY=off; "+script)
	}
	sh(`git init -q --bare ../remote; git init -qb update; git add -A; ` + pkgGit + `commit -qm update
		git remote add origin ../remote; git push -qu origin update`)
	require.Contains(t, sh("! go -C table build"), "go mod tidy")

	sh(commands)
	sh("git clone -qb update ../remote ../pushed; go -C ../pushed/table build")
	require.Empty(t, sh(commands), "a tidy branch needs no commit")
}
