package archrules

import (
	"fmt"
	"go/scanner"
	"go/token"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	labelPattern = `[A-Z][1-9]\d?\b`
	// sharedLabelsPage defines the labels that start with I, which every package cites without a name.
	sharedLabelsPage = "docs/architecture.md"
)

var (
	// A definition starts an item of a list or of an indented block in a doc.go, or a row of sharedLabelsPage.
	labelDefinition = regexp.MustCompile(`(?m)^(?:// +- |//\t|\| )(` + labelPattern + `)`)
	labelList       = regexp.MustCompile(`\b` + labelPattern + `(?:(?:,|,?\s+(?:and|or|to))\s+` + labelPattern + `)*`)
	oneLabel        = regexp.MustCompile(labelPattern)
	wordBeforeLabel = regexp.MustCompile(`(\(?)\b([a-z][a-z0-9/]*)\s+$`)
	// A message of a test cites a label at its start, or in brackets.
	labelInMessage = regexp.MustCompile(`^"(?:[a-z/]+ )?` + labelPattern + `[":,]|^".*[( ]` + labelPattern + `\)`)
	// Three object stores, a codec and a garbage collector have names that look like labels.
	productNames = regexp.MustCompile(`^(?:S3\b|[BR]2\s+buckets|S2\s+extensions|G1\s+regions)`)
)

// labelIndex holds the labels that each package, and sharedLabelsPage, defines.
type labelIndex map[string][]string

// define adds the labels that a file defines, and lists those that it defines twice.
func (l labelIndex) define(name, text string) (faults []string) {
	owner := name
	if path.Base(name) == "doc.go" {
		owner = path.Dir(name)
	} else if name != sharedLabelsPage {
		return nil
	}
	for _, m := range labelDefinition.FindAllStringSubmatch(text, -1) {
		if slices.Contains(l[owner], m[1]) {
			faults = append(faults, fmt.Sprintf("%s: %s is defined twice", name, m[1]))
		}
		l[owner] = append(l[owner], m[1])
	}
	return faults
}

// packagesNamed returns the packages with labels whose path ends in name.
func (l labelIndex) packagesNamed(name string) (found []string) {
	for pkg := range l {
		if strings.HasSuffix("/"+pkg, "/"+name) {
			found = append(found, pkg)
		}
	}
	return found
}

// qualifier returns the package name that ends the text before a label, or "".
// The first word in a bracket always counts as one, so that a misspelt name is found.
func (l labelIndex) qualifier(before string) string {
	const reach = 200
	m := wordBeforeLabel.FindStringSubmatch(before[max(0, len(before)-reach):])
	if m == nil || (m[1] == "" && len(l.packagesNamed(m[2])) == 0) {
		return ""
	}
	return m[2]
}

// rulesFor counts the rules that a citation in the package pkg leads to.
func (l labelIndex) rulesFor(pkg, qualifier, label string) (count int) {
	owners := []string{pkg}
	if label[0] == 'I' {
		owners = []string{sharedLabelsPage}
	} else if qualifier != "" {
		owners = l.packagesNamed(qualifier)
	}
	for _, owner := range owners {
		if slices.Contains(l[owner], label) {
			count++
		}
	}
	return count
}

// check lists the citations in a file's prose that do not lead to exactly one rule.
// A package name holds for the whole list of labels after it.
func (l labelIndex) check(name, prose string) (faults []string) {
	for _, list := range labelList.FindAllStringIndex(prose, -1) {
		qualifier := l.qualifier(prose[:list[0]])
		for _, at := range oneLabel.FindAllStringIndex(prose[list[0]:list[1]], -1) {
			start, end := list[0]+at[0], list[0]+at[1]
			count := l.rulesFor(path.Dir(name), qualifier, prose[start:end])
			if count == 1 || productNames.MatchString(prose[start:]) {
				continue
			}
			line := 1 + strings.Count(prose[:start], "\n")
			cited := strings.TrimSpace(qualifier + " " + prose[start:end])
			faults = append(faults, fmt.Sprintf("%s:%d: %s leads to %d rules", name, line, cited, count))
		}
	}
	return faults
}

// proseOfGo returns a Go file's comments, and a test's messages that cite labels, each on its original line.
// Only white space separates the lines of one comment, so a citation may wrap.
func proseOfGo(name, source string) string {
	file := token.NewFileSet().AddFile(name, -1, len(source))
	var s scanner.Scanner
	s.Init(file, []byte(source), nil, scanner.ScanComments)
	isTest := strings.HasSuffix(name, "_test.go")
	var prose strings.Builder
	line := 1
	for pos, kind, text := s.Scan(); kind != token.EOF; pos, kind, text = s.Scan() {
		for ; line < file.Line(pos); line++ {
			prose.WriteByte('\n')
		}
		isMessage := isTest && kind == token.STRING && labelInMessage.MatchString(text)
		switch {
		case kind == token.COMMENT || isMessage:
			prose.WriteString(strings.TrimPrefix(text, "//"))
			line += strings.Count(text, "\n")
		case kind != token.SEMICOLON:
			prose.WriteByte(';') // code separates two comments
		}
	}
	return prose.String()
}

// labelFaults checks the definitions and citations in Go files and Markdown pages, given by path.
func labelFaults(files map[string]string) (faults []string) {
	names := slices.Sorted(maps.Keys(files))
	index := labelIndex{}
	for _, name := range names {
		faults = append(faults, index.define(name, files[name])...)
	}
	for _, name := range names {
		prose := files[name]
		if path.Ext(name) == ".go" {
			prose = proseOfGo(name, prose)
		}
		faults = append(faults, index.check(name, prose)...)
	}
	return faults
}

func TestEachLabelLeadsToOneRule(t *testing.T) {
	files := wholePages(t)
	for _, f := range sources(t) {
		files[path.Join(f.pkg, f.name)] = read(t, f)
	}
	for _, fault := range labelFaults(files) {
		t.Errorf("%s: define a label once in doc.go, and cite another package's as in (mirror M6)", fault)
	}
}

func TestLabelFaultsAreFound(t *testing.T) {
	require.Equal(t, []string{
		"p/doc.go: P1 is defined twice",
		"docs/decisions/1.md:1: M1 leads to 0 rules",
		"p/FORMAT.md:2: I2 leads to 0 rules",
		"p/bad_test.go:2: M2 leads to 0 rules",
		"p/bad_test.go:3: mirror P1 leads to 0 rules",
		"p/bad_test.go:4: gone P1 leads to 0 rules",
		"p/bad_test.go:4: mirror M1 leads to 2 rules",
		"p/bad_test.go:5: mirror M9 leads to 0 rules",
		"p/bad_test.go:6: M3 leads to 0 rules",
		"p/bad_test.go:7: P2 leads to 0 rules",
	}, labelFaults(map[string]string{
		sharedLabelsPage:      "| I1 | A rule. |",
		"docs/decisions/1.md": "See M1 and mirror M2.",
		"a/mirror/doc.go":     "//   - M1 One.\n//   - M2 Two, unlike\n//     M1 above.\n//   - M3 Three.",
		"b/mirror/doc.go":     "//\tM1  One.",
		"p/doc.go":            "//   - P1 One.\n//   - P1 Two.",
		"p/FORMAT.md":         "P1 and I1 hold in S3.\nI2 does not.",
		"p/good.go": `package p
// It keeps P1 (a/mirror M1), and wraps (mirror
// M2,
// M3 and I1).
var V1 = "V2"`,
		"p/bad_test.go": `package p
// It lacks a name (M2), or has the wrong one (mirror
// P1).
// The name is unknown (gone P1) or ambiguous (mirror M1).
var a int // (mirror M2 to M9), of a mirror
var b int // M3
var c = "P2: a message"`,
	}))
}
