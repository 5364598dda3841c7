package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// test runs the unit tests, which compute, beside the suites that wait. The other parts follow one at a time.
func (r run) test() bool {
	parts, err := r.parts()
	if err != nil {
		fmt.Println("FAIL:", err)
		return false
	}
	for _, packages := range parts {
		r.tally.expect(len(packages))
	}
	dir, err := os.MkdirTemp("", "strandline-bin-")
	if err != nil {
		fmt.Println("FAIL:", err)
		return false
	}
	defer os.RemoveAll(dir)
	binary := filepath.Join(dir, "strandline")
	built := sync.OnceValue(func() bool { return r.buildServer(binary) })
	if r.set != all && r.binary != "" {
		// The smoke suite and the table writer's kill at no named step, so they test the binary that users run.
		binary = r.binary
		built = func() bool { return true }
	}

	var failed atomic.Bool
	runPart := func(name part, test func(job) bool) {
		if len(parts[name]) == 0 {
			return
		}
		start := time.Now()
		word := "ok"
		if !test(job{part: name, packages: parts[name]}) {
			word = "FAIL"
			failed.Store(true)
		}
		fmt.Printf("%-5s %s: %.0f s, %.0f CPU s\n", word, name, time.Since(start).Seconds(), r.costs.of(name).Seconds())
	}
	withServers := func(width int) func(job) bool {
		return func(j job) bool {
			j.env = []string{"TEST_STRANDLINE_BINARY=" + binary}
			j.flags = []string{"-count=1"} // the cache does not know the binary
			return built() && r.each(width, j)
		}
	}
	var computing sync.WaitGroup
	computing.Go(func() {
		runPart(racePart, r.unitWithRace)
		runPart(unitPart, r.unit)
	})
	runPart(integrationPart, withServers(2))
	computing.Wait()
	runPart(simulationPart, r.simulation)
	runPart(clustersPart, withServers(1))
	runPart(longPart, withServers(1))
	return !failed.Load()
}

// A job is packages with what go test needs for them.
type job struct {
	part       part
	env, flags []string
	packages   []string
}

// serverBuild returns the arguments of go that build the server for the integration tests.
func serverBuild(binary string) []string {
	return []string{"build", "-tags", "steps", "-ldflags=-w", "-o", binary, module + "cmd/strandline"}
}

func (r run) buildServer(binary string) bool {
	cmd := exec.Command("go", serverBuild(binary)...)
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stdout
	err := cmd.Run()
	r.costs.add(integrationPart, "the server's binary", cpuTime(cmd))
	return err == nil
}

// simulation starts no server, so it does not wait for that build. It runs two suites at a time, because one leaves a
// processor idle while it links, and during its last test.
func (r run) simulation(j job) bool {
	j.flags = []string{"-count=1"}
	return r.each(2, j)
}

func (r run) unitWithRace(j job) bool {
	if _, err := exec.LookPath(cCompiler()); err != nil {
		if toolsAreRequired() {
			fmt.Println("FAIL: the race detector needs a C compiler; make tools installs one:", err)
			return false
		}
		fmt.Println("race: no C compiler found, the race detector is off")
		return r.unit(j)
	}
	// By default the race detector sleeps for a second at the end of each package.
	// It also remaps its memory for each large allocation, which costs page faults.
	j.env = []string{
		"CGO_ENABLED=1", "GORACE=atexit_sleep_ms=0 clear_shadow_mmap_threshold=16777216 " + os.Getenv("GORACE"),
	}
	j.flags = []string{"-race"}
	return r.unit(j)
}

func cCompiler() string {
	if words := strings.Fields(os.Getenv("CC")); len(words) > 0 {
		return words[0]
	}
	return "gcc"
}

// unit runs unit tests with -short, which cuts the seeded loops. make test-long
// runs them whole. The set nightly names its tests because they are slow, and -short would skip some.
func (r run) unit(j job) bool {
	if r.set != nightly {
		j.flags = append(j.flags, "-short")
	}
	if r.set != quick {
		j.flags = append(j.flags, "-count=1") // the cache does not know the tools
	}
	// The packages that run whole share one go test, which compiles their imports once.
	whole := j
	whole.packages = nil
	divided := whole
	for _, pkg := range j.packages {
		if r.filterIn(j.part, pkg) == nil {
			whole.packages = append(whole.packages, pkg)
		} else {
			divided.packages = append(divided.packages, pkg)
		}
	}
	ok := len(whole.packages) == 0 || r.goTest(whole)
	return r.each(2, divided) && ok
}

// each gives every package a go test with its own filter, and runs width at a time.
func (r run) each(width int, j job) bool {
	var failed atomic.Bool
	var running sync.WaitGroup
	places := make(chan struct{}, width)
	for _, pkg := range j.packages {
		places <- struct{}{}
		running.Go(func() {
			defer func() { <-places }()
			one := j
			one.flags = slices.Concat(j.flags, r.filterIn(j.part, pkg))
			one.packages = []string{pkg}
			if !r.goTest(one) {
				failed.Store(true)
			}
		})
	}
	running.Wait()
	return !failed.Load()
}

// goTest runs a job in one go test, and notes its cost.
func (r run) goTest(j job) bool {
	cpu, ok := r.tally.test(j.env, slices.Concat(j.flags, r.flags), j.packages)
	suite := strings.TrimPrefix(j.packages[0], module)
	if len(j.packages) > 1 {
		suite = fmt.Sprintf("%d packages of the part %s", len(j.packages), j.part)
	}
	r.costs.add(j.part, suite, cpu)
	return ok
}
