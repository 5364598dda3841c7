package disk

import (
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestUsageCountsBlocksInFragments(t *testing.T) {
	st := unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 100, Bfree: 20, Bavail: 10, Files: 7, Ffree: 3}
	want := Usage{FreeBytes: 40960, TotalBytes: 409600, PrivilegedBytes: 40960, FreeInodes: 3, TotalInodes: 7}
	require.Equal(t, want, usageOf(&st))
	st.Frsize = 0
	require.EqualValues(t, 10<<20, usageOf(&st).FreeBytes)
}
