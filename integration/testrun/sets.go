package main

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A set is the part of the tests that one run takes. Each test is in exactly one of quick,
// rest, simulated, tables, deploy and nightly. All but the last are the gate, which a change must pass.
// The set long has the tests that skip in those, because they call kit.OnlyLong. It also repeats
// those that call kit.AllCases.
type set string

const (
	quick     set = "quick"     // make test
	rest      set = "rest"      // make test-rest
	simulated set = "simulated" // make test-simulated
	tables    set = "tables"    // make test-table
	deploy    set = "deploy"    // make test-deploy
	nightly   set = "nightly"   // make test-nightly
	long      set = "long"      // make test-release
	all       set = "all"       // a choice by package, -run or -skip
)

// deployPackage has the tests of the set deploy. They are behind the build tag deploy.
const deployPackage = "integration/deploy"

// simulatedSuites run whole clusters on a fake clock. They have no deadline on the real one, so the gate gives them the
// lowest priority.
var simulatedSuites = []string{
	"integration/simulation", "integration/seams", "integration/timers", "integration/delivery",
}

// smokePackage is the one suite of make test that starts the binary.
const smokePackage = "integration/smoke"

// supportPackages are the packages under integration/ whose tests are unit tests. They
// must need only Go, and start no server.
var supportPackages = []string{
	"integration/archrules",
	"integration/kit",
	"integration/kit/distant",
	"integration/kit/history",
	"integration/kit/memnet",
	"integration/kit/mirrorcheck",
	"integration/testrun",
}

// A table names tests by package. An entry is a test, or a pattern for its subtests
// such as TestStores/(a|b).
type table map[string][]string

// toolTests names the unit tests that need more than Go, git and make. They are in the
// rest, and every other unit test is quick, unless nightlyTests has it.
var toolTests = table{
	"admin/output": {"TestShellWords"},
	"tiering/objstore/drivers": {
		"TestOnSeaweedFS", "TestOnMinIO", "TestOnVersity", "TestOnGarage", "TestOnFakeGCS", "TestOnAzurite",
	},
	"tiering/segmentobject": {"TestThroughMinIO"},
}

// filter returns the flags of go test that select the set's tests in a package. It
// returns false if the set has none there.
func (s set) filter(pkg string) (flags []string, found bool) {
	pkg = strings.TrimPrefix(pkg, module)
	home := homeOf(pkg)
	tools := toolTests[pkg]
	night := nightlyTests[pkg]
	switch {
	case s == all:
		return nil, true
	case s == home:
		return selecting("-skip", slices.Concat(tools, night)), true
	case s == nightly:
		return selecting("-run", night), len(night) > 0
	case s == rest:
		return slices.Concat(selecting("-run", tools), selecting("-skip", night)), len(tools) > 0
	default:
		return nil, false
	}
}

// homeOf returns the set of a package's tests that no table names.
func homeOf(pkg string) set {
	switch {
	case slices.Contains(nightlySuites, pkg):
		return nightly
	case pkg == deployPackage:
		return deploy
	case slices.Contains(simulatedSuites, pkg):
		return simulated
	case strings.HasPrefix(pkg+"/", "table/"):
		return tables
	case pkg == smokePackage || slices.Contains(supportPackages, pkg):
		return quick
	case strings.HasPrefix(pkg, "integration/"):
		return rest
	default:
		return quick
	}
}

// selecting returns -run or -skip with a pattern for the entries, or nothing without entries.
func selecting(flag string, entries []string) []string {
	if len(entries) == 0 {
		return nil
	}
	var patterns []string
	for _, entry := range entries {
		patterns = append(patterns, "^"+strings.ReplaceAll(entry, "/", "$/^")+"$")
	}
	return []string{flag + "=" + strings.Join(patterns, "|")}
}

// unmatched returns the entries that match none of the tests that ran, whose keys are
// "PACKAGE TEST". After a subtest is renamed, its entry would leave it in the gate.
func unmatched(tests table, ran map[string]float64) (entries []string) {
	names := slices.Collect(maps.Keys(ran))
	for _, pkg := range slices.Sorted(maps.Keys(tests)) {
		for _, entry := range tests[pkg] {
			pattern := regexp.MustCompile("^" + module + pkg + " " + entry + "$")
			if !slices.ContainsFunc(names, pattern.MatchString) {
				entries = append(entries, pkg+" "+entry)
			}
		}
	}
	return entries
}
