// Command strandline is the server and its client commands in one binary. Most
// client commands work with any Kafka-protocol broker.
//
// This package holds the subcommands, their flags and the exit codes. Package
// cmd/serve assembles the server.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"strandline/cmd/crash"
	"strandline/cmd/serve"
)

// init keeps the main goroutine on the first thread. Tools such as top show that
// thread's priority, so metadata/background must never lower it.
func init() { runtime.LockOSThread() }

// Exit codes of every command (the server adds 3 and 4, and a crash ends by SIGABRT).
const (
	exitFailed = 1
	exitUsage  = 2
)

// exitError carries the exit code of a failure.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

// usagef reports a command line that cannot be understood.
func usagef(format string, args ...any) error {
	return &exitError{code: exitUsage, err: fmt.Errorf(format, args...)}
}

func main() {
	crash.SetExit()
	root := newRoot()
	err := root.ExecuteContext(untilSignal())
	if err == nil {
		return
	}
	code := exitFailed
	var e *exitError
	if errors.As(err, &e) {
		code = e.code
	}
	if err.Error() != "" {
		fmt.Fprintln(os.Stderr, "strandline:", explain(err))
	}
	os.Exit(code)
}

// untilSignal returns a context that the first SIGINT or SIGTERM cancels. A second
// signal ends the process at once. This is the only signal handler, so an early
// signal cannot get lost.
func untilSignal() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-signals
		cancel()
		<-signals
		os.Exit(serve.ExitSignal)
	}()
	return ctx
}

const rootExample = `  strandline server
  echo hello | strandline produce greetings
  strandline consume greetings --exit-at-end
  source <(strandline completion bash)`

func newRoot() *cobra.Command {
	root := parentOf(&cobra.Command{
		Use:           "strandline",
		Short:         "A Kafka-protocol log service with a tier on object storage",
		Example:       rootExample,
		Version:       versionText(),
		SilenceUsage:  true,
		SilenceErrors: true,
	})
	root.SetVersionTemplate("strandline {{.Version}}\n")
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		hint := ""
		if unknown := (*pflag.NotExistError)(nil); errors.As(err, &unknown) {
			hint = unknownFlag(cmd, unknown.GetSpecifiedName())
		}
		return usagef("%w%s; `%s --help` lists the flags", sentence(err), hint, cmd.CommandPath())
	})
	c := &clientFlags{}
	root.AddCommand(newServer(), newVersion(), newTopic(c), newProduce(c), newConsume(c), newGroup(c), newTxn(c), newTier(c), newCluster(c), newHealth(), newSegment(), newDocs())
	useDecimals(root)
	root.InitDefaultCompletionCmd()
	if completion, _, err := root.Find([]string{"completion"}); err == nil {
		parentOf(completion).Short = "Print the completion script for bash, zsh, fish or powershell"
	}
	return root
}

// sentence replaces a flag's parse error with the form that the flag expects.
func sentence(err error) error {
	var bad *pflag.InvalidValueError
	if !errors.As(err, &bad) {
		return err
	}
	flag := bad.GetFlag()
	want := ""
	switch kind := flag.Value.Type(); kind {
	case "duration":
		want = "a time with its unit, as in 30s"
	case "int64Slice":
		want = "whole numbers separated by commas"
	case "bool":
		want = "true or false"
	case "int16", "int32", "int64", "int":
		want = "a whole number"
		if errors.Is(err, strconv.ErrRange) {
			bits := map[string]int{"int16": 16, "int32": 32}[kind]
			if bits == 0 {
				bits = 64
			}
			want = fmt.Sprintf("%s of at most %d", want, int64(1)<<(bits-1)-1)
		}
	default:
		return err
	}
	return fmt.Errorf("--%s %s: want %s", flag.Name, bad.GetValue(), want)
}

// exactArgs is cobra.ExactArgs with our exit code and a sentence.
func exactArgs(n int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != n {
			return usagef("want %s, as in `%s`; got %s", what, cmd.UseLine(), counted(int64(len(args)), "argument"))
		}
		return nil
	}
}
