package archrules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// heavyLibraries lists libraries with many generic types, by the package that wraps them and the names that it imports.
var heavyLibraries = map[string][]string{
	"internal/radix": {"iradix"},
	"metadata/store": {"pebble", "sstable"},
}

// The compiler compiles a generic type again in each package that can reach it. Through a field of
// image.Image or store.DB, that would be most packages.
func TestExportedTypesHideHeavyLibraries(t *testing.T) {
	for _, f := range sources(t) {
		libraries := heavyLibraries[f.pkg]
		if len(libraries) == 0 || strings.HasSuffix(f.name, "_test.go") {
			continue
		}
		for _, name := range typesThatName(t, read(t, f), libraries) {
			t.Errorf(
				"%s/%s: the type %s names a type of %v; give the field the type any, and read it in a function that is not inlined",
				f.pkg,
				f.name,
				name,
				libraries,
			)
		}
	}
}

func TestTypesThatNameALibraryAreFound(t *testing.T) {
	require.Equal(t, []string{"DB"}, typesThatName(t, `package p
type DB struct{ dbs map[string]*pebble.DB }
type Hidden struct{ db any; at time.Time }
type scheduler struct{ db *pebble.DB }`, []string{"pebble"}))
}

// typesThatName returns the exported types whose definitions name one of the libraries.
func typesThatName(t *testing.T, source string, libraries []string) (names []string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
	require.NoError(t, err)
	for node := range ast.Preorder(file) {
		spec, ok := node.(*ast.TypeSpec)
		if !ok || !spec.Name.IsExported() {
			continue
		}
		for part := range ast.Preorder(spec.Type) {
			if id, ok := part.(*ast.Ident); ok && slices.Contains(libraries, id.Name) {
				names = append(names, spec.Name.Name)
				break
			}
		}
	}
	return names
}

// Every command and the table writer import these packages. None of them needs a database.
func TestClientPackagesDoNotLinkTheStore(t *testing.T) {
	imports := map[string][]string{}
	for _, f := range sources(t) {
		if !strings.HasSuffix(f.name, "_test.go") {
			imports[f.pkg] = append(imports[f.pkg], f.imports...)
		}
	}
	for _, start := range []string{"admin/client", "admin/output", "table"} {
		importer := map[string]string{}
		for queue := []string{start}; len(queue) > 0; queue = queue[1:] {
			for _, path := range imports[queue[0]] {
				pkg, ours := strings.CutPrefix(path, module)
				if ours && importer[pkg] == "" {
					importer[pkg] = queue[0]
					queue = append(queue, pkg)
				}
			}
		}
		require.NotEmpty(t, importer, start)
		require.Empty(t, importer["metadata/store"], "%s links metadata/store through this package", start)
	}
}
