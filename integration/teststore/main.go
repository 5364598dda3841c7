package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"
)

const (
	// settleTime lets the store finish the requests that a killed worker had sent.
	settleTime = 2 * time.Second
	// deleteTimeout bounds the deletion of the folder, which no signal interrupts.
	deleteTimeout = 5 * time.Minute
)

func main() {
	switch {
	case len(os.Args) == 4 && os.Args[1] == workerFlag:
		work(os.Args[2], os.Args[3])
	case len(os.Args) != 3:
		fmt.Fprintln(os.Stderr, "usage: make test-store URL=s3://BUCKET/PREFIX")
		os.Exit(2)
	default:
		// Ctrl-C also ends a program that reads the report, such as tee.
		signal.Ignore(syscall.SIGPIPE)
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
		code := run(ctx, os.Stdout, os.Environ(), os.Args[1], os.Args[2])
		stop()
		os.Exit(code)
	}
}

// run tests the store at url, prints the report and returns the exit code.
func run(ctx context.Context, out io.Writer, environ []string, binary, url string) int {
	secrets := secretsOf(environ)
	printHidden := func(text string) { fmt.Fprintln(out, secrets.hide(text)) }
	environ = storeEnvironment(environ)
	given, err := placeOf(url, environ)
	if err != nil {
		printHidden("FAILED: " + err.Error())
		return 2
	}
	folder := given.sub("test-store-" + rand.Text())
	unchecked, err := requireNoCluster(ctx, given)
	if err == nil {
		err = requireEmpty(ctx, folder)
	}
	if err != nil {
		printHidden("FAILED: " + err.Error())
		return 1
	}
	for _, p := range unchecked {
		fmt.Fprintf(
			out,
			"warning: these credentials may not list %s, so it is unknown whether a cluster owns it\n",
			p.url(),
		)
	}
	// A URL has no credentials. Hiding them here would garble a bucket that is named like its user.
	fmt.Fprintf(out, "Testing in the empty folder %s\n", folder.url())

	testErr := supervise(ctx, environ, binary, folder.url(), printHidden)
	if testErr != nil {
		time.Sleep(settleTime)
	}
	fmt.Fprintf(out, "Deleting %s\n", folder.url())
	deleteCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), deleteTimeout)
	defer cancel()
	deleteErr := deleteFolder(deleteCtx, folder, func(err error) { printHidden("warning: " + err.Error()) })
	if err := errors.Join(testErr, deleteErr); err != nil {
		printHidden("FAILED: " + err.Error())
		return 1
	}
	fmt.Fprintln(out, "PASSED: the store works, and the folder is deleted")
	return 0
}
