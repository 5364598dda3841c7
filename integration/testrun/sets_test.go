package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func (s set) has(pkg, test string) bool {
	flags, found := s.filter(module + pkg)
	if len(flags) == 0 {
		return found
	}
	flag, pattern, _ := strings.Cut(flags[0], "=")
	return regexp.MustCompile(pattern).MatchString(test) == (flag == "-run")
}

func TestEachTestIsInOneSet(t *testing.T) {
	for _, c := range []struct {
		pkg, test string
		want      set
	}{
		{"broker/new", "TestNew", quick},
		{"tiering/segmentobject", "TestNew", quick},
		{"tiering/segmentobject", "TestThroughMinIO", rest},
		{"integration/new", "TestNew", rest},
		{"integration/archrules", "TestNew", quick},
		{"integration/protocol", "TestGroups", quick},
		{"integration/protocol", "TestGroupsSurviveCompaction", rest},
		{"integration/clients", "TestGroups", rest},
	} {
		for _, s := range []set{quick, rest, all} {
			require.Equal(t, s == c.want || s == all, s.has(c.pkg, c.test), "%s in %s", c, s)
		}
	}
}

func TestTheTablesNameTestsThatExist(t *testing.T) {
	for _, table := range []map[string][]string{quickTests, toolTests} {
		for pkg, names := range table {
			files, err := filepath.Glob(filepath.Join("../..", pkg, "*_test.go"))
			require.NoError(t, err)
			require.NotEmpty(t, files, pkg)
			var source []byte
			for _, file := range files {
				text, err := os.ReadFile(file)
				require.NoError(t, err)
				source = append(source, text...)
			}
			for _, name := range names {
				if !strings.Contains(string(source), "\nfunc "+name+"(") {
					t.Errorf("%s has no %s: correct sets.go", pkg, name)
				}
			}
		}
	}
}
