package archrules

import (
	"os"
	"os/exec"
	"path/filepath"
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
