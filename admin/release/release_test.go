package release

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyItsOwnTagLacksASuffix(t *testing.T) {
	of := func(module string, settings ...debug.BuildSetting) string {
		version, commit := fromBuildInfo("1.2.3", &debug.BuildInfo{Main: debug.Module{Version: module}, Settings: settings})
		return version + " " + commit
	}
	revision := debug.BuildSetting{Key: "vcs.revision", Value: "0123456789abcdef"}
	require.Equal(t, "1.2.3-dev unknown", of("(devel)"))
	require.Equal(t, "v1.2.3 0123456789ab", of("v1.2.3", revision))
	for _, module := range []string{
		"v1.2.4", "v0.0.0-20260101000000-0123456789ab", "v1.1.1-0.20260101000000-0123456789ab",
	} {
		require.Equal(t, "1.2.3-dev+0123456789ab 0123456789ab", of(module, revision), module)
	}
	require.Equal(t, "1.2.3-dev+0123456789ab-dirty 0123456789ab",
		of("v1.2.3+dirty", revision, debug.BuildSetting{Key: "vcs.modified", Value: "true"}))
}

func TestLinkerFlagsWin(t *testing.T) {
	version, commit := Identify("v9.8.7", "abc")
	require.Equal(t, "v9.8.7 abc", version+" "+commit)
}
