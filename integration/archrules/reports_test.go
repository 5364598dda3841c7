package archrules

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	// A test's name has the id without its hyphen.
	citedReport = regexp.MustCompile(`\b(?:Test)?(WI|PR|FE|LO|RT|TI|GR|TX|CO|RP|AD|OP|SE)-?(\d\d)(?:\b|_)`)
	reportRow   = regexp.MustCompile(`(?m)^\| (\w\w-\d\d) \| [^|]+ \| \[.+\]\(https://.+\) \|$`)
)

func TestCitedReportsHaveARow(t *testing.T) {
	table, err := os.ReadFile("../reports.md")
	require.NoError(t, err)
	cited := map[string]bool{}
	for _, m := range reportRow.FindAllStringSubmatch(string(table), -1) {
		require.NotContains(t, cited, m[1], "integration/reports.md has the id twice")
		cited[m[1]] = false
	}
	for _, f := range sources(t) {
		for _, m := range citedReport.FindAllStringSubmatch(read(t, f), -1) {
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
