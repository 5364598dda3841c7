package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// workerFlag is the first argument of the process that runs the checks.
const workerFlag = "--worker"

// supervise runs the worker, and passes on each line of its output. When it returns, the
// worker and all its brokers have ended, and their local files are deleted.
func supervise(ctx context.Context, environ []string, binary, folderURL string, printLine func(string)) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "strandline-test-store-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	output, outputWriter, err := os.Pipe()
	if err != nil {
		return err
	}
	defer func() { _ = output.Close() }()
	printed := make(chan struct{})
	go func() {
		defer close(printed)
		printLines(output, printLine)
	}()

	worker := exec.CommandContext(ctx, self, workerFlag, binary, folderURL)
	worker.Env = slices.Concat(environ, []string{"TMPDIR=" + dir})
	worker.Stdout = outputWriter
	worker.Stderr = outputWriter
	err = runGroup(worker)
	_ = outputWriter.Close()
	<-printed // the brokers hold the pipe too, so they have ended now
	switch {
	case ctx.Err() != nil:
		return errors.New("interrupted")
	case err != nil:
		return fmt.Errorf("the checks did not pass (%w)", err)
	}
	return nil
}

// runGroup runs a command in a process group of its own, and then kills what is left of the group.
// The command's standard input stays open for as long as this process lives.
func runGroup(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if _, err := cmd.StdinPipe(); err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	err := cmd.Wait()
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // the group may be empty
	return err
}

func printLines(r io.Reader, printLine func(string)) {
	for lines := bufio.NewReader(r); ; {
		line, err := lines.ReadString('\n')
		if line != "" {
			printLine(strings.TrimSuffix(line, "\n"))
		}
		if err != nil {
			return
		}
	}
}

// work runs the checks as a Go test, which objstoretest.Run needs, and exits.
func work(binary, folderURL string) {
	go func() {
		// No broker may go on writing if the supervisor is killed.
		_, _ = io.Copy(io.Discard, os.Stdin)
		_ = syscall.Kill(-os.Getpid(), syscall.SIGKILL)
	}()
	os.Args = []string{os.Args[0], "-test.v", "-test.timeout=1h"}
	matchAll := func(_, _ string) (bool, error) { return true, nil }
	checks := []testing.InternalTest{{Name: "Store", F: func(t *testing.T) { checkStore(t, binary, folderURL) }}}
	testing.Main(matchAll, checks, nil, nil)
}
