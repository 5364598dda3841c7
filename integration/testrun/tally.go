package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"
)

// event is a line of `go test -json`.
type event struct {
	Action     string
	Package    string
	Test       string
	Elapsed    float64
	Output     string
	Key, Value string // of an attribute
}

// machineNeeds are what no make target can install. A test that lacks one may skip, with the attribute "needs".
var machineNeeds = []string{"cgroup", "docker", "user-namespace"}

// tally counts the results of several runs of go test, which may overlap.
type tally struct {
	out          io.Writer
	packageEnded chan struct{} // for reportWaits

	mu                      sync.Mutex
	expected, ended         int // packages, once for each part that has them
	passed, failed, skipped int
	withoutATest            []string // the packages that passed although none of their tests ran
	failures                []string // the name and first lines of each
	failedNames             []string // of tests, and of packages that failed outside a test
	forbiddenSkips          []string // the skipped tests that have a short form and are not in machineSkips
	machineSkips            []string // the name and reason of each test that skipped for one of machineNeeds
	onlyLong                map[string]bool
	needsMachine            map[string]bool
	packages                map[string]*progress
	packageSeconds          map[string]float64
	testSeconds             map[string]float64
}

// progress is the state of one package's tests.
type progress struct {
	output   map[string][]string // of the tests without a result; "" is the package itself
	finished []string            // top-level tests with a result
	ended    bool                // the process printed its closing PASS or FAIL
	timedOut bool
	running  bool
	cached   bool // the results are those of an earlier run
}

func newTally(out io.Writer) *tally {
	return &tally{
		out:            out,
		packageEnded:   make(chan struct{}, 1),
		onlyLong:       map[string]bool{},
		needsMachine:   map[string]bool{},
		packages:       map[string]*progress{},
		packageSeconds: map[string]float64{},
		testSeconds:    map[string]float64{},
	}
}

// expect adds to the number of packages that the lines of progress count towards.
func (t *tally) expect(packages int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expected += packages
}

// restartsMax is how often a package is started again after its process crashed.
const restartsMax = 2

// test runs go test. A panic ends a package's process, so the tests that have no
// result yet run in a new one. The run has failed, whatever their results are.
func (t *tally) test(env, flags, packages []string) (cpu time.Duration, ok bool) {
	cpu, ok = t.run(env, slices.Concat(flags, packages))
	for _, pkg := range packages {
		for restarts := 0; ; restarts++ {
			skip, crashed := t.crashed(pkg)
			if !crashed {
				break
			}
			ok = false
			if restarts == restartsMax {
				fmt.Fprintf(t.out, "FAIL %s keeps crashing: its remaining tests did not run\n", pkg)
				break
			}
			fmt.Fprintf(t.out, "FAIL %s crashed: running its remaining tests\n", pkg)
			for _, f := range flags {
				if given, found := strings.CutPrefix(f, "-skip="); found {
					skip += "|" + given
				}
			}
			more, _ := t.run(env, slices.Concat(flags, []string{"-skip=" + skip, pkg}))
			cpu += more
		}
	}
	return cpu, ok
}

// crashed reports whether a package's process ended among its tests, and returns a
// pattern that matches those with a result.
func (t *tally) crashed(pkg string) (finished string, crashed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.packages[pkg]
	if p == nil || p.ended || p.timedOut {
		return "", false
	}
	return "^(" + strings.Join(p.finished, "|") + ")$", true
}

func (t *tally) run(env, args []string) (cpu time.Duration, ok bool) {
	// The linter includes vet.
	cmd := exec.Command("go", append([]string{"test", "-json", "-vet=off", "-timeout=30m"}, args...)...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = os.Stdout
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		fmt.Fprintln(t.out, err)
		return 0, false
	}
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			e = event{Action: "build-output", Output: lines.Text() + "\n"}
		}
		t.take(e)
	}
	err = cmd.Wait()
	return cpuTime(cmd), err == nil
}

func (t *tally) take(e event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.packages[e.Package]
	if p == nil {
		p = &progress{output: map[string][]string{}, ended: true}
		t.packages[e.Package] = p
	}
	switch e.Action {
	case "build-output":
		fmt.Fprint(t.out, e.Output)
	case "attr":
		if e.Key == "form" && e.Value == "long" {
			t.onlyLong[e.Package+" "+e.Test] = true
		}
		if e.Key == "needs" && slices.Contains(machineNeeds, e.Value) {
			t.needsMachine[e.Package+" "+e.Test] = true
		}
	case "run":
		p.ended = false
		p.running = true
	case "output":
		p.output[e.Test] = append(p.output[e.Test], e.Output)
		p.ended = p.ended || (e.Test == "" && (e.Output == "PASS\n" || e.Output == "FAIL\n"))
		p.timedOut = p.timedOut || strings.HasPrefix(e.Output, "panic: test timed out")
		p.cached = p.cached || (e.Test == "" && strings.HasSuffix(e.Output, "\t(cached)\n"))
	case "pass", "fail", "skip":
		if e.Test == "" {
			t.finishPackage(p, e)
		} else {
			t.finishTest(p, e)
		}
	}
}

func (t *tally) finishTest(p *progress, e event) {
	name, text := e.Package+" "+e.Test, strings.Join(p.output[e.Test], "")
	delete(p.output, e.Test)
	t.testSeconds[name] = e.Elapsed
	if !strings.Contains(e.Test, "/") {
		p.finished = append(p.finished, e.Test)
	}
	switch e.Action {
	case "pass":
		t.passed++
	case "fail":
		t.failed++
		t.failedNames = append(t.failedNames, name)
		t.failures = append(t.failures, "FAIL "+name+"\n"+firstError(text))
		fmt.Fprintf(t.out, "FAIL %s\n%s", name, text)
	case "skip":
		t.skipped++
		if t.needsMachine[name] {
			t.machineSkips = append(t.machineSkips, name+": "+reason(text))
		} else if !t.onlyLong[name] {
			t.forbiddenSkips = append(t.forbiddenSkips, name)
		}
		fmt.Fprintf(t.out, "SKIP %s: %s\n", name, reason(text))
	}
}

// finishPackage also fails the tests that were running when the process ended. The
// trace of a goroutine's panic or of a timeout is in the output of one of them.
func (t *tally) finishPackage(p *progress, e event) {
	t.packageSeconds[e.Package] += e.Elapsed
	t.ended++
	if e.Action == "fail" {
		for _, test := range slices.Sorted(maps.Keys(p.output)) {
			lines := p.output[test]
			if test == "" || slices.Contains(p.finished, test) {
				fmt.Fprint(t.out, strings.Join(lines, ""))
			} else if !strings.HasPrefix(lines[len(lines)-1], "=== PAUSE") { // a paused test has not begun
				p.output[test] = append(lines, "    no result: the process ended before this test did\n")
				t.finishTest(p, event{Action: "fail", Package: e.Package, Test: test})
			}
		}
		inPackage := func(name string) bool { return strings.HasPrefix(name, e.Package+" ") }
		if !slices.ContainsFunc(t.failedNames, inPackage) {
			t.failedNames = append(t.failedNames, e.Package+" (outside any test)")
		}
	}
	if e.Action == "pass" && len(p.finished) == 0 {
		t.withoutATest = append(t.withoutATest, e.Package)
	}
	clear(p.output)
	p.running = false
	took := fmt.Sprintf("%.1f s", e.Elapsed)
	if p.cached {
		took = "cached"
	}
	if e.Action != "skip" {
		fmt.Fprintf(t.out, "%-5s %s %s (%d of %d)\n", e.Action, e.Package, took, t.ended, t.expected)
	}
	select {
	case t.packageEnded <- struct{}{}:
	default:
	}
}

// printFailedNames prints the lines that .ci/run repeats at its end.
func (t *tally) printFailedNames(out io.Writer) {
	const namesMax = 30
	for _, name := range t.failedNames[:min(len(t.failedNames), namesMax)] {
		fmt.Fprintln(out, "FAILED:", name)
	}
	if more := len(t.failedNames) - namesMax; more > 0 {
		fmt.Fprintln(out, "FAILED:", more, "more")
	}
}

// firstError returns the lines of a test's output that most likely say why it failed.
func firstError(output string) string {
	const linesMax = 12
	output, _, _ = strings.Cut(output, "server log:\n")
	lines := slices.Collect(strings.Lines(output))
	from := slices.IndexFunc(lines, func(line string) bool {
		return strings.Contains(line, "Error Trace:") || strings.HasPrefix(line, "panic: ") ||
			strings.Contains(line, "DATA RACE")
	})
	if from < 0 {
		from = max(0, len(lines)-linesMax)
	}
	return strings.Join(lines[from:min(from+linesMax, len(lines))], "")
}

// reason is the text that was given to t.Skip.
func reason(output string) string {
	var kept []string
	for line := range strings.SplitSeq(output, "\n") {
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "=== ") && !strings.HasPrefix(line, "--- ") {
			kept = append(kept, line)
		}
	}
	return strings.Join(kept, " ")
}

func printSlowest(what string, count int, seconds map[string]float64) {
	names := slices.SortedFunc(maps.Keys(seconds), func(a, b string) int { return cmp.Compare(seconds[b], seconds[a]) })
	fmt.Printf("slowest %s:\n", what)
	for _, n := range names[:min(count, len(names))] {
		fmt.Printf("  %6.1f s %s\n", seconds[n], n)
	}
}
