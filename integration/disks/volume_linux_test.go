package disks

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"strandline/integration/kit"
)

const (
	volumeBytes          = 1 << 30
	volumeBytesPerSecond = 4 * mib
	// The kernel's queue holds an eighth of a second of requests, as on a gp3 volume.
	queuedRequests = 64
	requestKiB     = 8
	// dirtySeconds is how long a volume needs for the dirty pages that it may have. Linux lets a fifth of the memory be
	// dirty, which gives about this time in the examples of docs/sizing.md.
	dirtySeconds = 22
)

// volume is a scaled model of a cloud volume: ext4 with a journal, on a loop device whose file has a limited rate.
type volume struct {
	Path   string // the root of the file system
	server *exec.Cmd
}

// newVolume needs root and FUSE.
//
// A process of its own serves the device's file. If the test's process did, its end could wait for writes that only it
// can serve, and every sync of the machine would then hang.
func newVolume(t *testing.T) *volume {
	v := &volume{Path: t.TempDir()}
	loop := newLoopDevice(t, v.startServer(t))
	set := func(file string, value any) {
		require.NoError(t, os.WriteFile(filepath.Join("/sys/block", loop, file), fmt.Append(nil, value), 0))
	}
	set("queue/write_cache", "write through")
	set("queue/max_sectors_kb", requestKiB)
	set("queue/nr_requests", queuedRequests)
	if _, err := os.Stat(filepath.Join("/sys/block", loop, "bdi/max_bytes")); err != nil {
		kit.Missing(t, "Linux 6.2, which limits the dirty pages of one device,")
	}
	set("bdi/strict_limit", 1)
	set("bdi/max_bytes", dirtySeconds*volumeBytesPerSecond)
	runTool(t, "mkfs.ext4", "-q", "-b", "4096", "-m", "0", "-J", "size=64", "-E", "nodiscard,assume_storage_prezeroed=1",
		"/dev/"+loop)
	require.NoError(t, unix.Mount("/dev/"+loop, v.Path, "ext4", unix.MS_NOATIME, ""))
	t.Cleanup(func() {
		v.fail() // otherwise the unmount waits for the backlog
		require.NoError(t, unix.Unmount(v.Path, unix.MNT_DETACH))
	})
	return v
}

// startServer returns the path of the served file.
func (v *volume) startServer(t *testing.T) string {
	if unix.Geteuid() != 0 || unix.Access("/dev/fuse", unix.W_OK) != nil {
		kit.Missing(t, "the right to mount with FUSE")
	}
	dir := t.TempDir()
	v.server = exec.Command(os.Args[0])
	v.server.Env = append(os.Environ(), volumeVariable+"="+dir)
	v.server.Stderr = os.Stderr
	require.NoError(t, kit.StartChild(v.server))
	t.Cleanup(func() {
		v.fail()
		_ = v.server.Wait()
		_ = unix.Unmount(dir, unix.MNT_DETACH)
	})
	file := filepath.Join(dir, volumeFile)
	kit.Eventually(
		t,
		time.Minute,
		"the volume's file is served",
		func() bool { return unix.Access(file, unix.F_OK) == nil },
	)
	return file
}

// hang leaves all requests unanswered.
func (v *volume) hang() { _ = v.server.Process.Signal(unix.SIGSTOP) }

// fail answers all requests with errors.
func (v *volume) fail() { _ = v.server.Process.Kill() }

// newLoopDevice returns the name of a new device for a file. A shared one would keep this test's settings.
func newLoopDevice(t *testing.T, file string) string {
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		kit.Missing(t, "the right to add a loop device")
	}
	t.Cleanup(func() { _ = control.Close() })
	number := 1000
	for errors.Is(unix.IoctlSetInt(int(control.Fd()), unix.LOOP_CTL_ADD, number), unix.EEXIST) {
		number++
	}
	name := fmt.Sprint("loop", number)
	runTool(t, "losetup", "--direct-io=on", "/dev/"+name, file)
	t.Cleanup(func() {
		runTool(t, "losetup", "--detach", "/dev/"+name)
		// This fails while a mount namespace of another test has a copy of the mount. The device then stays, unused.
		_ = unix.IoctlSetInt(int(control.Fd()), unix.LOOP_CTL_REMOVE, number)
	})
	return name
}

func runTool(t *testing.T, name string, args ...string) {
	out, err := exec.Command(kit.Tool(t, name), args...).CombinedOutput()
	require.NoError(t, err, "%s %s: %s", name, strings.Join(args, " "), out)
}
