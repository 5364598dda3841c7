package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
)

// A longGroup is the share of the set long that one part of make test-release runs. A release can then leave out
// the costly tests whose subject has not changed.
type longGroup string

const (
	mainGroup   longGroup = ""       // make release-long
	deployGroup longGroup = "deploy" // make release-deploy
)

// groupOf returns the group of a package's long tests. pkg is an import path.
func groupOf(pkg string) longGroup {
	if pkg == module+deployPackage {
		return deployGroup
	}
	return mainGroup
}

// testsIn returns the group's tests in a package.
func (g longGroup) testsIn(p listed) ([]string, error) {
	if groupOf(p.ImportPath) != g {
		return nil, nil
	}
	return findLongOnly(p.testFiles())
}

// findLongOnly returns the tests of a package that call kit.OnlyLong or kit.AllCases, directly or through the
// package's own helpers. It follows helpers by name alone. So it may return too many tests, which only costs time.
func findLongOnly(testFiles []string) (tests []string, _ error) {
	callers := map[string][]string{} // by the name of the called function
	for _, path := range testFiles {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, decl := range file.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok {
				for _, name := range namesIn(fn) {
					callers[name] = append(callers[name], fn.Name.Name)
				}
			}
		}
	}
	reached := withUsers([]string{"OnlyLong", "AllCases"}, callers)
	tests = slices.DeleteFunc(reached, func(name string) bool { return !strings.HasPrefix(name, "Test") })
	slices.Sort(tests)
	return tests, nil
}

// withUsers returns the names, and those of everything that uses one of them, directly or not.
func withUsers(names []string, users map[string][]string) []string {
	reached := slices.Clone(names)
	for i := 0; i < len(reached); i++ {
		for _, user := range users[reached[i]] {
			if !slices.Contains(reached, user) {
				reached = append(reached, user)
			}
		}
	}
	return reached
}

// namesIn returns every identifier of a declaration. A helper may be called, or be passed to t.Run.
func namesIn(decl ast.Node) (names []string) {
	ast.Inspect(decl, func(n ast.Node) bool {
		if id, ok := n.(*ast.Ident); ok {
			names = append(names, id.Name)
		}
		return true
	})
	return names
}
