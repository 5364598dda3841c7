package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// testdata returns a package for a go test of its own. It reads the package's source,
// so that Go's test cache notices a change there.
func testdata(t *testing.T, name string) []string {
	t.Helper()
	_, err := os.ReadFile(filepath.Join("testdata", name, name+"_test.go"))
	require.NoError(t, err)
	return []string{module + "integration/testrun/testdata/" + name}
}

func TestAPanicHidesNoOtherTest(t *testing.T) {
	var out strings.Builder
	results := newTally(&out)
	_, ok := results.test(nil, []string{"-count=1"}, testdata(t, "panics"))
	require.False(t, ok)
	for _, want := range []string{"panic: in the test", "panic: in a goroutine", "an ordinary failure"} {
		require.Contains(t, out.String(), want)
	}
	require.Contains(t, strings.Join(results.failures, ""), "an ordinary failure")
	require.NotContains(t, out.String(), "keeps crashing")
	require.Equal(t, [2]int{3, 3}, [2]int{results.passed, results.failed}, out.String())
}

func TestTheLastLinesNameWhatFailed(t *testing.T) {
	pkg := testdata(t, "ends")
	for end, want := range map[string]string{
		"timeout": "TestEnds", "kill": "TestEnds", "main": "(outside any test)",
	} {
		flags := []string{"-count=1"}
		if end == "timeout" {
			flags = append(flags, "-timeout=3s")
		}
		var out, last strings.Builder
		results := newTally(&out)
		_, ok := results.test([]string{"TEST_END=" + end}, flags, pkg)
		require.False(t, ok)
		results.printFailedNames(&last)
		require.Equal(t, "FAILED: "+pkg[0]+" "+want+"\n", last.String(), out.String())
	}
}

func TestOnlyALongFormOrTheMachineMayCauseASkip(t *testing.T) {
	var out strings.Builder
	results := newTally(&out)
	cpu, ok := results.test([]string{"STRANDLINE_LONG="}, []string{"-count=1"}, testdata(t, "skips"))
	require.True(t, ok, out.String())
	require.Positive(t, cpu)
	require.Equal(t, [2]int{0, 4}, [2]int{results.passed, results.skipped}, out.String())
	pkg := module + "integration/testrun/testdata/skips "
	require.Equal(t, []string{pkg + "TestOther", pkg + "TestNeedsATool"}, results.forbiddenSkips)
	require.Len(t, results.machineSkips, 1)
	require.Regexp(t, "TestNeedsTheMachine: .*cannot confine", results.machineSkips[0])
}

func TestALongWaitIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		results := newTally(&out)
		results.expect(2)
		stop := results.reportWaits()
		time.Sleep(silenceMax + time.Second)
		results.take(event{Action: "run", Package: module + "a", Test: "TestA"})
		results.take(event{Action: "output", Package: module + "b", Output: "ok  \t" + module + "b\t(cached)\n"})
		results.take(event{Action: "pass", Package: module + "b"})
		time.Sleep(silenceMax + time.Second)
		stop()
		require.Equal(t, `...   0 of 2 packages after 10 s; compiling
pass  `+module+`b cached (1 of 2)
...   1 of 2 packages after 21 s; running a
`, out.String())
	})
}

func TestAPackageThatRunsNoTestIsNoted(t *testing.T) {
	results := newTally(&strings.Builder{})
	results.take(event{Action: "pass", Package: "tested", Test: "TestA"})
	results.take(event{Action: "pass", Package: "tested"})
	results.take(event{Action: "pass", Package: "idle"})
	require.Equal(t, []string{"idle"}, results.withoutATest)
}
