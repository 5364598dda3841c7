// Command testrun runs one set of the tests. sets.go divides them. The sets quick and all
// begin with the format check.
//
// Unit tests mostly compute and those of integration/ mostly wait, so both run at the
// same time. The unit tests run beside two integration packages at a time, and with -short
// except in the set nightly.
// In the set quick they use Go's test cache, unless -count=1 is given. The flag -race
// reaches only the unit tests of concurrent packages, and -race=core only those of the
// log, the metadata and the tier. The tests of integration/ drive a server process,
// where the detector would see nothing. After a panic, the rest of that
// package runs in a new process.
//
// It prints one line a package with its seconds, the reason of each skip, the output of
// each failure, and what it waits for while nothing ends. Then it prints the CPU seconds
// of each suite and part, the slowest packages and tests, a line "FAILED: ..." for each
// failure, and "N passed, N failed, N skipped".
//
// The set long runs one package at a time, in the long form. With -C=DIR it tests the
// module in that folder. It leaves out the tests of -group=deploy.
//
// With -release, the set nightly leaves out the tests whose long form a release runs.
//
// With -packages it runs nothing, and prints the packages that the set would test.
//
// With STRANDLINE_REQUIRE_TOOLS=1 every skip but that of kit.OnlyLong is a failure.
//
// With steady in place of a set, it repeats the tests that were added or changed since a commit.
// changed.go finds them, repeats.go shares the time among them, and runner.go runs them.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"strandline/integration/kit/gomodule"
)

const usage = `make test|test-rest|test-simulated|test-table|test-deploy [TESTFLAGS="[-FLAG=VALUE...] [PACKAGE...]"]

Flags are those of go test, each one word; packages are its patterns. With a
package, -run or -skip, the choice is among all tests, not only the target's:

  make test TESTFLAGS=-race
  make test TESTFLAGS=./cmd/...
  make test TESTFLAGS="-run=TestGroup ./integration/process"
  make test TESTFLAGS="'-run=TestWalk|TestTopics' ./integration/protocol"
  make test-deploy TESTFLAGS=-run=TestHelm`

var module = gomodule.Prefix

func main() {
	if len(os.Args) > 1 && os.Args[1] == "steady" {
		os.Exit(steadyMain(os.Args[2:], os.Stdout))
	}
	r, err := parse(os.Args[1:])
	if err != nil {
		fmt.Println(usage)
		if !errors.Is(err, flag.ErrHelp) {
			os.Exit(2)
		}
		return
	}
	if err := r.prepare(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	if r.onlyLists {
		if err := r.printPackages(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	t := r.tally
	ok := !r.checksFormat || gofmt()
	stop := t.reportWaits()
	ok = r.test() && ok
	stop()
	r.costs.print(os.Stdout)
	printSlowest("packages", 12, t.packageSeconds)
	printSlowest("tests", 12, t.testSeconds)
	// Server logs bury a failure's cause, so it is repeated at the end.
	for _, failure := range t.failures[:min(len(t.failures), 5)] {
		fmt.Printf("%.2000s\n", failure)
	}
	for _, skip := range t.machineSkips {
		fmt.Println("NOT RUN on this machine:", skip)
	}
	if toolsAreRequired() && len(t.forbiddenSkips) > 0 {
		fmt.Println("FAIL: skipped although every tool is required:", strings.Join(t.forbiddenSkips, ", "))
		ok = false
	}
	if ok && t.passed+t.skipped == 0 {
		fmt.Println("FAIL: no test ran")
		ok = false
	}
	// A choice by the user may leave a package without tests.
	if !r.chosen {
		for _, pkg := range t.withoutATest {
			fmt.Println("FAIL: no test ran in", pkg)
			ok = false
		}
	}
	if r.set == nightly {
		for _, entry := range unmatched(r.nightlyTests(), t.testSeconds) {
			fmt.Printf("FAIL: no test of %s ran; correct integration/testrun/nightly.go\n", entry)
			ok = false
		}
	}
	t.printFailedNames(os.Stdout)
	fmt.Printf("%d passed, %d failed, %d skipped\n", t.passed, t.failed, t.skipped)
	if !ok || t.failed > 0 {
		os.Exit(1)
	}
}

func toolsAreRequired() bool { return os.Getenv("STRANDLINE_REQUIRE_TOOLS") == "1" }

// A run is what the command line asks for.
type run struct {
	set          set
	chosen       bool // the user has named packages or tests
	checksFormat bool
	onlyLists    bool
	inRelease    bool
	race         bool
	onlyCore     bool                // limits race
	binary       string              // what make build made, or ""
	dir          string              // of the module
	group        longGroup           // of the set long
	longOnly     map[string][]string // the tests of the set long, by import path
	flags        []string            // of go test
	patterns     []string            // of packages
	tally        *tally
	costs        *costs
}

func parse(args []string) (run, error) {
	if len(args) == 0 ||
		!slices.Contains([]set{quick, rest, simulated, tables, deploy, nightly, long, all}, set(args[0])) {
		return run{}, errors.New("no set is named")
	}
	named := set(args[0])
	r := run{
		set:          named,
		checksFormat: named == quick || named == all,
		dir:          ".",
		longOnly:     map[string][]string{},
		tally:        newTally(os.Stdout),
		costs:        &costs{},
	}
	chosen := all
	switch named {
	case long:
		r.flags = []string{"-tags=deploy,moto", "-timeout=3h", "-parallel=2"}
		chosen = long // a package's other tests can take hours in the long form
	case simulated:
		r.flags = []string{"-timeout=90m"} // the other stages of the gate may leave it no time at first
	case tables:
		r.dir = "table"
		chosen = tables
	case deploy:
		r.flags = []string{"-tags=deploy"}
	case nightly:
		r.flags = []string{"-tags=deploy", "-timeout=3h"}
	}
	for _, a := range args[1:] {
		name, value, _ := strings.Cut(a, "=")
		switch {
		case a == "-h" || a == "-help" || a == "--help":
			return run{}, flag.ErrHelp
		case a == "-packages":
			r.onlyLists = true
		case a == "-release":
			r.inRelease = true
		case a == "-race":
			r.race = true
		case a == "-race=core":
			r.race = true
			r.onlyCore = true
		case name == "-group":
			r.group = longGroup(value)
		case name == "-C":
			r.dir = value
		case name == "-binary":
			r.binary = value
		case name == "-run" || name == "-skip":
			r.set = chosen
			r.chosen = true
			r.flags = append(r.flags, a)
		case strings.HasPrefix(a, "-"):
			r.flags = append(r.flags, a)
		default:
			r.set = chosen
			r.chosen = true
			r.patterns = append(r.patterns, a)
		}
	}
	switch {
	case len(r.patterns) > 0:
	case named == deploy:
		r.patterns = []string{"./" + deployPackage}
	default:
		r.patterns = []string{"./..."}
	}
	return r, nil
}

// prepare sets what go list and go test inherit.
func (r run) prepare() error {
	if r.set == long {
		if err := os.Setenv("STRANDLINE_LONG", "1"); err != nil {
			return err
		}
	} else if os.Getenv("GOGC") == "" && os.Getenv("STRANDLINE_LONG") == "" {
		// Most processes of the tests are short-lived and small. Fewer collections spare a quarter of their CPU time.
		// kit.MeasuresMemory gives a server Go's default back.
		if err := os.Setenv("GOGC", "400"); err != nil {
			return err
		}
	}
	return os.Chdir(r.dir)
}

func gofmt() bool {
	out, err := exec.Command("gofmt", "-l", ".").CombinedOutput()
	if err != nil || len(out) > 0 {
		fmt.Printf("FAIL: not gofmt-ed:\n%s", out)
		return false
	}
	fmt.Println("ok    gofmt")
	return true
}
