package archrules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// A reader takes an if header for a test, and overlooks anything else that it does.
func TestIfHeadersSetOnlyWhatTheyTest(t *testing.T) {
	for _, f := range sources(t) {
		for _, line := range foldedIfHeaders(t, read(t, f)) {
			t.Errorf(
				"%s/%s:%d: the condition names nothing that the statement before it sets; give the statement its own line",
				f.pkg, f.name, line)
		}
	}
}

func TestFoldedIfHeadersAreFound(t *testing.T) {
	require.Equal(t, []int{4, 5, 6, 7}, foldedIfHeaders(t, `package p
func f() {
	if v, ok := m[k]; !ok {}
	if c.from = nil; c.isDue() {}
	if slices.Sort(ids); len(ids) > 0 {}
	if c.count++; c.full {}
	if a {} else if err := g(); b {}
	if c.count++; c.count > limit {}
	if m[k] = g(); m[k].ok {}
}`))
}

// foldedIfHeaders returns the lines of the if statements whose condition names nothing that their first statement sets.
func foldedIfHeaders(t *testing.T, source string) (lines []int) {
	t.Helper()
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, "", source, parser.SkipObjectResolution)
	require.NoError(t, err)
	for node := range ast.Preorder(file) {
		s, ok := node.(*ast.IfStmt)
		if ok && s.Init != nil && !namesAny(s.Cond, targetsOf(s.Init)) {
			lines = append(lines, positions.Position(s.Pos()).Line)
		}
	}
	return lines
}

// targetsOf returns the expressions that a statement sets, as text.
func targetsOf(s ast.Stmt) (targets []string) {
	switch s := s.(type) {
	case *ast.AssignStmt:
		for _, target := range s.Lhs {
			targets = append(targets, types.ExprString(target))
		}
	case *ast.IncDecStmt:
		targets = append(targets, types.ExprString(s.X))
	}
	return targets
}

func namesAny(condition ast.Expr, targets []string) bool {
	for node := range ast.Preorder(condition) {
		if e, ok := node.(ast.Expr); ok && slices.Contains(targets, types.ExprString(e)) {
			return true
		}
	}
	return false
}
