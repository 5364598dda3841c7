package rangecache

import (
	"bytes"
	"io"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

func TestASpoolContinuesInAFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openWith(t, testConfig(disktest.NewCrash(1))).NewSpool(func(int64) { t.Error("the disk has room") })
		defer s.Close()
		want := make([]byte, spoolMemoryBytes+1_000_000)
		_, _ = rand.NewChaCha8([32]byte{}).Read(want)
		for piece := range slices.Chunk(want, 700_001) {
			_, err := s.Write(piece)
			require.NoError(t, err)
		}
		require.NotNil(t, s.file)
		got, err := io.ReadAll(io.NewSectionReader(s, 0, int64(len(want))))
		require.NoError(t, err)
		require.True(t, bytes.Equal(want, got))
	})
}

// freeSpaceDisk reports the free space that a test has set.
type freeSpaceDisk struct {
	disk.FS
	free atomic.Int64
}

func (d *freeSpaceDisk) Usage(string) (disk.Usage, error) {
	return disk.Usage{FreeBytes: d.free.Load(), TotalBytes: 1 << 40}, nil
}

func TestASpoolAsksForRoomAndKeepsTheReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := &freeSpaceDisk{FS: disktest.NewCrash(1)}
		setFree := fs.free.Store
		cfg := testConfig(fs)
		cfg.ReservedBytes = 512 << 20
		c := openWith(t, cfg)
		write := func(makeRoom func(int64)) error {
			setFree(cfg.ReservedBytes + spoolMemoryBytes)
			s := c.NewSpool(makeRoom)
			defer s.Close()
			_, err := s.Write(make([]byte, spoolMemoryBytes+1))
			return err
		}
		require.NoError(t, write(setFree))
		require.ErrorIs(t, write(func(int64) {}), ErrSpool, "nothing can be evicted")
		require.ErrorIs(t, write(func(int64) { <-t.Context().Done() }), ErrSpool, "the eviction hangs")
		require.False(t, c.disk.hangs())
	})
}
