package server

import (
	"net"

	"golang.org/x/sys/unix"
)

// acknowledgedBytes returns how many bytes the other end of a TCP socket has received, or 0 if that is unknown.
func acknowledgedBytes(socket net.Conn) (bytes uint64) {
	tcp, ok := socket.(*net.TCPConn)
	if !ok {
		return 0
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return 0
	}
	_ = raw.Control(func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			bytes = info.Bytes_acked
		}
	})
	return bytes
}
