package crash

import (
	"context"
	"os"
	"os/exec"
	"runtime/debug"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/chans"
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
	var limit syscall.Rlimit
	_ = syscall.Getrlimit(syscall.RLIMIT_CORE, &limit)
	limit.Cur = limit.Max // as under systemd with LimitCORE=infinity
	_ = syscall.Setrlimit(syscall.RLIMIT_CORE, &limit)
	AbortOnCrash()
	go fault()
	chans.Sleep(context.Background(), time.Minute) // the fault ends the process
}

func TestEveryCrashEndsBySIGABRT(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	for fault := range faults {
		cmd := exec.CommandContext(t.Context(), self)
		cmd.Dir, cmd.Env = t.TempDir(), []string{faultVariable + "=" + fault}
		trace, _ := cmd.CombinedOutput()
		require.Contains(t, string(trace), fault)
		require.Equal(t, syscall.SIGABRT, cmd.ProcessState.Sys().(syscall.WaitStatus).Signal(), fault)
		files, err := os.ReadDir(cmd.Dir)
		require.NoError(t, err)
		require.Empty(t, files, "%s left a core file", fault)
	}
}
