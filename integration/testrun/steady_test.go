package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWhichTestsHaveChanged(t *testing.T) {
	before := sources{"p/a_test.go": []byte(`package p
		var cases = []int{1}
		func helper() int { return 1 }
		func outer() int { return helper() }
		func TestEdited(t *testing.T) { t.Log("a") }
		func TestMoved(t *testing.T) { t.Log(1, 2) }
		func TestRemoved(t *testing.T) {}
		func TestWithHelper(t *testing.T) { outer() }
		func TestWithTable(t *testing.T) { t.Log(cases) }`)}
	now := sources{
		"p/a_test.go": []byte(`package p
			var cases = []int{1, 2}
			func helper() int { return 2 }
			func outer() int { return helper() }
			func Testify() {}
			func TestEdited(t *testing.T) { t.Log("b") }
			func TestWithHelper(t *testing.T) { outer() }
			func TestWithTable(t *testing.T) { t.Log(cases) }`),
		"p/b_test.go": []byte(`package p
			func FuzzNew(f *testing.F) {}
			func TestMoved(t *testing.T) {
				// A comment.
				t.Log(
					1, 2,
				)
			}`),
	}
	tests, err := changedTests(before, now)
	require.NoError(t, err)
	require.Equal(t, []changedTest{
		{"p", "a_test.go", "TestEdited", false},
		{"p", "a_test.go", "TestWithHelper", true},
		{"p", "a_test.go", "TestWithTable", true},
		{"p", "b_test.go", "FuzzNew", false},
	}, tests)

	now = sources{"p/main_test.go": []byte("package p; func TestMain(m *testing.M) {}")}
	now["p/a_test.go"] = before["p/a_test.go"]
	tests, err = changedTests(before, now)
	require.NoError(t, err)
	require.Len(t, tests, 5, "a new TestMain changes every test")
}

func TestSteadyRefusesATimeThatIsNotPositive(t *testing.T) {
	for _, limit := range []string{"0", "-1m"} {
		var out strings.Builder
		require.Equal(t, 2, steadyMain([]string{"-for=" + limit}, &out))
		require.Contains(t, out.String(), "want a positive time")
	}
}

func TestTheTimeIsShared(t *testing.T) {
	plan := repeats{runsMax: 100}
	seconds := map[string]time.Duration{"Fast": 1, "Slow": 4, "A": 5, "B": 5, "C": 5, "D": 5}
	for _, name := range []string{"A", "B", "C", "D", "Fast", "Slow"} {
		test := changedTest{dir: "p", name: name, indirect: len(name) == 1}
		plan.tests = append(plan.tests, &repeatedTest{changedTest: test})
	}
	left := 28 * time.Second
	for test := plan.next(left); test != nil; test = plan.next(left) {
		test.record(seconds[test.name]*time.Second, false)
		left -= seconds[test.name] * time.Second
	}
	var out strings.Builder
	require.True(t, plan.report(&out))
	require.Equal(t, `ok      ./p A: 1 runs, 0 failed
ok      ./p B: 1 runs, 0 failed
ok      ./p C: 1 runs, 0 failed
NO TIME ./p D: 0 runs
ok      ./p Fast: 5 runs, 0 failed
ok      ./p Slow: 2 runs, 0 failed
5 passed every run, 0 failed, 0 skipped, 1 had no time
to run those too, raise FOR, or name their packages in TESTFLAGS
`, out.String())
}

func TestTheTableOfReleasesGivesTheDefaultCommit(t *testing.T) {
	commit, err := lastRelease("../..")
	require.NoError(t, err)
	page, err := os.ReadFile("../../docs/upgrading.md")
	require.NoError(t, err)
	_, later, _ := strings.Cut(string(page), "| "+commit+" |")
	require.NotRegexp(t, releaseRow, later)
}

func TestSteadyFindsAFlakyTest(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(path, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	const old = `package a
		import ("os"; "testing")
		func TestOld(t *testing.T) { os.Exit(1) }
		`
	write("go.mod", "module example\ngo 1.27\n")
	write("a/a_test.go", old)
	for _, command := range []string{
		"init", "add .", "-c user.name=a -c user.email=a@example.com -c commit.gpgsign=false commit -m first",
	} {
		_, err := git(strings.Fields(command)...)
		require.NoError(t, err)
	}
	write("a/a_test.go", old+`func TestFlaky(t *testing.T) {
			if os.Remove("mark") == nil { panic("every second run") }
			os.WriteFile("mark", nil, 0o600)
		}`)
	write("a/untracked_test.go", `package a
		import "testing"
		func TestSound(t *testing.T) {}
		func TestSkips(t *testing.T) { t.Skip("no tool") }`)
	write("a/tagged_test.go", "//go:build deploy\n\npackage a\nfunc TestTagged(t *testing.T) {}")
	write("ab/b_test.go", "package b\nfunc TestBroken(t *testing.T) {}")
	steady := func(wantCode int, args string) string {
		var out strings.Builder
		code := steadyMain(strings.Fields("-since=HEAD -for=20m "+args), &out)
		require.Equal(t, wantCode, code, out.String())
		return out.String()
	}

	out := steady(1, "./a/... -count=4")
	require.Contains(t, out, "panic: every second run")
	require.Contains(t, out, `
FAIL    ./a TestFlaky: 4 runs, 2 failed
SKIP    ./a TestTagged: tagged_test.go needs another system, or a build tag such as TESTFLAGS=-tags=deploy
ok      ./a TestSound: 4 runs, 0 failed
SKIP    ./a TestSkips: skipped: untracked_test.go:4: no tool
1 passed every run, 1 failed, 2 skipped, 0 had no time
`)
	require.Contains(t, steady(1, "./ab"), "FAIL    ./ab TestBroken: does not compile")
	require.Contains(t, steady(1, "-for=1ns -run=Sound"), "NO TIME ./a TestSound: 0 runs\n0 passed")
	require.Contains(t, steady(0, "-skip=Test"), "0 tests were added or changed")
	require.Contains(t, steady(1, "./typo"), "want a package")
	require.Contains(t, steady(1, "-since=typo"), "bad revision")
}
