package server

import (
	"log/slog"
	"math"
	"syscall"
)

// fewDescriptors is the limit below which the broker warns at startup.
const fewDescriptors = 4096

// SocketsMax returns Config.MaxSockets for this process. It warns if that is low.
func SocketsMax(logger *slog.Logger) int {
	limit := descriptors()
	if limit < fewDescriptors {
		logger.Warn("few file descriptors (ulimit -n): half of them are for connections", "limit", limit, "connections", connections(limit))
	}
	return connections(limit)
}

// connections caps client connections at half of the file descriptors, regardless
// of max.connections. The other half stays available for segments, metadata and
// the tier.
func connections(descriptors uint64) int {
	return int(min(max(descriptors/2, 1), math.MaxInt32))
}

// descriptors is the limit of file descriptors of this process.
func descriptors() uint64 {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return fewDescriptors
	}
	return limit.Cur
}
