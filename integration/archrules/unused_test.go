package archrules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// libraryMethods are the names that a library calls on any type that has them.
var libraryMethods = map[string]string{
	"Less":             "container/heap",
	"Swap":             "container/heap",
	"Push":             "container/heap",
	"Pop":              "container/heap",
	"Is":               "errors",
	"Unwrap":           "errors",
	"Network":          "net.Addr",
	"MarshalJSON":      "encoding/json",
	"MarshalText":      "encoding/json",
	"UnmarshalJSON":    "encoding/json",
	"UnmarshalText":    "encoding/json",
	"Collect":          "Prometheus",
	"Unregister":       "Prometheus",
	"OnBrokerThrottle": "a hook of franz-go",
}

// libraryTypes exist to implement a library's interface, and the library calls their methods.
var libraryTypes = map[string][]string{
	// Raft
	"metadata/quorum": {"fsm", "fsmSnapshot", "logStore", "raftLogger", "transport"},
	// Pebble
	"metadata/store": {
		"fsAdapter", "bulkFile", "dir", "file", "fileInfo", "compactionGrant", "logFile", "logger", "compactionScheduler",
	},
	// minio-go
	"tiering/objstore/minio": {"sdkProvider"},
	// Iceberg and Parquet
	"table/warehouse": {"reader", "ranges", "openFile", "buffer"},
}

// TestExportedMethodsAreUsed finds what deadcode cannot: templates call methods by
// reflection, so deadcode counts every exported method as reachable. The test goes by
// names, and misses a dead method that shares its name with a live method or field.
func TestExportedMethodsAreUsed(t *testing.T) {
	declared, used := map[string]bool{}, map[string]bool{}
	for pkg, files := range product(t) {
		for _, f := range files {
			file, err := parser.ParseFile(token.NewFileSet(), filepath.Join("../..", pkg, f.name), nil,
				parser.SkipObjectResolution)
			require.NoError(t, err)
			for name := range functionsOf(file) {
				declared[pkg+"."+name] = true
			}
			maps.Copy(used, selectedIn(file, f.imports))
		}
	}
	maps.Copy(used, namedInTemplates(t))
	kept := keptNames(t)
	for _, name := range slices.Sorted(maps.Keys(declared)) {
		parts := strings.Split(name, ".")
		if len(parts) != 3 || kept[name] {
			continue
		}
		pkg, receiver, method := parts[0], parts[1], parts[2]
		if ast.IsExported(method) && !used[method] && libraryMethods[method] == "" &&
			!slices.Contains(libraryTypes[pkg], receiver) {
			t.Errorf("the product never calls %s: delete it, and let its tests call what the product calls", name)
		}
	}
	for name := range kept {
		if !declared[name] {
			t.Errorf("kept.txt names %s, which is gone", name)
		}
	}
}

// product returns the files of the packages that the binaries import, for all systems and tags.
func product(t *testing.T) map[string][]sourceFile {
	all := map[string][]sourceFile{}
	for _, f := range sources(t) {
		if !strings.HasSuffix(f.name, "_test.go") {
			all[f.pkg] = append(all[f.pkg], f)
		}
	}
	reached := map[string][]sourceFile{}
	var visit func(pkg string)
	visit = func(pkg string) {
		reached[pkg] = all[pkg]
		for _, f := range all[pkg] {
			for _, i := range f.imports {
				if ours, ok := strings.CutPrefix(i, module); ok && reached[ours] == nil {
					visit(ours)
				}
			}
		}
	}
	visit("cmd/strandline")
	visit("table")
	require.Contains(t, reached, "broker/partition")
	return reached
}

// functionsOf returns the functions of a file as Name, and its methods as Type.Name.
func functionsOf(file *ast.File) map[string]bool {
	names := map[string]bool{}
	for _, d := range file.Decls {
		fn, ok := d.(*ast.FuncDecl)
		if !ok {
			continue
		}
		receiver := ""
		if fn.Recv != nil {
			for n := range ast.Preorder(fn.Recv.List[0].Type) {
				if id, ok := n.(*ast.Ident); ok {
					receiver = id.Name + "."
					break
				}
			}
		}
		names[receiver+fn.Name.Name] = true
	}
	return names
}

// selectedIn returns each Name of an x.Name in a file, except where x is a package of
// the standard library: strings.Split is no use of a method Split.
func selectedIn(file *ast.File, imports []string) map[string]bool {
	standard := map[string]bool{}
	for _, i := range imports {
		if !strings.Contains(i, ".") && !strings.HasPrefix(i, module) {
			standard[path.Base(i)] = true
		}
	}
	names := map[string]bool{}
	for n := range ast.Preorder(file) {
		if s, ok := n.(*ast.SelectorExpr); ok {
			if x, ok := s.X.(*ast.Ident); !ok || !standard[x.Name] {
				names[s.Sel.Name] = true
			}
		}
	}
	return names
}

var (
	templateAction = regexp.MustCompile(`(?s)\{\{.*?\}\}`)
	templateName   = regexp.MustCompile(`\.([A-Z]\w*)`)
)

// namedInTemplates returns the fields and methods that the console's pages name.
func namedInTemplates(t *testing.T) map[string]bool {
	names := map[string]bool{}
	require.NoError(t, filepath.WalkDir("../../server", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".html" {
			return err
		}
		text, err := os.ReadFile(name)
		for _, action := range templateAction.FindAll(text, -1) {
			for _, m := range templateName.FindAllSubmatch(action, -1) {
				names[string(m[1])] = true
			}
		}
		return err
	}))
	return names
}

// keptNames reads kept.txt, which the Makefile also holds against the output of deadcode.
func keptNames(t *testing.T) map[string]bool {
	text, err := os.ReadFile("kept.txt")
	require.NoError(t, err)
	names := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" {
			require.Greater(t, len(words), 1, "kept.txt gives no reason for %s", words[0])
			names[words[0]] = true
		}
	}
	return names
}
