package archrules

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// partMethodsMax bounds the methods that one part of a partition declares.
const partMethodsMax = 100

// The package comment of broker/partition has a table of its parts, and one of its locks.
func TestEachPartOfAPartitionKeepsToItsOwn(t *testing.T) {
	var files []string
	for _, f := range sources(t) {
		if f.pkg == "broker/partition" && !strings.HasSuffix(f.name, "_test.go") {
			files = append(files, read(t, f))
		}
	}
	for _, fault := range ownershipFaults(t, partMethodsMax, files...) {
		t.Errorf("broker/partition: %s; see the tables in its doc.go", fault)
	}
}

func TestOwnershipFaultsAreFound(t *testing.T) {
	const sound = `// Package p has tables.
//
//	type       job
//	committer  commits
//	Partition  writes
//
// And:
//
//	lock     taken by
//	writeMu  Partition, Writer
//	mu       committer
package p
type committer struct{ mu struct{ sync.Mutex; end int } }
type Partition struct{ committer; writeMu disk.Mutex }
func (c *committer) commit() { c.mu.Lock(); _ = Status{Partition: c.cfg.Partition} }
func (p *Partition) write() { p.writeMu.Lock(); p.commit() }
func (w Writer) write() { w.p.writeMu.Lock() }
`
	require.Empty(t, ownershipFaults(t, 2, sound))
	for added, want := range map[string]string{
		"func (p *Partition) f() { p.mu.Lock() }":               "Partition.f uses the lock mu",
		"func (p *Partition) f() int { return p.mu.end }":       "Partition.f uses the lock mu",
		"func (c *committer) f() { go func() { x.writeMu }() }": "committer.f uses the lock writeMu",
		"func f(c *committer) sync.Locker { return &c.mu }":     "f uses the lock mu",
		"func (c *committer) f(p *Partition) {}":                "committer.f refers to Partition",
		"type other struct{ extra sync.RWMutex }":               "the lock extra is not listed",
		"func (*committer) f() {}; func (committer) g() {}":     "committer has 3 methods, more than 2",
	} {
		require.Equal(t, []string{want}, ownershipFaults(t, 2, sound, "package p; "+added), added)
	}
	for _, c := range []struct{ old, new, want string }{
		{"struct{ mu", "struct{ p *Partition; mu", "committer refers to Partition"},
		{"w.p.writeMu.Lock()", "", "Writer is listed for the lock writeMu, but does not use it"},
		{"committer  commits", "renamed    commits", "the part renamed has no methods"},
	} {
		require.Equal(t, []string{c.want}, ownershipFaults(t, 2, strings.Replace(sound, c.old, c.new, 1)))
	}
}

// ownershipFaults holds the files of a package against the tables in its package comment. It goes by names: any
// x.mu counts as a use of the lock mu.
func ownershipFaults(t *testing.T, methodsMax int, sources ...string) (faults []string) {
	t.Helper()
	var comment string
	var all []declaration
	for _, source := range sources {
		file, err := parser.ParseFile(token.NewFileSet(), "", source, parser.ParseComments|parser.SkipObjectResolution)
		require.NoError(t, err)
		comment += file.Doc.Text()
		all = append(all, declarationsOf(file)...)
	}
	parts, locks := commentTable(comment, "type"), commentTable(comment, "lock")
	require.NotEmpty(t, parts)
	require.NotEmpty(t, locks)
	return append(lockFaults(all, locks), partFaults(all, parts, methodsMax)...)
}

// commentTable returns the rows of the indented table whose heading starts with a word. It maps each row's first word
// to its other words.
func commentTable(comment, heading string) map[string][]string {
	rows := map[string][]string{}
	_, text, _ := strings.Cut(comment, "\n\t"+heading+" ")
	for _, line := range strings.Split(text, "\n")[1:] {
		words := strings.Fields(strings.ReplaceAll(line, ",", " "))
		if len(words) == 0 {
			break
		}
		rows[words[0]] = words[1:]
	}
	return rows
}

// declaration is a top-level function, method, type, variable or constant.
type declaration struct {
	name   string
	owner  string // a method's receiver, or the type itself
	method bool
	node   ast.Node
}

func declarationsOf(file *ast.File) (all []declaration) {
	for _, d := range file.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			if d.Recv == nil {
				all = append(all, declaration{name: d.Name.Name, node: d})
				continue
			}
			receiver := strings.TrimPrefix(types.ExprString(d.Recv.List[0].Type), "*")
			all = append(all, declaration{name: receiver + "." + d.Name.Name, owner: receiver, method: true, node: d})
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				switch spec := spec.(type) {
				case *ast.TypeSpec:
					all = append(all, declaration{name: spec.Name.Name, owner: spec.Name.Name, node: spec})
				case *ast.ValueSpec:
					all = append(all, declaration{name: spec.Names[0].Name, node: spec})
				}
			}
		}
	}
	return all
}

// lockFaults takes the types that may use each lock.
func lockFaults(all []declaration, locks map[string][]string) (faults []string) {
	users := map[string][]string{}
	for _, d := range all {
		for node := range ast.Preorder(d.node) {
			if s, ok := node.(*ast.SelectorExpr); ok && locks[s.Sel.Name] != nil {
				users[s.Sel.Name] = append(users[s.Sel.Name], d.owner)
				if !slices.Contains(locks[s.Sel.Name], d.owner) {
					faults = append(faults, fmt.Sprintf("%s uses the lock %s", d.name, s.Sel.Name))
				}
			}
			for _, name := range declaredLocks(node) {
				if locks[name] == nil {
					faults = append(faults, fmt.Sprintf("the lock %s is not listed", name))
				}
			}
		}
	}
	for _, lock := range slices.Sorted(maps.Keys(locks)) {
		for _, owner := range locks[lock] {
			if !slices.Contains(users[lock], owner) {
				faults = append(faults, fmt.Sprintf("%s is listed for the lock %s, but does not use it", owner, lock))
			}
		}
	}
	return slices.Compact(faults)
}

// declaredLocks returns the names of a field whose type is a mutex, or a literal struct with one.
func declaredLocks(node ast.Node) (names []string) {
	if field, ok := node.(*ast.Field); ok && strings.Contains(types.ExprString(field.Type), "Mutex") {
		for _, name := range field.Names {
			names = append(names, name.Name)
		}
	}
	return names
}

func partFaults(all []declaration, parts map[string][]string, methodsMax int) (faults []string) {
	methods := map[string]int{}
	for _, d := range all {
		if d.method {
			methods[d.owner]++
		}
		if parts[d.owner] != nil && d.owner != "Partition" && namesType(d.node, "Partition") {
			faults = append(faults, d.name+" refers to Partition")
		}
	}
	for _, part := range slices.Sorted(maps.Keys(parts)) {
		switch n := methods[part]; {
		case n == 0:
			faults = append(faults, fmt.Sprintf("the part %s has no methods", part))
		case n > methodsMax:
			faults = append(faults, fmt.Sprintf("%s has %d methods, more than %d", part, n, methodsMax))
		}
	}
	return faults
}

// namesType reports whether a name occurs other than as a field in x.name or in a literal.
func namesType(root ast.Node, name string) bool {
	fields := map[ast.Node]bool{}
	for node := range ast.Preorder(root) {
		switch node := node.(type) {
		case *ast.SelectorExpr:
			fields[node.Sel] = true
		case *ast.KeyValueExpr:
			fields[node.Key] = true
		case *ast.Ident:
			if node.Name == name && !fields[node] {
				return true
			}
		}
	}
	return false
}
