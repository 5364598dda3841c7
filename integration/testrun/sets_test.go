package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// has reports whether the set runs a top-level test, or some of its subtests.
func (s set) has(pkg, test string) bool {
	flags, found := s.filter(module + pkg)
	for _, f := range flags {
		flag, pattern, _ := strings.Cut(f, "=")
		found = found && regexp.MustCompile(pattern).MatchString(test) == (flag == "-run")
	}
	return found
}

func TestEachTestIsInOneSet(t *testing.T) {
	for _, c := range []struct {
		pkg, test string
		want      set
	}{
		{"broker/new", "TestNew", quick},
		{"tiering/objstore/drivers", "TestNew", quick},
		{"tiering/objstore/drivers", "TestOnMinIO", rest},
		{"tiering/objstore/drivers", "TestOnMinIOAgain", quick},
		{"tiering/objstore/drivers", "TestOnGarage", nightly},
		{"integration/new", "TestNew", rest},
		{"integration/archrules", "TestNew", quick},
		{"integration/smoke", "TestNew", quick},
		{"integration/protocol", "TestGroups", rest},
		{"integration/seams", "TestNew", simulated},
		{"table", "TestNew", tables},
		{"table/copier", "TestNew", tables},
		{"integration/deploy", "TestKubernetes", deploy},
		{"integration/groupformat", "TestNew", nightly},
	} {
		for _, s := range []set{quick, rest, simulated, tables, deploy, nightly, all} {
			require.Equal(t, s == c.want || s == all, s.has(c.pkg, c.test), "%s in %s", c, s)
		}
	}
}

func TestAnEntryMatchesWholeNames(t *testing.T) {
	require.Equal(t, []string{"-skip=^TestA$|^TestB$/^(x|y)$"}, selecting("-skip", []string{"TestA", "TestB/(x|y)"}))
}

func TestAnEntryWithoutATestIsFound(t *testing.T) {
	tests := table{"p": {"TestA", "TestB/(x|y)", "TestB/old"}}
	ran := map[string]float64{
		module + "p TestA":       0,
		module + "p TestB":       0,
		module + "p TestB/y":     0,
		module + "p TestB/older": 0,
	}
	require.Equal(t, []string{"p TestB/old"}, unmatched(tests, ran))
}

func TestTheTablesNameTestsThatExist(t *testing.T) {
	for _, pkg := range slices.Concat(supportPackages, nightlySuites, simulatedSuites, []string{smokePackage, deployPackage}) {
		require.DirExists(t, filepath.Join("../..", pkg))
	}
	for _, tests := range []table{toolTests, nightlyTests, slowWithRace} {
		for pkg, entries := range tests {
			files, err := filepath.Glob(filepath.Join("../..", pkg, "*_test.go"))
			require.NoError(t, err)
			require.NotEmpty(t, files, pkg)
			var source []byte
			for _, file := range files {
				text, err := os.ReadFile(file)
				require.NoError(t, err)
				source = append(source, text...)
			}
			for _, entry := range entries {
				name, _, _ := strings.Cut(entry, "/")
				if !regexp.MustCompile(`\nfunc ` + name + `\(`).Match(source) {
					t.Errorf("%s has no %s: correct sets.go, nightly.go or race.go", pkg, name)
				}
			}
		}
	}
}
