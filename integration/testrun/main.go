// Command testrun is what `make test` runs: format check, vet and every test.
// The product's concurrent packages run with -race where a C compiler is found. Those of
// integration/ test a server process, where -race would see nothing. The first kind
// mostly computes and the second mostly waits, so both run at the same time.
//
// It prints one line a package with its seconds, the reason of each skip, the
// output of each failure, the slowest packages and tests, and closes with
// "N passed, N failed, N skipped".
//
// With STRANDLINE_REQUIRE_TOOLS=1 a skipped test is a failure. Arguments that
// begin with - are flags for go test, the others package patterns; none means
// all.
package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

const usage = `make test [TESTFLAGS="[-FLAG=VALUE...] [PACKAGE...]"]

Flags are those of go test, each one word; packages are its patterns, all where
none is given:

  make test TESTFLAGS=./cmd/...
  make test TESTFLAGS="-run=TestGroup ./integration/process"`

// simulation only computes, so it gets half the processors while the clusters wait.
// Its build has the planted bugs, which stay off except in the test that looks for them.
const simulation = "strandline/integration/simulation"

// sequential names the costly packages in which neither code nor tests share memory
// between goroutines. The race detector would only make them five times slower. They run
// after the simulation, and make test-long-seeds runs them with the detector.
func sequential(pkg string) bool {
	return slices.Contains([]string{
		"broker/cleaner", "broker/group/classic", "broker/group/consumer", "broker/recordbatch",
		"broker/recordbatch/inflate", "broker/recordbatch/unpack", "metadata/controller", "tiering/segmentobject",
	}, strings.TrimPrefix(pkg, "strandline/"))
}

// startsClusters names the packages that run last, one at a time. Their dozens of
// processes would starve the other tests, and their elections need a processor within
// a quarter of a second.
func startsClusters(pkg string) bool {
	return pkg == "strandline/integration/cluster" || pkg == "strandline/integration/transactions"
}

func main() {
	if slices.ContainsFunc(os.Args[1:], func(a string) bool { return a == "-h" || a == "-help" || a == "--help" }) {
		fmt.Println(usage)
		return
	}
	flags, patterns := arguments(os.Args[1:])
	requireTools := os.Getenv("STRANDLINE_REQUIRE_TOOLS") == "1"
	ok := timed("gofmt", gofmt)
	ok = timed("vet", func() bool { return command("go", append([]string{"vet"}, patterns...)...) }) && ok
	product, integration, err := packages(patterns)
	if err != nil {
		fmt.Println("FAIL:", err)
		os.Exit(1)
	}
	t := newTally(os.Stdout)
	plain := slices.DeleteFunc(slices.Clone(product), func(p string) bool { return !sequential(p) })
	product = slices.DeleteFunc(product, sequential)
	productOK := make(chan bool)
	go func() {
		productOK <- len(product) == 0 || timed("tests", func() bool { return testProduct(t, flags, product) })
	}()
	simulates := slices.Contains(integration, simulation)
	clusters := slices.DeleteFunc(slices.Clone(integration), func(p string) bool { return !startsClusters(p) })
	integration = slices.DeleteFunc(integration, func(p string) bool { return p == simulation || startsClusters(p) })
	if len(integration) > 0 {
		ok = timed("integration", func() bool { return testIntegration(t, flags, integration) }) && ok
	}
	ok = <-productOK && ok
	computingOK := make(chan bool)
	go func() {
		half := max(1, runtime.GOMAXPROCS(0)/2)
		simulationFlags := append([]string{"-tags=planted", fmt.Sprint("-parallel=", half)}, flags...)
		plainFlags := append([]string{"-short", fmt.Sprint("-p=", half)}, flags...)
		simulated := !simulates || timed("simulation", func() bool { return t.test(nil, simulationFlags, []string{simulation}) })
		computingOK <- (len(plain) == 0 || timed("sequential", func() bool { return t.test(nil, plainFlags, plain) })) && simulated
	}()
	if len(clusters) > 0 {
		ok = timed("clusters", func() bool { return testIntegration(t, append([]string{"-p=1"}, flags...), clusters) }) && ok
	}
	ok = <-computingOK && ok
	printSlowest("packages", 12, t.packageSeconds)
	printSlowest("tests", 30, t.testSeconds)
	// Server logs bury a failure's cause, so it is repeated at the end.
	for _, failure := range t.failures[:min(len(t.failures), 5)] {
		fmt.Printf("%.2000s\n", failure)
	}
	if requireTools && t.skipped > 0 {
		fmt.Println("FAIL: tests were skipped although every tool is required")
		ok = false
	}
	fmt.Printf("%d passed, %d failed, %d skipped\n", t.passed, t.failed, t.skipped)
	if !ok || t.failed > 0 {
		os.Exit(1)
	}
}

func testProduct(t *tally, flags, packages []string) bool {
	if _, err := exec.LookPath(cCompiler()); err != nil {
		fmt.Println("race: no C compiler found, the race detector is off")
		return t.test(nil, flags, packages)
	}
	// By default the race detector sleeps for a second at the end of each package.
	// It also remaps its memory for each large allocation, which costs page faults.
	env := []string{"CGO_ENABLED=1", "GORACE=atexit_sleep_ms=0 clear_shadow_mmap_threshold=16777216 " + os.Getenv("GORACE")}
	// Without -trimpath the build cache is the one that a plain go test -race uses.
	// -short cuts the seeded loops, which the detector slows down most; make
	// test-long-seeds runs them whole.
	return t.test(env, append([]string{"-race", "-short", "-trimpath=false"}, flags...), packages)
}

// longest are the packages that start first, so that none of them runs alone at
// the end.
var longest = []string{"integration/tier", "integration/protocol", "integration/clients", "tiering/objstore/drivers"}

func longestFirst(packages []string) []string {
	for _, name := range slices.Backward(longest) {
		if i := slices.Index(packages, "strandline/"+name); i >= 0 {
			packages = slices.Concat(packages[i:i+1], packages[:i], packages[i+1:])
		}
	}
	return packages
}

// testIntegration builds the server once and runs two packages at a time.
func testIntegration(t *tally, flags, packages []string) bool {
	dir, err := os.MkdirTemp("", "strandline-bin-")
	if err != nil {
		fmt.Println(err)
		return false
	}
	defer os.RemoveAll(dir)
	binary := filepath.Join(dir, "strandline")
	if !command("go", "build", "-tags", "steps", "-ldflags=-w", "-o", binary, "strandline/cmd/strandline") {
		return false
	}
	return t.test([]string{"TEST_STRANDLINE_BINARY=" + binary}, append([]string{"-p=2"}, flags...), packages)
}

func arguments(args []string) (flags, patterns []string) {
	for _, a := range args {
		if strings.HasPrefix(a, "-") {
			flags = append(flags, a)
		} else {
			patterns = append(patterns, a)
		}
	}
	if len(patterns) == 0 {
		patterns = []string{"./..."}
	}
	return flags, patterns
}

// packages lists what the patterns name, those of integration/ apart.
func packages(patterns []string) (product, integration []string, err error) {
	cmd := exec.Command("go", append([]string{"list"}, patterns...)...)
	cmd.Stderr = os.Stdout
	out, err := cmd.Output()
	if err != nil {
		return nil, nil, fmt.Errorf("go list: %w", err)
	}
	for p := range strings.FieldsSeq(string(out)) {
		if strings.HasPrefix(p, "strandline/integration/") {
			integration = append(integration, p)
		} else {
			product = append(product, p)
		}
	}
	return longestFirst(product), longestFirst(integration), nil
}

func cCompiler() string {
	if cc := os.Getenv("CC"); cc != "" {
		return cc
	}
	return "gcc"
}

func timed(name string, part func() bool) bool {
	start := time.Now()
	ok := part()
	word := "ok"
	if !ok {
		word = "FAIL"
	}
	fmt.Printf("%-5s %s: %.0f s\n", word, name, time.Since(start).Seconds())
	return ok
}

func gofmt() bool {
	out, err := exec.Command("gofmt", "-l", ".").CombinedOutput()
	if err != nil || len(out) > 0 {
		fmt.Printf("not gofmt-ed:\n%s", out)
		return false
	}
	return true
}

func command(name string, args ...string) bool {
	cmd := exec.Command(name, args...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stdout
	return cmd.Run() == nil
}
