//go:build !linux

package keystore

import (
	"errors"
	"syscall"
)

// peerHasClosed reports whether the other end has closed or reset a non-blocking socket. Unread bytes hide a close.
func peerHasClosed(fd int) bool {
	n, _, err := syscall.Recvfrom(fd, make([]byte, 1), syscall.MSG_PEEK)
	return (n == 0 && err == nil) || errors.Is(err, syscall.ECONNRESET)
}
