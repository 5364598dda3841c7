package kit

import (
	"fmt"
	"net/netip"
	"syscall"
	"testing"
)

// FreeAddr returns a loopback address that is reserved until the test ends. A
// server can listen on it, also after a restart. While none does, connections to
// it are refused.
func FreeAddr(t testing.TB) string {
	t.Helper()
	port, err := reservePort(t, 0)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("127.0.0.1:%d", port)
}

// keepPort reserves the port of a server that has ended. Otherwise another test's
// server could get the port, and this test's clients with it.
func (s *Server) keepPort() {
	if addr, err := netip.ParseAddrPort(s.Addr); err == nil {
		_, _ = reservePort(s.t, int(addr.Port())) // fails if a successor already listens
	}
}

// reservePort binds a socket without listening. Linux then does not hand the port
// out for port 0 or for an outgoing connection, but a listener that names the port
// and sets SO_REUSEADDR gets it. Go and Java set that option.
func reservePort(t testing.TB, port int) (int, error) {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	t.Cleanup(func() { _ = syscall.Close(fd) })
	if err := syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		return 0, err
	}
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Port: port, Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		return 0, err
	}
	bound, err := syscall.Getsockname(fd)
	if err != nil {
		return 0, err
	}
	return bound.(*syscall.SockaddrInet4).Port, nil
}

// FreePorts reserves count consecutive ports as FreeAddr does, and returns the first.
func FreePorts(t testing.TB, count int) int {
	t.Helper()
	for range 100 {
		first, err := reservePort(t, 0)
		for i := 1; i < count && err == nil; i++ {
			_, err = reservePort(t, first+i)
		}
		if err == nil {
			return first
		}
	}
	t.Fatalf("found no %d consecutive free ports", count)
	return 0
}
