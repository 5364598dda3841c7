package crash

import (
	"errors"
	"os"
	"os/exec"
	"runtime/debug"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const faultVariable = "TEST_CRASH_FAULT"

var sink []byte

func recurse(n int) int {
	if n < 0 {
		return 0
	}
	return recurse(n+1) + 1
}

func send(s syscall.Signal) func() { return func() { _ = syscall.Kill(os.Getpid(), s) } }

// faults are keyed by a text of their trace.
var faults = map[string]func(){
	"panic: a bug":            func() { panic("a bug") },
	"nil pointer dereference": func() { (*sync.Mutex)(nil).Lock() },
	// The runtime ends concurrent map writes in the same way, but detects them by chance.
	"unlock of unlocked mutex": new(sync.Mutex).Unlock,
	"stack overflow":           func() { debug.SetMaxStack(1 << 16); os.Exit(recurse(0)) },
	"fatal error: ": func() { // out of memory, in words that depend on the build
		_ = syscall.Setrlimit(syscall.RLIMIT_AS, &syscall.Rlimit{})
		sink = make([]byte, 1<<34)
	},
	"SIGQUIT": send(syscall.SIGQUIT),
	"SIGABRT": send(syscall.SIGABRT),
	"SIGSEGV": send(syscall.SIGSEGV),
}

func TestMain(m *testing.M) {
	fault, child := faults[os.Getenv(faultVariable)]
	if !child {
		os.Exit(m.Run())
	}
	SetExit()
	go fault()
	<-time.After(time.Minute)
}

// crashed runs a process that has the fault, requires its trace, and returns its end.
func crashed(t *testing.T, fault, traceback string, attr *syscall.SysProcAttr) *os.ProcessState {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), self)
	cmd.Dir, cmd.SysProcAttr, cmd.Env = t.TempDir(), attr, []string{faultVariable + "=" + fault, "GOTRACEBACK=" + traceback}
	trace, err := cmd.CombinedOutput()
	if attr != nil && err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Skip("this machine allows no PID namespace:", err)
	}
	require.Contains(t, string(trace), fault)
	return cmd.ProcessState
}

func TestEveryCrashHasItsOwnExitCode(t *testing.T) {
	for name, attr := range map[string]*syscall.SysProcAttr{
		"ordinary process": nil,
		"PID 1":            {Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWPID},
	} {
		t.Run(name, func(t *testing.T) {
			for fault := range faults {
				end := crashed(t, fault, "", attr)
				require.Equal(t, ExitCode, end.ExitCode(), "%s: %s", fault, end) // an exit writes no core file
			}
		})
	}
}

func TestGOTRACEBACKCanAskForACoreFile(t *testing.T) {
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{}))
	end := crashed(t, "panic: a bug", "crash", nil)
	require.Equal(t, syscall.SIGABRT, end.Sys().(syscall.WaitStatus).Signal())
}
