package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"go/build"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

const steadyUsage = `make test-steady [SINCE=COMMIT] [FOR=5m] [TESTFLAGS="[-FLAG=VALUE...] [./FOLDER[/...]...]"]

Repeats the tests that were added or changed since the commit, by default the
last release. Each run has its own process. The time includes compiling.
STRANDLINE_LONG=1 runs the long forms. Flags:`

// A steadyRun is what make test-steady asks for.
type steadyRun struct {
	since     string
	limit     time.Duration
	runsMax   int
	race      bool
	tags      string
	run, skip *regexp.Regexp // nil if not given
	patterns  []string       // of folders
}

// steadyMain returns the exit code.
func steadyMain(args []string, out io.Writer) int {
	s, err := parseSteady(args, out)
	if errors.Is(err, flag.ErrHelp) {
		return 0
	}
	if err != nil {
		return 2
	}
	// The tests have process groups of their own, so the terminal's signals do not reach them.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	ok, err := s.test(ctx, out)
	if err != nil {
		fmt.Fprintln(out, "FAIL:", err)
	}
	if !ok || ctx.Err() != nil {
		return 1
	}
	return 0
}

// parseSteady prints its errors.
func parseSteady(args []string, out io.Writer) (s steadyRun, _ error) {
	flags := flag.NewFlagSet("steady", flag.ContinueOnError)
	flags.SetOutput(out)
	flags.Usage = func() {
		fmt.Fprintln(out, steadyUsage)
		flags.PrintDefaults()
	}
	flags.StringVar(&s.since, "since", "", "what SINCE sets")
	flags.DurationVar(&s.limit, "for", 5*time.Minute, "what FOR sets")
	flags.IntVar(&s.runsMax, "count", 100, "the most runs of one test")
	flags.BoolVar(&s.race, "race", false, "use the race detector")
	flags.StringVar(&s.tags, "tags", "", "build tags, such as deploy")
	flags.Func("run", "take only the tests whose names match this `pattern`", patternInto(&s.run))
	flags.Func("skip", "leave out the tests whose names match this `pattern`", patternInto(&s.skip))
	for {
		if err := flags.Parse(args); err != nil {
			return s, err
		}
		if s.limit <= 0 {
			err := fmt.Errorf("FOR=%s: want a positive time, such as 5m", s.limit)
			fmt.Fprintln(out, err)
			return s, err
		}
		if flags.NArg() == 0 {
			return s, nil
		}
		s.patterns = append(s.patterns, filepath.Clean(strings.TrimPrefix(flags.Arg(0), module)))
		args = flags.Args()[1:]
	}
}

func patternInto(target **regexp.Regexp) func(string) error {
	return func(text string) (err error) {
		*target, err = regexp.Compile(text)
		return err
	}
}

func (s steadyRun) test(ctx context.Context, out io.Writer) (ok bool, err error) {
	end := time.Now().Add(s.limit)
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	if s.since == "" {
		if s.since, err = lastRelease("."); err != nil {
			return false, err
		}
	}
	tests, err := s.choose()
	if err != nil {
		return false, err
	}
	fmt.Fprintf(out, "%d tests were added or changed since %s; repeating them for up to %s\n",
		len(tests), s.since, s.limit)
	runner, err := newTestRunner(s, out)
	if err != nil {
		return false, err
	}
	defer runner.close()
	plan := repeats{tests: tests, runsMax: s.runsMax}
	for ctx.Err() == nil {
		next := plan.next(time.Until(end))
		if next == nil {
			break
		}
		runner.runOnce(ctx, next)
	}
	return plan.report(out), nil
}

// choose returns the changed tests that the flags and patterns select.
func (s steadyRun) choose() (tests []*repeatedTest, _ error) {
	for _, pattern := range s.patterns {
		if _, err := os.Stat(filepath.Clean(strings.TrimSuffix(pattern, "..."))); err != nil {
			return nil, fmt.Errorf("want a package such as ./broker/txn or ./broker/...: %w", err)
		}
	}
	changed, err := changedSince(s.since)
	if err != nil {
		return nil, err
	}
	target := build.Default
	target.BuildTags = strings.Split(s.tags, ",")
	if s.race {
		target.BuildTags = append(target.BuildTags, "race")
	}
	for _, c := range changed {
		if !s.selects(c) {
			continue
		}
		compiled, err := target.MatchFile(c.dir, c.file)
		if err != nil {
			return nil, err
		}
		t := &repeatedTest{changedTest: c}
		if !compiled {
			t.leftOut = c.file + " needs another system, or a build tag such as TESTFLAGS=-tags=deploy"
		}
		tests = append(tests, t)
	}
	return tests, nil
}

func (s steadyRun) selects(t changedTest) bool {
	if (s.run != nil && !s.run.MatchString(t.name)) || (s.skip != nil && s.skip.MatchString(t.name)) {
		return false
	}
	return len(s.patterns) == 0 || slices.ContainsFunc(s.patterns, func(pattern string) bool {
		prefix, withSubfolders := strings.CutSuffix(pattern, "...")
		return t.dir == pattern || (withSubfolders && strings.HasPrefix(t.dir+"/", prefix))
	})
}
