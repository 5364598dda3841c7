//go:build !linux

package kit

import (
	"errors"
	"fmt"
	"net"
	"syscall"
	"testing"
)

// A test skips through onlyLinux before it needs one of these three.

const unmountBusy = 0

func inNewNetwork() *syscall.SysProcAttr { return nil }

func mountTmpfs(string, int64) error { return errors.ErrUnsupported }

// killWithParent does nothing, so only a test's cleanup ends its children.
func killWithParent(*syscall.SysProcAttr) {}

// suitable is false, because only Linux has a folder in memory.
func suitable(string) bool { return false }

// reservePort only finds a port free. On macOS, a bound socket would keep the server from listening there.
func reservePort(_ testing.TB, port int) (int, error) {
	listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		return 0, err
	}
	return listener.Addr().(*net.TCPAddr).Port, listener.Close()
}
