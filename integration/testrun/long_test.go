package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLongOnlyTestsAreFoundThroughHelpers(t *testing.T) {
	var files []string
	for name, source := range map[string]string{
		"a_test.go": `package a
			func TestDirect(t *testing.T) { kit.OnlyLong(t) }
			func TestCases(t *testing.T) { if kit.AllCases() { t.Log("more") } }
			func TestInASubtest(t *testing.T) { t.Run("x", func(t *testing.T) { kit.OnlyLong(t) }) }
			func TestThroughAMethod(t *testing.T) { start(t).steady() }
			func TestPassesAHelper(t *testing.T) { t.Run("x", helper) }
			// kit.OnlyLong is not for this one.
			func TestShort(t *testing.T) { if kit.Long() { t.Log("OnlyLong") } }`,
		"b_test.go": `package a
			func (s site) steady() { helper(s.t) }
			func helper(t *testing.T) { kit.OnlyLong(t); helper(t) }`,
	} {
		path := filepath.Join(t.TempDir(), name)
		require.NoError(t, os.WriteFile(path, []byte(source), 0o600))
		files = append(files, path)
	}
	tests, err := findLongOnly(files)
	require.NoError(t, err)
	want := []string{"TestCases", "TestDirect", "TestInASubtest", "TestPassesAHelper", "TestThroughAMethod"}
	require.Equal(t, want, tests)
}

func TestTheSetLongHasOnlyWhatTheOthersSkip(t *testing.T) {
	r, err := parse([]string{"long", "./testdata/skips", "."})
	require.NoError(t, err)
	parts, err := r.parts()
	require.NoError(t, err)
	const skips = "integration/testrun/testdata/skips"
	require.Equal(t, map[part][]string{longPart: {module + skips}}, parts)
	flags, _ := r.filter(module + skips)
	require.Equal(t, []string{"-run=^TestLong$"}, flags)
}

func TestAReleaseLeavesOutOnlyWhatItRunsInTheLongForm(t *testing.T) {
	r, err := parse([]string{"nightly", "-release"})
	require.NoError(t, err)
	var leftOut []string
	for pkg, tests := range nightlyTests {
		for _, test := range tests {
			if slices.Contains(r.nightlyTests()[pkg], test) {
				continue
			}
			leftOut = append(leftOut, test)
			flags, _ := r.filter(module + pkg)
			require.NotContains(t, strings.Join(flags, " "), "^"+test+"$")
			files, err := filepath.Glob(filepath.Join("../..", pkg, "*_test.go"))
			require.NoError(t, err)
			long, err := findLongOnly(files)
			require.NoError(t, err)
			require.Contains(t, append(long, "TestRelease"), test) // release-packages names that one
		}
	}
	require.ElementsMatch(t, longInARelease, leftOut)
}

func TestEachLongTestIsInOneGroup(t *testing.T) {
	for pkg, group := range map[string]longGroup{"integration/cluster": mainGroup, deployPackage: deployGroup} {
		files, err := filepath.Glob(filepath.Join("../..", pkg, "*_test.go"))
		require.NoError(t, err)
		for _, g := range []longGroup{mainGroup, deployGroup} {
			r, err := parse([]string{"long", "-group=" + string(g)})
			require.NoError(t, err)
			found, err := r.group.testsIn(listed{ImportPath: module + pkg, TestGoFiles: files})
			require.NoError(t, err)
			require.Equal(t, g == group, len(found) > 0, "%s in the group %q", pkg, g)
		}
	}
}
