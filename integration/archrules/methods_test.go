package archrules

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// methodsMax caps the methods of a type in product code. The cap on a file's length
// does not show a type that spreads over many files.
const methodsMax = 90

// largeTypes lists the types above methodsMax with their exact numbers of methods.
// Lower a number or delete a row when a type shrinks. Never raise one or add one.
var largeTypes = map[string]int{
	"broker/api.Handler":             157,
	"broker/partition.Partition":     194,
	"broker/replicas.Manager":        94,
	"broker/storage/locallog.Log":    154,
	"metadata/controller.Controller": 122,
	"metadata/node.Node":             111,
}

// countMethods adds the methods that a file declares to counts, by package and type.
func countMethods(t *testing.T, counts map[string]int, pkg, source string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), pkg, source, parser.SkipObjectResolution)
	require.NoError(t, err)
	for _, decl := range file.Decls {
		if fn, ok := decl.(*ast.FuncDecl); ok && fn.Recv != nil {
			name, _, _ := strings.Cut(types.ExprString(fn.Recv.List[0].Type), "[")
			counts[pkg+"."+strings.Trim(name, "(*)")]++
		}
	}
}

// methodFaults compares the counted methods with the cap and its exceptions.
func methodFaults(counts, listed map[string]int, limit int) (faults []string) {
	for name, n := range counts {
		if most := max(limit, listed[name]); n > most {
			faults = append(faults, fmt.Sprintf("%s has %d methods, more than %d: give the new work a type of its own", name, n, most))
		}
	}
	for name, was := range listed {
		switch n := counts[name]; {
		case n <= limit:
			faults = append(faults, fmt.Sprintf("%s has %d methods: delete its row in largeTypes", name, n))
		case n < was:
			faults = append(faults, fmt.Sprintf("%s has %d methods: lower its row in largeTypes from %d", name, n, was))
		}
	}
	slices.Sort(faults)
	return faults
}

func TestLargeTypesOnlyShrink(t *testing.T) {
	counts := map[string]int{}
	for _, f := range sources(t) {
		if !strings.HasSuffix(f.name, "_test.go") && !strings.HasPrefix(f.pkg, "integration/") {
			countMethods(t, counts, f.pkg, read(t, f))
		}
	}
	for _, fault := range methodFaults(counts, largeTypes, methodsMax) {
		t.Error(fault)
	}
}

func TestMethodsAreCountedForEveryKindOfReceiver(t *testing.T) {
	counts := map[string]int{}
	countMethods(t, counts, "p", "package p; func (a A) f() {}; func (*A) g() {}; func free() {}; func (b *B[K, V]) f() {}")
	countMethods(t, counts, "p", "package p; func (a (*A)) h() {}; func (B[_, _]) g() {}")
	countMethods(t, counts, "q", "package q; func (A) f() {}")
	require.Equal(t, map[string]int{"p.A": 3, "p.B": 2, "q.A": 1}, counts)
}

func TestMethodFaultsAreFound(t *testing.T) {
	counts := map[string]int{"atCap": 3, "unlisted": 4, "same": 6, "grown": 7, "fallen": 5, "small": 3}
	listed := map[string]int{"same": 6, "grown": 6, "fallen": 6, "small": 6, "gone": 6}
	require.Equal(t, []string{
		"fallen has 5 methods: lower its row in largeTypes from 6",
		"gone has 0 methods: delete its row in largeTypes",
		"grown has 7 methods, more than 6: give the new work a type of its own",
		"small has 3 methods: delete its row in largeTypes",
		"unlisted has 4 methods, more than 3: give the new work a type of its own",
	}, methodFaults(counts, listed, 3))
}
