package kit

import (
	"os"
	"strconv"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

const (
	// unmountBusy is the flag that unmounts a file system with open files.
	unmountBusy = syscall.MNT_DETACH

	memoryFreeBytesMin = 4 << 30
)

func killWithParent(attr *syscall.SysProcAttr) { attr.Pdeathsig = syscall.SIGKILL }

func inNewNetwork() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
}

func mountTmpfs(at string, bytes int64) error {
	return syscall.Mount("none", at, "tmpfs", 0, "size="+strconv.FormatInt(bytes, 10))
}

// suitable reports whether a folder has room, runs programs and keeps extended
// attributes. versitygw needs those attributes.
func suitable(dir string) bool {
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) != nil || fs.Flags&unix.ST_NOEXEC != 0 || fs.Bavail*uint64(fs.Bsize) < memoryFreeBytesMin {
		return false
	}
	probe, err := os.MkdirTemp(dir, "strandline-probe-")
	if err != nil {
		return false
	}
	defer os.RemoveAll(probe)
	return unix.Setxattr(probe, "user.probe", []byte("1"), 0) == nil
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
