package kit

import (
	"fmt"
	"net/netip"
	"testing"
)

// FreeAddr returns a loopback address that is reserved until the test ends. A
// server can listen on it, also after a restart. While none does, connections to
// it are refused. Outside Linux, the address is free but not reserved.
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
