// Package planted builds tests with deliberate bugs, to show that the tests find them. The product's source has none
// of the bugs. They are in one patch, which is applied to copies of its files and compiled with -overlay.
package planted

import (
	"encoding/json"
	"fmt"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/gomodule"
)

// Variable is the environment variable that names the one bug that a process of a Build has.
const Variable = "TEST_PLANTED_BUG"

// SeamBugs are the bugs of remote reads, which integration/tier finds. The simulation finds all the others.
var SeamBugs = []string{"seam-drop", "seam-shift"}

const patchPath = "integration/simulation/testdata/planted.patch"

// switchSource is the file that each patched package gets.
const switchSource = "package %s\n\nimport \"os\"\n\nvar plantedBug = os.Getenv(%q)\n"

var (
	patchedFile = regexp.MustCompile(`(?m)^\+\+\+ b/(\S+)`)
	bugSwitch   = regexp.MustCompile(`plantedBug [=!]= "([a-z-]+)"`)
)

// Build compiles the tests of the current folder with the patch, and returns their binary. That takes a minute or two,
// so -short skips the calling test.
func Build(t *testing.T) (binary string) {
	t.Helper()
	return build(t, ".", "test", "-c", "-vet=off")
}

// BuildServer is like Build, but compiles cmd/strandline.
func BuildServer(t *testing.T) (binary string) {
	t.Helper()
	return build(t, gomodule.Prefix+"cmd/strandline", "build")
}

func build(t *testing.T, pkg string, goCommand ...string) (binary string) {
	t.Helper()
	if testing.Short() {
		t.Skip("needs a build with the planted bugs: make test-nightly")
	}
	overlay, _ := Apply(t)
	binary = filepath.Join(t.TempDir(), "planted")
	run(t, "", "go", slices.Concat(goCommand, []string{"-ldflags=-w", "-overlay", overlay, "-o", binary, pkg})...)
	return binary
}

// Apply patches copies of the product's files. It returns the argument of -overlay, and the sorted names of the bugs.
func Apply(t *testing.T) (overlay string, bugs []string) {
	t.Helper()
	root := filepath.Dir(run(t, "", "go", "env", "GOMOD"))
	patch := filepath.Join(root, patchPath)
	text, err := os.ReadFile(patch)
	require.NoError(t, err)

	dir := t.TempDir()
	replacements := map[string]string{}
	replace := func(name string, content []byte) {
		copied := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(copied), 0o755))
		require.NoError(t, os.WriteFile(copied, content, 0o644))
		replacements[filepath.Join(root, name)] = copied
	}
	for _, name := range submatches(patchedFile, text) {
		source, err := os.ReadFile(filepath.Join(root, name))
		require.NoError(t, err, "correct %s", patchPath)
		replace(name, source)
		parsed, err := parser.ParseFile(token.NewFileSet(), name, source, parser.PackageClauseOnly)
		require.NoError(t, err)
		replace(filepath.Join(filepath.Dir(name), "planted_bug.go"), fmt.Appendf(nil, switchSource, parsed.Name, Variable))
	}
	// Below the folder of another repository, git would skip every file of the patch without an error.
	run(t, dir, "git", "init", "--quiet")
	run(t, dir, "git", "apply", patch)

	encoded, err := json.Marshal(map[string]any{"Replace": replacements})
	require.NoError(t, err)
	overlay = filepath.Join(dir, "overlay.json")
	require.NoError(t, os.WriteFile(overlay, encoded, 0o644))
	return overlay, submatches(bugSwitch, text)
}

// submatches returns the distinct values of the pattern's first group, sorted.
func submatches(pattern *regexp.Regexp, text []byte) (values []string) {
	for _, match := range pattern.FindAllSubmatch(text, -1) {
		values = append(values, string(match[1]))
	}
	slices.Sort(values)
	return slices.Compact(values)
}

func run(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = dir
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s %s, for %s:\n%s", name, args[0], patchPath, &stderr)
	return strings.TrimSpace(string(out))
}
