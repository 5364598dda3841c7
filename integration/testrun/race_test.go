package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhatSharesMemory(t *testing.T) {
	for source, want := range map[string]bool{
		`func f() { go f() }`:                       true,
		`func f() { wg.Go(f) }`:                     true,
		`func f() { time.AfterFunc(0, f) }`:         true,
		`func TestF(t *testing.T) { t.Parallel() }`: true,
		`var s = httptest.NewServer(nil)`:           true,
		`type T struct{ mu disk.Mutex }`:            true,
		`import "sync/atomic"`:                      true,
		`func (`:                                    true,
		`var f = sync.OnceValue(g) // go f()`:       false,
		`var pool sync.Pool`:                        false,
	} {
		require.Equal(t, want, sharesMemory([]byte("package p\n"+source)), source)
	}
}

func TestOnlyConcurrentPackagesGetTheRaceDetector(t *testing.T) {
	r, err := parse([]string{
		"quick", "-race", module + "broker/txn", module + "broker/txncoord", module + "schema/format",
	})
	require.NoError(t, err)
	parts, err := r.parts()
	require.NoError(t, err)
	require.Equal(t, map[part][]string{
		unitPart: {module + "broker/txn", module + "schema/format"},
		racePart: {module + "broker/txncoord"},
	}, parts)
}

func TestTheGateGivesTheRaceDetectorToTheCore(t *testing.T) {
	r, err := parse([]string{"quick", "-race=core", module + "broker/txncoord", module + "admin/progress"})
	require.NoError(t, err)
	parts, err := r.parts()
	require.NoError(t, err)
	require.Equal(t, map[part][]string{
		unitPart: {module + "admin/progress"},
		racePart: {module + "broker/txncoord"},
	}, parts)
}

func TestTheGateRunsASlowTestOnceWithoutTheRaceDetector(t *testing.T) {
	r, err := parse([]string{"quick", "-race=core"})
	require.NoError(t, err)
	r.patterns = []string{module + "tiering/flush"}
	parts, err := r.parts()
	require.NoError(t, err)
	require.Equal(t, map[part][]string{unitPart: r.patterns, racePart: r.patterns}, parts)
	require.Equal(t, []string{"-skip=^TestTheSizingExamplesKeepTheirLag$"}, r.filterIn(racePart, r.patterns[0]))
	require.Equal(t, []string{"-run=^TestTheSizingExamplesKeepTheirLag$"}, r.filterIn(unitPart, r.patterns[0]))

	// filterIn would drop the entries of the other tables.
	for pkg := range slowWithRace {
		flags, _ := quick.filter(module + pkg)
		require.Empty(t, flags, pkg)
	}
}
