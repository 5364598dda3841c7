package disk

import (
	"cmp"

	"golang.org/x/sys/unix"
)

// usageOf converts the answer of statfs. Blocks are counted in f_frsize. f_bsize
// is the preferred size of a transfer, which is far larger on virtiofs and FUSE.
func usageOf(st *unix.Statfs_t) Usage {
	block := cmp.Or(int64(st.Frsize), int64(st.Bsize))
	return Usage{
		FreeBytes:       int64(st.Bavail) * block,
		TotalBytes:      int64(st.Blocks) * block,
		PrivilegedBytes: max(0, int64(st.Bfree)-int64(st.Bavail)) * block,
		FreeInodes:      st.Ffree,
		TotalInodes:     st.Files,
	}
}
