package archrules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A receive from time.After is a sleep, unless it is a case of a select.
func TestNoBareTimersInTests(t *testing.T) {
	importsSynctest := func(f sourceFile) bool { return slices.Contains(f.imports, "testing/synctest") }
	hasFakeClock := map[string]bool{}
	for _, f := range sources(t) {
		hasFakeClock[f.pkg] = hasFakeClock[f.pkg] || importsSynctest(f)
	}
	for _, f := range sources(t) {
		// Unit tests often get their fake clock from a helper in another file. Integration tests mostly have a real one.
		isUnitTest := !slices.Contains(strings.Split(f.pkg, "/"), "integration")
		if !strings.HasSuffix(f.name, "_test.go") || importsSynctest(f) || (isUnitTest && hasFakeClock[f.pkg]) {
			continue
		}
		for _, line := range bareTimers(t, read(t, f)) {
			t.Errorf(
				"%s/%s:%d sleeps: wait for the result, use testing/synctest, or pace with kit.Pause",
				f.pkg,
				f.name,
				line,
			)
		}
	}
}

func TestBareTimersAreFound(t *testing.T) {
	require.Equal(t, []int{3, 4, 8}, bareTimers(t, `package p
func f() {
	<-time.After(d)
	for ; ; <-time.After(d) {}
	select {
	case <-done:
	case <-time.After(d):
		<-time.After(d)
	case at := <-time.After(d):
	}
}`))
}

// bareTimers returns the lines of the statements that only receive from time.After, apart from the cases of a select.
func bareTimers(t *testing.T, source string) (lines []int) {
	t.Helper()
	if !strings.Contains(source, "time.After(") {
		return nil
	}
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, "", source, parser.SkipObjectResolution)
	require.NoError(t, err)
	isCase := map[ast.Stmt]bool{}
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.CommClause:
			isCase[n.Comm] = true
		case *ast.ExprStmt:
			if !isCase[n] && strings.HasPrefix(types.ExprString(n.X), "<-time.After(") {
				lines = append(lines, positions.Position(n.Pos()).Line)
			}
		}
	}
	return lines
}
