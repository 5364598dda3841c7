package keystore

import "golang.org/x/sys/unix"

// peerHasClosed reports whether the other end has closed or reset a socket, even if bytes are unread. It never waits.
func peerHasClosed(fd int) bool {
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
	return err == nil && n > 0
}
