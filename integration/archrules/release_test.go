package archrules

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheReleaseRunGoesOnAfterAFailure(t *testing.T) {
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("needs make")
	}
	parts := filepath.Join(t.TempDir(), "parts.mk")
	require.NoError(t, os.WriteFile(parts, []byte("broken: ; false\nsound: ; true\n"), 0o600))
	release := func(names string) (string, error) {
		cmd := exec.Command("make", "-C", "../..", "-o", "tools", "-o", "tools-deploy", "test-release",
			"RELEASE_PARTS=broken sound", "PARTS="+names)
		cmd.Env = append(os.Environ(), "MAKEFILES="+parts, "MAKEFLAGS=")
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	out, err := release("broken sound")
	require.Error(t, err, out)
	require.Regexp(t, `FAIL  broken: \d+ s\nok    sound: \d+ s\n`, out)
	out, err = release("sound")
	require.NoError(t, err, out)
	for _, names := range []string{"", "table"} { // make takes a folder for a target that is up to date
		out, err = release(names)
		require.Error(t, err, out)
		require.Contains(t, out, "want some of broken sound")
	}
}

func TestTheReleaseRunLeavesOutWhatHasNotChanged(t *testing.T) {
	for _, tool := range []string{"make", "git"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip("needs " + tool)
		}
	}
	repo := t.TempDir()
	run := func(name string, args ...string) string {
		cmd := exec.Command(name, args...)
		cmd.Dir = repo
		cmd.Env = append(os.Environ(), "MAKEFLAGS=", "MAKELEVEL=0", "GIT_CONFIG_GLOBAL="+os.DevNull)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return strings.TrimSpace(string(out))
	}
	write := func(name, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(repo, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(repo, name), []byte(text), 0o600))
		run("git", "add", name)
	}
	rules, err := os.ReadFile("../long.mk")
	require.NoError(t, err)
	run("git", "init", "-q")
	write("Makefile", "RELEASE_PARTS = release-long release-deploy release-packages\n"+
		"tools tools-deploy:\n"+string(rules))
	run("git", "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-qm", "the last release")
	write("integration/kit/builds.go", "const PreviousRelease = \""+run("git", "rev-parse", "HEAD")+"\"\n")

	write("tiering/rule.go", "")
	require.Equal(t, "not run: release-deploy release-packages", run("make", "test-release"))
	require.Equal(t, "not run: nothing", run("make", "test-release", "SINCE="))
	require.Equal(t, "not run: nothing", run("make", "test-release", "SINCE=unknown"))
	write("terraform/main.tf", "")
	require.Equal(t, "not run: nothing", run("make", "test-release"))
}
