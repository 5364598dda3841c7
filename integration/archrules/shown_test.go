package archrules

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	declared  = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Benchmark)\w+)\(`)
	named     = regexp.MustCompile(`\b((?:Test|Fuzz|Benchmark)[A-Z]\w*)(\*?)`)
	commanded = regexp.MustCompile("(?:go test|\\$\\(LONG\\))([^`\n]*)")
	pattern   = regexp.MustCompile(`-(?:run|skip|bench)[ =]['"]?([^'" ]+)`)
	ofPackage = regexp.MustCompile(`\./([\w/]*\w)(/\.\.\.)?`)
	variable  = regexp.MustCompile(`(?m)^(\w+) := (Test.*)\n`)
)

// TestPagesNameTestsThatExist checks the README, every page and the Makefile: each
// test that they name exists, and each go test command runs something.
func TestPagesNameTestsThatExist(t *testing.T) {
	tests := map[string][]string{}
	for _, f := range sources(t) {
		if strings.HasSuffix(f.name, "_test.go") {
			for _, m := range declared.FindAllStringSubmatch(read(t, f), -1) {
				tests[f.pkg] = append(tests[f.pkg], m[1])
			}
		}
	}
	for _, glob := range []string{"Makefile", "integration/*.mk", "*.md", "docs/*.md", "docs/*/*.md"} {
		pages, err := filepath.Glob(filepath.Join("../..", glob))
		require.NoError(t, err)
		require.NotEmpty(t, pages, glob)
		for _, page := range pages {
			text, err := os.ReadFile(page)
			require.NoError(t, err)
			text = declared.ReplaceAll(text, nil) // an example declares the reader's test, not one of ours
			for _, stale := range staleNames(string(text), tests) {
				t.Errorf("%s: %s matches no test", page, stale)
			}
		}
	}
}

func TestStaleNamesAreFound(t *testing.T) {
	tests := map[string][]string{"a": {"TestOne", "TestTwo"}, "b": {"TestThree"}}
	for text, want := range map[string][]string{
		"`a.TestOne`, `TestTw*`, `go test ./a ./b -run 'One\\|Three'`": nil,
		"`TestOn`":                 {"TestOn"},
		"`go test ./gone`":         {"./gone"},
		"go test -run=One ./a ./b": {"./b"},
		"$(LONG) -skip Gone ./a":   {"Gone"},
		"SOME := TestOne$$|TestGone\n$(LONG) -run '$(SOME)' ./a": {"TestGone"},
	} {
		require.Equal(t, want, staleNames(text, tests), text)
	}
}

// staleNames returns the names, patterns and packages in a text that match no test.
func staleNames(text string, tests map[string][]string) (stale []string) {
	for _, m := range variable.FindAllStringSubmatch(text, -1) {
		text = strings.NewReplacer(m[0], "", "$("+m[1]+")", m[2]).Replace(text)
	}
	for _, m := range commanded.FindAllStringSubmatch(text, -1) {
		stale = append(stale, staleInCommand(strings.NewReplacer(`\|`, "|", "$$", "$").Replace(m[1]), tests)...)
	}
	all := slices.Concat(slices.Collect(maps.Values(tests))...)
	for _, m := range named.FindAllStringSubmatch(pattern.ReplaceAllString(text, ""), -1) {
		if !slices.ContainsFunc(all, func(x string) bool {
			return x == m[1] || (m[2] == "*" && strings.HasPrefix(x, m[1]))
		}) {
			stale = append(stale, m[0])
		}
	}
	return stale
}

// staleInCommand returns the packages in which a command runs nothing, and the
// alternatives of its patterns that match nothing in any of its packages.
func staleInCommand(command string, tests map[string][]string) (stale []string) {
	var alternatives, selecting, reached []string
	for _, m := range pattern.FindAllStringSubmatch(command, -1) {
		if m[1] == "-" || m[1] == "^$" { // benchmarks alone
			continue
		}
		top, _, _ := strings.Cut(m[1], "/")
		if strings.Contains(top, "(") {
			alternatives = append(alternatives, top)
		} else {
			alternatives = append(alternatives, strings.Split(top, "|")...)
		}
		if !strings.HasPrefix(m[0], "-skip") {
			selecting = append(selecting, top)
		}
	}
	for _, m := range ofPackage.FindAllStringSubmatch(command, -1) {
		var here []string
		for pkg, names := range tests {
			if pkg == m[1] || (m[2] != "" && strings.HasPrefix(pkg, m[1]+"/")) {
				here = append(here, names...)
			}
		}
		if !slices.ContainsFunc(here, regexp.MustCompile(strings.Join(selecting, "|")).MatchString) {
			stale = append(stale, m[0])
		}
		reached = append(reached, here...)
	}
	for _, a := range alternatives {
		if len(reached) > 0 && !slices.ContainsFunc(reached, regexp.MustCompile(a).MatchString) {
			stale = append(stale, a)
		}
	}
	return stale
}
