package archrules

import (
	"regexp"
	"strings"
	"testing"
)

func TestCommandsPrintThroughTheEscapingWriters(t *testing.T) {
	direct := regexp.MustCompile(`fmt\.Print|os\.Std(out|err)`)
	// These hand the file on, or write only a line end.
	allowed := regexp.MustCompile(`NewEscapingWriter\(|progress\.|Std(out|err): |cmd\.Std(out|err)|WriteString\("\\n"\)`)
	commands := regexp.MustCompile(`^(cmd/.*|admin/.*|table)$`)
	for _, f := range sources(t) {
		if !commands.MatchString(f.pkg) || f.pkg == "admin/progress" || strings.HasSuffix(f.name, "_test.go") {
			continue
		}
		for i, line := range strings.Split(read(t, f), "\n") {
			if direct.MatchString(line) && !allowed.MatchString(line) {
				t.Errorf("%s/%s:%d prints without escaping: use output.Stdout or output.Stderr", f.pkg, f.name, i+1)
			}
		}
	}
}
