package serve

import (
	"math"
	"syscall"
)

// fewDescriptors is the limit below which the broker warns at startup.
const fewDescriptors = 4096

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
