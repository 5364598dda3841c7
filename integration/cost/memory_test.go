package cost

import (
	"errors"
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"strandline/integration/kit"
)

// prepareLoad gives each load the same start: no dirty pages, and warm memory for the
// bytes that it will write.
//
// A virtual machine may return free memory to its host. The first write to such a page
// costs ten times the copy, which would hide what the brokers themselves cost. So the
// pages are touched and freed here, and the kernel hands them out next. One page of
// each huge page stays mapped until release, since only whole huge pages are returned.
func prepareLoad(t testing.TB, bytes int) (release func()) {
	const hugePage = 2 << 20
	// Small fragments of free memory are handed out first, but large writes cannot use them.
	bytes += 4 << 30
	kit.Run("sync")
	page := os.Getpagesize()
	memory, err := unix.Mmap(-1, 0, (bytes/hugePage+1)*hugePage, unix.PROT_READ|unix.PROT_WRITE,
		unix.MAP_ANON|unix.MAP_PRIVATE)
	require.NoError(t, err)
	for at := 0; at < len(memory); at += page {
		memory[at] = 1
	}
	for at := 0; at < len(memory); at += hugePage {
		require.NoError(t, unix.Madvise(memory[at+page:at+hugePage], unix.MADV_DONTNEED))
	}
	return func() { require.NoError(t, unix.Munmap(memory)) }
}

// touchFreeMemory spares a load that begins at once the first touch of pages, see prepareLoad. It frees them whole, so
// they also serve the kernel's large reads from the disk. But the host takes them back after about two seconds.
func touchFreeMemory(t testing.TB, bytes int) {
	memory, err := unix.Mmap(-1, 0, bytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	require.NoError(t, err)
	_ = unix.Madvise(memory, unix.MADV_HUGEPAGE) // a kernel may lack huge pages
	page := os.Getpagesize()
	for at := 0; at < len(memory); at += page {
		memory[at] = 1
	}
	require.NoError(t, unix.Munmap(memory))
}

// cacheFiller keeps the page cache full, as it is on a broker that has run for a day. New
// pages then replace cached ones, which a virtual machine has not returned to its host.
// Unlike prepareLoad, this serves a load that writes and deletes without a bound.
type cacheFiller struct {
	file *os.File // has only holes, which take page cache but no disk space
	size int64
}

func newCacheFiller(t testing.TB) *cacheFiller {
	file, err := os.CreateTemp(t.TempDir(), "")
	require.NoError(t, err)
	t.Cleanup(func() { _ = file.Close() })
	return &cacheFiller{file: file}
}

// fill reads as many new bytes as the machine has free memory.
func (c *cacheFiller) fill(t testing.TB) {
	var machine unix.Sysinfo_t
	require.NoError(t, unix.Sysinfo(&machine))
	free := int64(machine.Freeram) * int64(machine.Unit)
	if testing.Short() {
		free = min(free, mib)
	}
	c.size += free
	require.NoError(t, c.file.Truncate(c.size))
	readToEnd(t, c.file)
}

// readToEnd reads 1 MiB at a time, and returns the number of bytes.
func readToEnd(t testing.TB, file *os.File) (bytes int) {
	buffer := make([]byte, mib)
	for {
		n, err := file.Read(buffer)
		if errors.Is(err, io.EOF) {
			return bytes
		}
		require.NoError(t, err)
		bytes += n
	}
}
