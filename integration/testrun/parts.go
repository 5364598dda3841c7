package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// A part is a group of packages that run in the same way.
type part string

const (
	unitPart        part = "unit"        // without the race detector
	racePart        part = "race"        // the unit tests that get the race detector
	integrationPart part = "integration" // suites that mostly wait
	simulationPart  part = "simulation"
	clustersPart    part = "clusters"
	longPart        part = "long"
)

// startsClusters names the packages that run last, one at a time. Their dozens of
// processes would starve the other tests, and their elections need a processor within
// a quarter of a second.
func startsClusters(pkg string) bool {
	return slices.Contains([]string{"cluster", "transactions", "operating", "console"},
		strings.TrimPrefix(pkg, module+"integration/"))
}

// longest are the packages that start first, so that none of them runs alone at
// the end.
var longest = []string{
	"integration/clients", "integration/tier", "integration/protocol", "integration/compaction", "metadata/node",
	"tiering/objstore/drivers",
}

func longestFirst(packages []listed) []listed {
	for _, name := range slices.Backward(longest) {
		i := slices.IndexFunc(packages, func(p listed) bool { return p.ImportPath == module+name })
		if i >= 0 {
			packages = slices.Concat(packages[i:i+1], packages[:i], packages[i+1:])
		}
	}
	return packages
}

// listed is a package as go list prints it.
type listed struct {
	ImportPath, Dir                    string
	GoFiles, TestGoFiles, XTestGoFiles []string
}

// files returns the paths of the package's code and tests.
func (l listed) files() (paths []string) {
	for _, name := range slices.Concat(l.GoFiles, l.TestGoFiles, l.XTestGoFiles) {
		paths = append(paths, filepath.Join(l.Dir, name))
	}
	return paths
}

func (l listed) testFiles() []string { return l.files()[len(l.GoFiles):] }

// filter is set.filter, also for the set long. That set is known once parts has read the tests.
func (r run) filter(pkg string) (flags []string, found bool) {
	if r.set == long {
		return selecting("-run", r.longOnly[pkg]), len(r.longOnly[pkg]) > 0
	}
	if tests, listed := r.nightlyTests()[strings.TrimPrefix(pkg, module)]; listed && r.set == nightly {
		return selecting("-run", tests), len(tests) > 0
	}
	return r.set.filter(pkg)
}

// filterIn returns the flags that select a package's tests in one part. A package of slowWithRace is in two parts.
func (r run) filterIn(p part, pkg string) []string {
	spared := r.sparedByRace(pkg)
	switch {
	case len(spared) == 0:
		flags, _ := r.filter(pkg)
		return flags
	case p == racePart:
		return selecting("-skip", spared)
	default:
		return selecting("-run", spared)
	}
}

// nightlyTests returns the entries of that table which this run takes.
func (r run) nightlyTests() table {
	if !r.inRelease {
		return nightlyTests
	}
	kept := table{}
	for pkg, tests := range nightlyTests {
		kept[pkg] = slices.DeleteFunc(
			slices.Clone(tests),
			func(test string) bool { return slices.Contains(longInARelease, test) },
		)
	}
	return kept
}

// parts lists the packages that have tests of the set, by the part that runs them.
func (r run) parts() (map[part][]string, error) {
	packages, err := r.list()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	parts := map[part][]string{}
	for _, p := range longestFirst(packages) {
		if r.set == long {
			if r.longOnly[p.ImportPath], err = r.group.testsIn(p); err != nil {
				return nil, err
			}
		}
		_, found := r.filter(p.ImportPath)
		if found && len(p.TestGoFiles)+len(p.XTestGoFiles) > 0 {
			name := r.partOf(p)
			parts[name] = append(parts[name], p.ImportPath)
			if len(r.sparedByRace(p.ImportPath)) > 0 {
				parts[unitPart] = append(parts[unitPart], p.ImportPath)
			}
		}
	}
	return parts, nil
}

func (r run) printPackages() error {
	parts, err := r.parts()
	for _, packages := range parts {
		fmt.Println(strings.Join(packages, "\n"))
	}
	return err
}

func (r run) partOf(p listed) part {
	switch {
	case r.set == long:
		return longPart
	case r.set == tables:
		return integrationPart
	case slices.Contains(simulatedSuites, strings.TrimPrefix(p.ImportPath, module)):
		return simulationPart
	case startsClusters(p.ImportPath):
		return clustersPart
	case slices.Contains(supportPackages, strings.TrimPrefix(p.ImportPath, module)):
		return unitPart
	case strings.HasPrefix(p.ImportPath, module+"integration/"):
		return integrationPart
	case r.onlyCore && !inCore(p.ImportPath):
		return unitPart
	case r.race && needsRaceDetector(p):
		return racePart
	default:
		return unitPart
	}
}

func (r run) list() (packages []listed, err error) {
	tags := slices.DeleteFunc(slices.Clone(r.flags), func(f string) bool { return !strings.HasPrefix(f, "-tags=") })
	cmd := exec.Command("go",
		slices.Concat([]string{"list", "-json=ImportPath,Dir,GoFiles,TestGoFiles,XTestGoFiles"}, tags, r.patterns)...)
	cmd.Stderr = os.Stdout
	out, err := cmd.Output()
	if err != nil {
		return nil, err
	}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listed
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		packages = append(packages, p)
	}
	return packages, nil
}
