package main

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/scanner"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// A changedTest is a test that was added or changed since some commit.
type changedTest struct {
	dir, file, name string
	indirect        bool // its own code is the same, but it uses a helper or table of its package that has changed
}

// releaseRow matches a row of the table of releases that has a commit.
var releaseRow = regexp.MustCompile(`(?m)^\| [0-9.]+ \| [0-9]+ \| ([0-9a-f]{7,40}) \|`)

// lastRelease returns the newest commit in the table of releases. A clone may have no tags.
func lastRelease(root string) (commit string, _ error) {
	page, err := os.ReadFile(filepath.Join(root, "docs", "upgrading.md"))
	if err != nil {
		return "", err
	}
	rows := releaseRow.FindAllSubmatch(page, -1)
	if len(rows) == 0 {
		return "", errors.New("docs/upgrading.md names no release's commit; set SINCE=COMMIT")
	}
	return string(rows[len(rows)-1][1]), nil
}

// changedSince compares the working tree, with its untracked files, to a commit.
func changedSince(commit string) ([]changedTest, error) {
	before, err := earlierSources(commit)
	if err != nil {
		return nil, err
	}
	var tests []changedTest
	for _, dir := range slices.Sorted(maps.Keys(before)) {
		if slices.Contains(strings.Split(dir, "/"), "testdata") {
			continue
		}
		now, err := testSources(dir)
		if err != nil {
			return nil, err
		}
		earlier := maps.Clone(now)
		maps.Copy(earlier, before[dir])
		found, err := changedTests(earlier, now)
		if err != nil {
			return nil, err
		}
		tests = append(tests, found...)
	}
	return tests, nil
}

// sources holds the test files of one folder, by path. A file that does not exist is nil.
type sources map[string][]byte

// earlierSources returns, by folder, what the commit has for each test file that differs from it.
func earlierSources(commit string) (map[string]sources, error) {
	const testFiles = "*_test.go"
	differing, err := git("diff", "-z", "--name-only", "--no-renames", "--relative", commit, "--", testFiles)
	if err != nil {
		return nil, err
	}
	untracked, err := git("ls-files", "-z", "--others", "--exclude-standard", "--", testFiles)
	if err != nil {
		return nil, err
	}
	listing, err := git("ls-tree", "-z", "-r", "--name-only", commit)
	if err != nil {
		return nil, err
	}
	inCommit := paths(listing)
	folders := map[string]sources{}
	for _, path := range slices.Concat(paths(differing), paths(untracked)) {
		var source []byte
		if slices.Contains(inCommit, path) {
			if source, err = git("cat-file", "blob", commit+":./"+path); err != nil {
				return nil, err
			}
		}
		dir := filepath.Dir(path)
		if folders[dir] == nil {
			folders[dir] = sources{}
		}
		folders[dir][path] = source
	}
	return folders, nil
}

func git(args ...string) ([]byte, error) {
	var complaint bytes.Buffer
	cmd := exec.Command("git", args...)
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("git %s: %w: %s", args[0], err, bytes.TrimSpace(complaint.Bytes()))
	}
	return out, nil
}

// paths splits what git prints with -z.
func paths(listing []byte) []string {
	return strings.FieldsFunc(string(listing), func(r rune) bool { return r == 0 })
}

func testSources(dir string) (sources, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		return nil, err
	}
	found := sources{}
	for _, path := range files {
		if found[path], err = os.ReadFile(path); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// changedTests compares two versions of a package's test files. A new comment, layout or file does not change a test.
func changedTests(before, now sources) ([]changedTest, error) {
	earlier, err := before.declarations()
	if err != nil {
		return nil, err
	}
	current, err := now.declarations()
	if err != nil {
		return nil, err
	}
	known := map[string]bool{}
	for _, d := range earlier {
		known[d.code] = true
	}
	var changed []string
	users := map[string][]string{}
	for _, d := range current {
		if !known[d.code] {
			changed = append(changed, d.name)
		}
		for _, name := range d.uses {
			users[name] = append(users[name], d.name)
		}
	}
	reached := withUsers(changed, users)
	reachesAll := slices.Contains(reached, "TestMain") || slices.Contains(reached, "init")
	var tests []changedTest
	for _, d := range current {
		if d.isTest && (reachesAll || slices.Contains(reached, d.name)) {
			tests = append(tests, changedTest{
				dir:      filepath.Dir(d.file),
				file:     filepath.Base(d.file),
				name:     d.name,
				indirect: known[d.code],
			})
		}
	}
	return tests, nil
}

// A declaration is a function, method, type, variable or constant at the top of a file.
type declaration struct {
	file, name string
	code       string // its tokens
	uses       []string
	isTest     bool
}

// testName matches the functions that go test runs, and TestMain.
var testName = regexp.MustCompile(`^(Test|Fuzz)($|\P{Ll})`)

func (s sources) declarations() (found []declaration, _ error) {
	for _, path := range slices.Sorted(maps.Keys(s)) {
		if s[path] == nil {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, s[path], parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		add := func(name string, node ast.Node, isTest bool) {
			code := tokens(s[path][node.Pos()-file.FileStart : node.End()-file.FileStart])
			found = append(found, declaration{file: path, name: name, code: code, uses: namesIn(node), isTest: isTest})
		}
		for _, decl := range file.Decls {
			switch d := decl.(type) {
			case *ast.FuncDecl:
				name := d.Name.Name
				add(name, d, d.Recv == nil && name != "TestMain" && testName.MatchString(name))
			case *ast.GenDecl:
				for _, spec := range d.Specs {
					for _, name := range declaredBy(spec) {
						add(name, spec, false)
					}
				}
			}
		}
	}
	return found, nil
}

func declaredBy(spec ast.Spec) (names []string) {
	switch s := spec.(type) {
	case *ast.TypeSpec:
		names = append(names, s.Name.Name)
	case *ast.ValueSpec:
		for _, id := range s.Names {
			if id.Name != "_" {
				names = append(names, id.Name)
			}
		}
	}
	return names
}

// tokens returns code without its comments, and without the separators that depend on its line breaks.
func tokens(code []byte) string {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(code)), code, nil, 0)
	var text strings.Builder
	for {
		_, kind, literal := s.Scan()
		switch kind {
		case token.EOF:
			return text.String()
		case token.COMMA, token.SEMICOLON:
		default:
			fmt.Fprintln(&text, kind, literal)
		}
	}
}
