package archrules

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// heavyLibraries lists libraries with many generic types, by the package that wraps them.
var heavyLibraries = map[string]string{
	"internal/radix": "github.com/hashicorp/go-immutable-radix/",
	"metadata/store": "github.com/cockroachdb/",
}

// The compiler compiles a generic type again in each package that can reach it through a field, a signature or an
// inlined function. Through image.Image or store.DB, that would be most packages.
func TestImportersDoNotCompileHeavyLibrariesAgain(t *testing.T) {
	for wrapper, library := range heavyLibraries {
		require.Positive(t, compiledFunctionsOf(t, library, wrapper), "the count does not find %s", library)
		importers := map[string]bool{}
		for _, f := range sources(t) {
			if !strings.HasSuffix(f.name, "_test.go") && slices.Contains(f.imports, module+wrapper) {
				importers[f.pkg] = true
			}
		}
		require.NotEmpty(t, importers, wrapper)
		for pkg := range importers {
			if n := compiledFunctionsOf(t, library, pkg); n > 0 {
				t.Errorf("%s compiles %d functions of %s again; in %s, give fields the type any, and read them "+
					"only in functions that are not inlined", pkg, n, library, wrapper)
			}
		}
	}
}

// compiledFunctionsOf counts a library's functions in the compiled form of one of our packages.
func compiledFunctionsOf(t *testing.T, library, pkg string) (count int) {
	t.Helper()
	archive := goOutput(t, "list", "-export", "-f", "{{.Export}}", module+pkg)
	for symbol := range strings.Lines(goOutput(t, "tool", "nm", archive)) {
		if strings.Contains(symbol, " T "+library) {
			count++
		}
	}
	return count
}

func goOutput(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.Command("go", args...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	require.NoError(t, err, "go %v", args)
	return strings.TrimSpace(string(out))
}

// Every command and the table writer import these packages. None of them needs a database or a broker.
func TestClientPackagesDoNotLinkTheServer(t *testing.T) {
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
		for _, needless := range []string{"metadata/store", "broker/api", "broker/partition"} {
			require.Empty(t, importer[needless], "%s links %s through this package", start, needless)
		}
	}
}
