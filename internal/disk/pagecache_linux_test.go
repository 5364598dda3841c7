package disk

import (
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestPreloadFillsThePageCache(t *testing.T) {
	const size = 1 << 20
	f, err := OS().Create(t.TempDir() + "/f")
	require.NoError(t, err)
	defer f.Close()
	_, err = f.WriteAt(make([]byte, size), 0)
	require.NoError(t, err)
	require.NoError(t, f.SyncData())
	fd, _ := f.Fd()
	require.NoError(t, unix.Fadvise(int(fd), 0, 0, unix.FADV_DONTNEED))

	f.Preload(0, 2*size) // it stops at the end of the file
	require.True(t, InPageCache(f, 0, size))
	require.True(t, readableWithoutBlocking(int(fd), 5))
	require.False(t, readableWithoutBlocking(int(fd), 2*size))
}
