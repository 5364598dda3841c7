package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAPanicHidesNoOtherTest(t *testing.T) {
	var out strings.Builder
	results := newTally(&out)
	require.False(t, results.test(nil, nil, []string{"strandline/integration/testrun/testdata/panics"}))
	for _, want := range []string{"panic: in the test", "panic: in a goroutine", "an ordinary failure"} {
		require.Contains(t, out.String(), want)
	}
	require.Contains(t, strings.Join(results.failures, ""), "an ordinary failure")
	require.NotContains(t, out.String(), "keeps crashing")
	require.Equal(t, [2]int{3, 3}, [2]int{results.passed, results.failed}, out.String())
}

func TestOnlyTheSkipOfALongFormIsAllowed(t *testing.T) {
	var out strings.Builder
	results := newTally(&out)
	require.True(t, results.test([]string{"STRANDLINE_LONG="}, nil, []string{"strandline/integration/testrun/testdata/skips"}), out.String())
	require.Equal(t, [2]int{0, 2}, [2]int{results.passed, results.skipped}, out.String())
	require.Equal(t, []string{"strandline/integration/testrun/testdata/skips TestOther"}, results.forbiddenSkips)
}
