package kit

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"unsafe"
)

// Disk is a file system of its own.
type Disk struct {
	Path string // its root

	t       testing.TB
	options string // of mount
	image   string // "" for tmpfs
}

// NewDisk makes a file system with that size: ext4 in a file, else tmpfs. Where
// neither can be mounted, as without root, it skips like for a missing tool.
func NewDisk(t testing.TB, bytes int64) *Disk {
	t.Helper()
	onlyLinux(t, "to mount a file system")
	root := t.TempDir()
	d := &Disk{Path: filepath.Join(root, "mounted"), t: t, options: "loop", image: filepath.Join(root, "image")}
	if err := os.Mkdir(d.Path, 0o755); err != nil {
		t.Fatal(err)
	}
	if !mountLoop("ext4", d.image, d.Path, bytes) {
		d.image = ""
		if mountTmpfs(d.Path, bytes) != nil {
			Missing(t, "the right to mount a file system")
		}
	}
	t.Cleanup(d.unmount)
	return d
}

// NewDiskOfKind makes an "ext4" or "xfs" file system in a file, or skips like for a missing tool.
func NewDiskOfKind(t testing.TB, kind string, bytes int64) *Disk {
	t.Helper()
	onlyLinux(t, "to mount a file system")
	d := &Disk{Path: t.TempDir(), t: t, options: "loop", image: filepath.Join(t.TempDir(), "image")}
	if kind == "xfs" {
		d.options += ",nouuid" // Repair mounts a copy, perhaps beside the original
	}
	if !mountLoop(kind, d.image, d.Path, bytes) {
		Missing(t, "mkfs."+kind+" with the right to mount its file system")
	}
	t.Cleanup(d.unmount)
	return d
}

func (d *Disk) unmount() {
	if err := syscall.Unmount(d.Path, 0); err != nil {
		_ = syscall.Unmount(d.Path, unmountBusy)
		d.t.Errorf("unmount %s: %v", d.Path, err)
	}
}

// Break makes every read, write and sync of the disk fail with EIO, until
// Repair. What was not written is lost, as in a power cut. It skips where the file system cannot do that.
func (d *Disk) Break() {
	d.t.Helper()
	if d.image == "" {
		Missing(d.t, "an ext4 file system, which can be shut down under the server,")
	}
	f, err := os.Open(d.Path)
	if err != nil {
		d.t.Fatal(err)
	}
	defer f.Close()
	const shutDown, withoutLog = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, which equals XFS_IOC_GOINGDOWN
	flags := uint32(withoutLog)
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, f.Fd(), shutDown, uintptr(unsafe.Pointer(&flags))); errno != 0 {
		d.t.Fatalf("shut down %s: %v", d.Path, errno)
	}
}

// Repair mounts a broken disk again, once all its files are closed.
func (d *Disk) Repair() {
	d.t.Helper()
	d.unmount()
	// A mount namespace that another test has made meanwhile keeps the broken file system alive. Mounting the same
	// image would join that one, so a copy is mounted.
	broken := d.image
	d.image += "-repaired"
	for _, args := range [][]string{{"cp", broken, d.image}, {sbin("mount"), "-o", d.options, d.image, d.Path}} {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			d.t.Fatalf("%s: %v\n%s", args[0], err, out)
		}
	}
}

func sbin(name string) string {
	if p, err := exec.LookPath(name); err == nil {
		return p
	}
	return filepath.Join("/usr/sbin", name)
}

func mountLoop(kind, image, at string, bytes int64) bool {
	f, err := os.Create(image)
	if err != nil {
		return false
	}
	defer f.Close()
	if f.Truncate(bytes) != nil {
		return false
	}
	mkfs := []string{"mkfs." + kind, "-q"}
	if kind == "ext4" {
		mkfs = append(mkfs, "-F", "-m", "0") // reserve no blocks for root, since the test runs as root
	}
	for _, args := range [][]string{
		append(mkfs, image),
		{"mount", "-o", "loop", image, at},
	} {
		if exec.Command(sbin(args[0]), args[1:]...).Run() != nil {
			return false
		}
	}
	return true
}

// FillUp writes a file in dir until the file system has no room.
func FillUp(t testing.TB, dir string) (name string) {
	t.Helper()
	name = filepath.Join(dir, "filler")
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for chunk := 1 << 20; chunk >= 512; {
		if _, err := f.Write(make([]byte, chunk)); err != nil {
			chunk /= 2
		}
	}
	return name
}
