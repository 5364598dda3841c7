package kit

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// PreviousRelease is the commit of the release before this one. integration/long.mk reads this line.
const PreviousRelease = "874e3e9c"

// toolchainOf returns the Go that builds an earlier commit. The commit was released with that series, and its libraries
// may refuse a later one.
func toolchainOf(commit string) string {
	if commit == PreviousRelease {
		return "go1.27.5"
	}
	return "go1.26.8"
}

// EarlierBuild returns the server of an earlier commit. It builds that once for each machine, and keeps it with the
// tools. It returns false in a checkout without that history, where the long forms fail instead.
func EarlierBuild(t testing.TB, commit string) (binary string, ok bool) {
	t.Helper()
	binary = filepath.Join(cmp.Or(os.Getenv("TEST_EARLIER_BUILDS"), toolFolder("releases")), commit)
	var flags []string
	if _, benchmark := t.(*testing.B); !benchmark && !Long() && !executable(binary) {
		// A short form measures no speed, and our packages compile a third faster unoptimised.
		binary += "-unoptimised"
		flags = []string{"-gcflags=./...=-N -l -dwarf=false"}
	}
	if executable(binary) {
		return binary, true
	}
	if exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run() != nil {
		require.False(t, Long(), "this checkout lacks commit %s; run git fetch --unshallow", commit)
		t.Logf("this checkout lacks commit %s, so that build takes no part", commit)
		return "", false
	}
	buildCommit(t, commit, flags, binary)
	return binary, true
}

// buildCommit builds a commit's server. The binary appears whole, because other test processes may look for it. It
// reports the release number of its source, which nodes compare.
func buildCommit(t testing.TB, commit string, flags []string, binary string) {
	t.Helper()
	run := func(dir, name string, args ...string) string {
		cmd := exec.Command(name, args...)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOTOOLCHAIN="+toolchainOf(commit), "GOROOT=")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s %v: %s", name, args, out)
		return strings.TrimSpace(string(out))
	}
	dir := t.TempDir()
	run(run("", "git", "rev-parse", "--show-toplevel"), "git", "archive", "-o", filepath.Join(dir, "source.tar"), commit)
	run(dir, "tar", "xf", "source.tar")
	require.NoError(t, os.MkdirAll(filepath.Dir(binary), 0o755))
	unfinished := fmt.Sprintf("%s.%s.tmp", binary, rand.Text())
	args := []string{"build", "-trimpath", "-buildvcs=false", "-ldflags=-w -X main.commit=" + commit, "-o", unfinished}
	run(dir, "go", slices.Concat(args, flags, []string{"./cmd/strandline"})...)
	require.NoError(t, os.Rename(unfinished, binary))
}
