package kit

import (
	"os/exec"
	"runtime"
	"sync"
	"syscall"
)

// starts are asked of the one thread that starts processes.
var starts = sync.OnceValue(func() chan<- func() {
	calls := make(chan func())
	go func() {
		runtime.LockOSThread()
		for call := range calls {
			call()
		}
	}()
	return calls
})

// StartChild is cmd.Start of a process that is killed when this one ends, however it
// does. The kernel does that when the thread ends that started it: this one never
// does, as Go's others may. Only Linux can do this. Elsewhere, a test that is killed leaves its children running.
func StartChild(cmd *exec.Cmd) error {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	killWithParent(cmd.SysProcAttr)
	result := make(chan error)
	starts() <- func() { result <- cmd.Start() }
	return <-result
}

// ownSession gives a server its own share of the processors, which Linux divides by session (autogroup). A store then
// keeps up with its brokers, and a broker's low-priority threads yield to the broker, and not to every other test.
// The long forms measure, so there a server stays in the test's session, as Apache Kafka does.
func ownSession() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: !Long()} }
