// Package ends is an input of testrun's tests. Its process ends as TEST_END says.
package ends

import (
	"os"
	"syscall"
	"testing"
)

func TestMain(m *testing.M) {
	if os.Getenv("TEST_END") == "main" {
		os.Exit(1)
	}
	m.Run()
}

func TestWaitsForItsTurn(t *testing.T) { t.Parallel() }

func TestEnds(t *testing.T) {
	if os.Getenv("TEST_END") == "kill" {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	}
	<-t.Context().Done()
}
