package archrules

import (
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

var citedPage = regexp.MustCompile(`[\w./-]+\.md\b`)

// commentFaults lists the comments of a Go file that cite a missing page. Such a page
// exists neither from the tree's root nor from the file's folder.
func commentFaults(t *testing.T, tree fs.FS, name string) (faults []string) {
	t.Helper()
	source, err := fs.ReadFile(tree, name)
	require.NoError(t, err)
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, source, parser.ParseComments|parser.SkipObjectResolution)
	require.NoError(t, err)
	exists := func(page string) bool {
		_, err := fs.Stat(tree, page)
		return err == nil
	}
	for _, group := range file.Comments {
		for _, c := range group.List {
			line := positions.Position(c.Pos()).Line
			for _, page := range citedPage.FindAllString(c.Text, -1) {
				if !exists(page) && !exists(path.Join(path.Dir(name), page)) {
					faults = append(faults, fmt.Sprintf("%s:%d: %s is not a page of this project", name, line, page))
				}
			}
		}
	}
	return faults
}

func TestCommentsCiteExistingPages(t *testing.T) {
	tree := os.DirFS("../..")
	for _, f := range sources(t) {
		for _, fault := range commentFaults(t, tree, path.Join(f.pkg, f.name)) {
			t.Error(fault)
		}
	}
}

func TestCommentFaultsAreFound(t *testing.T) {
	tree := fstest.MapFS{
		"docs/a.md":   {},
		"p/FORMAT.md": {},
		"p/p.go": {Data: []byte(`package p
// Whoever holds the lock writes.
var s = "// somebody" // the whole file, whose format is in FORMAT.md and docs/a.md
var f func() /* nil: nobody; see plan.md */
`)},
	}
	require.Equal(t, []string{
		`p/p.go:4: plan.md is not a page of this project`,
	}, commentFaults(t, tree, "p/p.go"))
}
