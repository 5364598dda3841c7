package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// A testRunner runs single tests for make test-steady. It compiles each binary once, when a test first needs it.
// Each run has its own process, so a panic or a leftover of one run cannot affect the next.
type testRunner struct {
	out      io.Writer
	flags    []string // of go test -c
	env      []string // of go test -c
	dir      string   // holds the binaries, and the temporary files that a killed test leaves
	compiled map[string]bool
}

func newTestRunner(s steadyRun, out io.Writer) (*testRunner, error) {
	// The name is short, because tests put sockets below it.
	dir, err := os.MkdirTemp("", "st")
	if err != nil {
		return nil, err
	}
	r := &testRunner{
		out:      out,
		flags:    []string{"-vet=off", "-ldflags=-w", "-tags=" + s.tags},
		dir:      dir,
		compiled: map[string]bool{},
	}
	if s.race {
		r.flags = append(r.flags, "-race")
		r.env = []string{"CGO_ENABLED=1"}
	}
	// Some tests start a process as another user.
	return r, os.Chmod(dir, os.ModeSticky|0o777)
}

func (r *testRunner) close() {
	if err := os.RemoveAll(r.dir); err != nil {
		fmt.Fprintln(r.out, err)
	}
}

// runOnce runs a test as its make target would, and notes the result in it. It prints the test's first failure.
func (r *testRunner) runOnce(ctx context.Context, t *repeatedTest) {
	binary := filepath.Join(r.dir, "bin", t.dir, filepath.Base(t.dir)+".test")
	compile := r.command(ctx, t.dir, "go", slices.Concat([]string{"test", "-c", "-o", binary}, r.flags)...)
	compile.Env = append(compile.Env, r.env...)
	ready := r.compileOnce(ctx, "./"+t.dir, compile)

	cmd := r.command(ctx, t.dir, binary,
		"-test.v", "-test.paniconexit0", "-test.run=^"+t.name+"$", "-test.timeout="+t.timeout().String())
	switch {
	case strings.HasPrefix(t.dir+"/", "table/"): // its tests build the two binaries themselves
	case run{}.partOf(listed{ImportPath: module + t.dir}) != unitPart:
		server := filepath.Join(r.dir, "strandline")
		ready = ready && r.compileOnce(ctx, "the server", r.command(ctx, ".", "go", serverBuild(server)...))
		cmd.Env = append(cmd.Env, "TEST_STRANDLINE_BINARY="+server)
	case os.Getenv("STRANDLINE_LONG") != "1" && !slices.Contains(nightlyTests[t.dir], t.name):
		cmd.Args = append(cmd.Args, "-test.short")
	}
	if !ready {
		t.broken = ctx.Err() == nil
		return
	}

	start := time.Now()
	output, err := cmd.CombinedOutput()
	took := time.Since(start)
	failed := err != nil && !errors.Is(err, exec.ErrWaitDelay)
	switch {
	case failed && ctx.Err() != nil:
		t.stoppedAfter = took
	case !failed && strings.Contains(string(output), "\n--- SKIP: "+t.name+" ("):
		text, _, _ := strings.Cut(string(output), "\n--- SKIP: ")
		t.leftOut = "skipped: " + reason(text)
	default:
		t.record(took, failed)
		if failed && t.failures == 1 {
			fmt.Fprintf(r.out, "FAIL ./%s %s in run %d: %v\n%s", t.dir, t.name, t.runs, err, output)
		}
	}
}

func (r *testRunner) compileOnce(ctx context.Context, what string, cmd *exec.Cmd) (ok bool) {
	if ok, tried := r.compiled[what]; tried {
		return ok
	}
	fmt.Fprintln(r.out, "...     compiling", what)
	output, err := cmd.CombinedOutput()
	if err != nil && ctx.Err() == nil {
		fmt.Fprintf(r.out, "FAIL compiling %s: %v\n%s", what, err, output)
	}
	r.compiled[what] = err == nil
	return err == nil
}

// command returns a command that the end of the context kills, together with the processes that it has started.
func (r *testRunner) command(ctx context.Context, dir, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "TMPDIR="+r.dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second // a process that outlives the test may hold its output open
	return cmd
}
