package crash

import (
	"os"
	"runtime/debug"
	"syscall"
)

// ExitCode is the exit code after a crash. A shell reports the same code for a
// process that SIGABRT has killed.
const ExitCode = 134

// SetExit makes every later crash end with ExitCode or by SIGABRT. Call it once, at
// the start of main. It changes nothing if GOTRACEBACK=crash asks for a core file.
func SetExit() {
	if os.Getenv("GOTRACEBACK") == "crash" {
		return
	}
	debug.SetTraceback("crash")
	if !exitOnAbort() {
		_ = syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{}) // lowering a limit cannot fail
	}
}
