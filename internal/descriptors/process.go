package descriptors

import (
	"errors"
	"math"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// RecommendedMin is the number of descriptors below which uploads can fail under load.
	RecommendedMin = 512
	// RequiredMin is the number of descriptors below which a node cannot serve.
	RequiredMin = 128
	// fallbackLimit is used if the process's descriptor limit cannot be read.
	fallbackLimit = 4096
)

// ProcessLimit returns how many descriptors this process may open. Go has raised the soft
// limit to the hard one.
func ProcessLimit() int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return fallbackLimit
	}
	return int(min(limit.Cur, math.MaxInt32))
}

// lowestFreeDescriptor returns the lowest unused file descriptor. It finds it by duplicating standard error, which Go
// keeps open.
func lowestFreeDescriptor() int {
	fd, err := unix.FcntlInt(uintptr(syscall.Stderr), unix.F_DUPFD_CLOEXEC, 0)
	switch {
	case err == nil:
		_ = unix.Close(fd)
		return fd
	case errors.Is(err, unix.EMFILE):
		return math.MaxInt32
	}
	return 0
}
