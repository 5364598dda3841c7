//go:build amd64 || arm64

package crash

import (
	"syscall"
	"unsafe"
)

// sentToThread is SI_TKILL, the si_code of a signal that the runtime raises.
const sentToThread = -6 //nolint:unused // read by the assembly

// sigaction is the kernel's struct sigaction.
type sigaction struct{ handler, flags, restorer, mask uintptr }

// runtimeHandler gets a SIGABRT that comes from outside. It prints the trace, and
// then raises the signal again.
var runtimeHandler uintptr //nolint:unused // read by the assembly

// abortHandler returns the address of a signal handler that exits with ExitCode. The
// handler is in assembly because a crashed runtime runs no more Go code.
func abortHandler() uintptr

// exitOnAbort turns the SIGABRT that ends a crash into ExitCode. It reports whether
// the kernel has accepted the handler.
func exitOnAbort() bool {
	var action sigaction
	if !swapAbortAction(nil, &action) {
		return false
	}
	runtimeHandler, action.handler = action.handler, abortHandler()
	return swapAbortAction(&action, nil)
}

func swapAbortAction(next, previous *sigaction) bool {
	_, _, errno := syscall.RawSyscall6(syscall.SYS_RT_SIGACTION, uintptr(syscall.SIGABRT),
		uintptr(unsafe.Pointer(next)), uintptr(unsafe.Pointer(previous)), unsafe.Sizeof(sigaction{}.mask), 0, 0)
	return errno == 0
}
