package archrules

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// fakeGo reports the version $INSTALLED. Its builds print the toolchain that they were told to use, and fail.
const fakeGo = `#!/bin/sh
case "$*" in
"env GOVERSION") echo "$INSTALLED" ;;
"env GOENV") echo "$GOENV" ;;
build*) echo "built with <$GOTOOLCHAIN>"; exit 1 ;;
esac
`

func TestMakeReplacesOnlyAnUntestedGo(t *testing.T) {
	makefile, err := os.ReadFile("../../Makefile")
	require.NoError(t, err)
	tested := string(regexp.MustCompile(`TESTED_GO := (\S+)`).FindSubmatch(makefile)[1])
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go"), []byte(fakeGo), 0o700))
	settings := filepath.Join(dir, "go env")

	for name, c := range map[string]struct {
		installed, variable, saved string
		want                       string
		notice, hint               bool
	}{
		"the oldest":           {installed: "go1.27.0"},
		"a later patch":        {installed: tested + "9"},
		"a later series":       {installed: "go1.100.0", want: tested, notice: true},
		"a release candidate":  {installed: "go1.99rc1", want: tested, notice: true},
		"a development build":  {installed: "devel go1.99-abc Thu Jan 1", want: tested, notice: true},
		"the user's variable":  {installed: "go1.99.0", variable: "local", want: "local", hint: true},
		"the user's go env -w": {installed: "go1.99.0", saved: "GOTOOLCHAIN=local\n", hint: true},
		"the hint's remedy":    {installed: "go1.99.0", variable: tested, want: tested},
	} {
		t.Run(name, func(t *testing.T) {
			require.NoError(t, os.WriteFile(settings, []byte(c.saved), 0o600))
			cmd := exec.Command("make", "-s", "-C", "../..", "build")
			cmd.Env = []string{
				"PATH=" + dir + ":" + os.Getenv("PATH"),
				"INSTALLED=" + c.installed,
				"GOTOOLCHAIN=" + c.variable,
				"GOENV=" + settings,
			}
			out, err := cmd.CombinedOutput()
			require.Error(t, err, "a failed build fails make")
			said := string(out)
			require.Contains(t, said, "built with <"+c.want+">")
			require.Equal(t, c.notice, strings.Contains(said, "is untested"), said)
			require.Equal(t, c.hint, strings.Contains(said, "repeat the command with GOTOOLCHAIN="+tested), said)
		})
	}
}
