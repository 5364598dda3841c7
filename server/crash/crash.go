package crash

import (
	"os"
	"runtime/debug"
	"syscall"
)

// AbortOnCrash makes every later crash end by SIGABRT. Call it once, at the start of main.
// A core file would hold the whole heap, records and credentials included. None is
// written unless GOTRACEBACK=crash asks for it.
func AbortOnCrash() {
	if os.Getenv("GOTRACEBACK") != "crash" {
		debug.SetTraceback("crash")
		_ = syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{}) // lowering a limit cannot fail
	}
}
