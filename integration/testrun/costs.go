package main

import (
	"cmp"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"sync"
	"time"
)

// cpuTime returns the CPU time of a command that has ended, with that of every process
// below it that was waited for.
func cpuTime(cmd *exec.Cmd) time.Duration {
	if cmd.ProcessState == nil {
		return 0
	}
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}

// costs collects the CPU time of each suite. That includes its compilation, so the first
// suite also pays for the imports that it shares with later ones.
type costs struct {
	mu     sync.Mutex
	suites []cost
}

type cost struct {
	part  part
	suite string
	cpu   time.Duration
}

func (c *costs) add(p part, suite string, cpu time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.suites = append(c.suites, cost{part: p, suite: suite, cpu: cpu})
}

func (c *costs) of(p part) (sum time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.suites {
		if s.part == p {
			sum += s.cpu
		}
	}
	return sum
}

// print lists the suites, the costliest first.
func (c *costs) print(out io.Writer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	slices.SortStableFunc(c.suites, func(a, b cost) int { return cmp.Compare(b.cpu, a.cpu) })
	fmt.Fprintln(out, "CPU seconds, with compiling:")
	var sum time.Duration
	for _, s := range c.suites {
		fmt.Fprintf(out, "  %6.1f %s\n", s.cpu.Seconds(), s.suite)
		sum += s.cpu
	}
	fmt.Fprintf(out, "  %6.1f in all\n", sum.Seconds())
}
