package archrules

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	reportPrefixes = strings.Fields("WI PR FE LO RT TI GR TX CO RP AD OP SE")
	// A test's name has the id without its hyphen.
	citedReport = regexp.MustCompile(`\b(?:Test)?(` + strings.Join(reportPrefixes, "|") + `)-?(\d\d)(?:\b|_)`)
	reportRow   = regexp.MustCompile(`(?m)^\| (\w\w-\d\d) \| [^|]+ \| \[.+\]\(https://.+\) \|$`)
)

// citations returns the matches of citedReport. That expression is slow, so it reads only
// the lines that have one of the prefixes.
func citations(source string) (matches [][]string) {
	for line := range strings.Lines(source) {
		if slices.ContainsFunc(reportPrefixes, func(p string) bool { return strings.Contains(line, p) }) {
			matches = append(matches, citedReport.FindAllStringSubmatch(line, -1)...)
		}
	}
	return matches
}

func TestCitedReportsHaveARow(t *testing.T) {
	table, err := os.ReadFile("../reports.md")
	require.NoError(t, err)
	cited := map[string]bool{}
	for _, m := range reportRow.FindAllStringSubmatch(string(table), -1) {
		require.NotContains(t, cited, m[1], "integration/reports.md has the id twice")
		cited[m[1]] = false
	}
	for _, f := range sources(t) {
		for _, m := range citations(read(t, f)) {
			id := m[1] + "-" + m[2]
			if _, listed := cited[id]; !listed {
				t.Errorf("%s/%s cites %s: add its symptom and source to integration/reports.md", f.pkg, f.name, id)
			}
			cited[id] = true
		}
	}
	for id, ok := range cited {
		if !ok {
			t.Errorf("no test cites %s: remove its row from integration/reports.md", id)
		}
	}
}
