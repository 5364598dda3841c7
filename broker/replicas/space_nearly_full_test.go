package replicas

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/logdir"
	"strandline/internal/disk"
)

// shrinking is a file system with less and less room.
type shrinking struct {
	disk.FS
	usage disk.Usage
	asked int
}

func (s *shrinking) Usage(string) (disk.Usage, error) {
	s.asked++
	return s.usage, nil
}

// TestAWriteLooksAtTheFreeSpace itself, between two looks of the housekeeping, where
// there is little; not more often than every nearReserveCheckEvery, and never where there is much.
func TestAWriteLooksAtTheFreeSpace(t *testing.T) {
	const reserve = 10 << 20
	fs := &shrinking{usage: disk.Usage{FreeBytes: reserve + nearReserveBytes, TotalBytes: 1 << 40}}
	now := time.Unix(1000, 0)
	space := &Space{fs: fs, reserve: reserve, now: func() time.Time { return now }}
	d := &dir{Dir: &logdir.Dir{}}
	full := func() bool { return space.diskFull(d) }
	require.False(t, full(), "nobody has looked yet")
	_, err := space.measure(d)
	require.NoError(t, err)
	require.False(t, full())
	require.Equal(t, 1, fs.asked, "there is much")

	fs.usage.FreeBytes = reserve
	_, err = space.measure(d)
	require.NoError(t, err)
	require.False(t, full())
	require.Equal(t, 3, fs.asked)
	fs.usage.FreeBytes = reserve - 1
	now = now.Add(nearReserveCheckEvery - 1)
	require.False(t, full())
	now = now.Add(1)
	require.True(t, full())
	require.True(t, full())
	require.Equal(t, 4, fs.asked)
	began := d.room.update(fs.usage, reserve, false)
	require.True(t, began, "the housekeeping says so")
}

// The clock stands still, as if all appends fitted between two checks of a client's write.
func TestAMirrorMeasuresBeforeEachAppendNearTheReserve(t *testing.T) {
	const reserve, appendBytes = 24 << 20, 4 << 20
	fs := &shrinking{usage: disk.Usage{FreeBytes: 2 * nearReserveBytes, TotalBytes: 1 << 40}}
	space := &Space{fs: fs, reserve: reserve, now: func() time.Time { return time.Unix(1000, 0) }}
	d := &dir{Dir: &logdir.Dir{}}
	_, err := space.measure(d)
	require.NoError(t, err)
	require.False(t, space.diskLowNow(d))
	require.Equal(t, 1, fs.asked, "far from the reserve, the last measurement is enough")

	fs.usage.FreeBytes = 3 * reserve
	_, err = space.measure(d)
	require.NoError(t, err)
	for !space.diskFull(d) && !space.diskLowNow(d) {
		fs.usage.FreeBytes -= appendBytes
		require.GreaterOrEqual(t, fs.usage.FreeBytes, int64(reserve), "the mirror must leave room for clients")
	}
	require.True(t, space.diskLow(d), "the status must show why the mirror waits")

	asked := fs.asked
	require.True(t, space.diskLowNow(d))
	require.Equal(t, asked, fs.asked, "paused partitions ask often, and must not measure")
}
