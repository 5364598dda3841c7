//go:build !linux

package server

import "net"

// acknowledgedBytes is unknown here, so only bytes that the socket accepts count as progress.
func acknowledgedBytes(net.Conn) uint64 { return 0 }
