package main

import (
	"fmt"
	"io"
	"time"
)

// A repeatedTest is a changed test with the results of its runs.
type repeatedTest struct {
	changedTest
	runs, failures int
	spent, longest time.Duration
	stoppedAfter   time.Duration // the length of a run that the end of the time cut off
	leftOut        string        // why it is not run, or not again
	broken         bool          // its package or the server does not compile
}

func (t *repeatedTest) record(took time.Duration, failed bool) {
	t.runs++
	t.spent += took
	t.longest = max(t.longest, took)
	if failed {
		t.failures++
	}
}

// timeout tells a run that hangs from a slow one. Zero means none, because the test's usual time is unknown.
func (t *repeatedTest) timeout() time.Duration {
	if t.runs == 0 {
		return 0
	}
	return max(30*time.Second, 10*t.longest)
}

// repeats shares the time among the tests, and reports their results.
type repeats struct {
	tests   []*repeatedTest
	runsMax int
}

// next returns the test to run now, or nil at the end. It prefers the test that has had the least time. One changed
// helper can reach hundreds of tests, so the indirect tests get only half of the time while the others can run.
func (r repeats) next(left time.Duration) *repeatedTest {
	direct, directSpent := r.neediest(false, left)
	indirect, indirectSpent := r.neediest(true, left)
	switch {
	case direct == nil:
		return indirect
	case indirect == nil || direct.runs == 0 || directSpent <= indirectSpent:
		return direct
	default:
		return indirect
	}
}

// neediest looks at the direct or the indirect tests. It also returns the time that they have had together.
func (r repeats) neediest(indirect bool, left time.Duration) (found *repeatedTest, spent time.Duration) {
	for _, t := range r.tests {
		if t.indirect != indirect {
			continue
		}
		spent += t.spent
		canRun := t.leftOut == "" && !t.broken && t.runs < r.runsMax && t.longest < left
		if canRun && (found == nil || t.spent < found.spent) {
			found = t
		}
	}
	return found, spent
}

// report prints a line for each test. It returns false after a failure, or if the time sufficed for no test.
func (r repeats) report(out io.Writer) (ok bool) {
	var steady, failed, leftOut, noTime int
	for _, t := range r.tests {
		var word string
		result := fmt.Sprintf("%d runs, %d failed", t.runs, t.failures)
		switch {
		case t.broken:
			failed++
			word = "FAIL"
			result = "does not compile"
		case t.failures > 0:
			failed++
			word = "FAIL"
		case t.runs > 0:
			steady++
			word = "ok"
		case t.leftOut != "":
			leftOut++
			word = "SKIP"
			result = t.leftOut
		default:
			noTime++
			word = "NO TIME"
			result = "0 runs"
		}
		if t.stoppedAfter > 0 {
			result += fmt.Sprintf("; the time ended %.1f s into a run", t.stoppedAfter.Seconds())
		}
		fmt.Fprintf(out, "%-7s ./%s %s: %s\n", word, t.dir, t.name, result)
	}
	fmt.Fprintf(out, "%d passed every run, %d failed, %d skipped, %d had no time\n", steady, failed, leftOut, noTime)
	if noTime > 0 {
		fmt.Fprintln(out, "to run those too, raise FOR, or name their packages in TESTFLAGS")
	}
	return failed == 0 && (steady > 0 || noTime == 0)
}
