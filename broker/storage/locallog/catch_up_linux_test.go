package locallog

import (
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"strandline/broker/storage/segment"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

// agedLog is a log on the real disk, whose records are too old to be fresh.
type agedLog struct {
	*Log
	file disk.File
	// reads and bytesRead count the reads of that file.
	reads, bytesRead int64
}

func newAgedLog(t *testing.T) *agedLog {
	l, now, dir := &agedLog{}, startTime, t.TempDir()
	name := path.Join(dir, segment.Name(0, segment.LogSuffix))
	cfg := config(disktest.NewFault(disk.OS(), func(op disktest.Op) error {
		if op.Kind == disktest.OpReadAt && op.Name == name {
			l.reads++
			l.bytesRead += op.Bytes
		}
		return nil
	}))
	cfg.Dir = dir
	cfg.Settings.SegmentBytes = 1 << 30
	cfg.Now = func() time.Time { return now }
	l.Log = openLog(t, cfg)
	for range 100 {
		appendBatch(t, l.Log, 500)
	}
	now = now.Add(time.Hour)
	var err error
	l.file, err = disk.OS().Open(name)
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.file.Close() })
	if !disk.AsWritten(l.file, 0, l.Bytes()) {
		t.Skip("this kernel or file system cannot tell where a page came from")
	}
	return l
}

func (l *agedLog) evict(t *testing.T) {
	require.NoError(t, l.file.SyncData())
	fd, _ := l.file.Fd()
	require.NoError(t, unix.Fadvise(int(fd), 0, 0, unix.FADV_DONTNEED))
	if disk.InPageCache(l.file, 0, 1) {
		t.Skip("this file system does not evict pages")
	}
}

func TestPagesAsWrittenAreNotReadUnlessReadersAreStuck(t *testing.T) {
	l := newAgedLog(t)
	_, err := l.Roll()
	require.NoError(t, err)
	for _, stuck := range []bool{false, false, true} {
		l.bytesRead = 0
		s, err := readVerified(l.Log, 0, 1<<20)
		require.NoError(t, err)
		require.Equal(t, stuck, l.bytesRead > s.Bytes/10)
		require.Equal(t, stuck, s.Regions[0].Verifier == nil)
		require.False(t, s.Cold)
		s.Release()
	}
}

func TestEvictedPagesAreVerifiedWithFewReads(t *testing.T) {
	l := newAgedLog(t)
	l.evict(t)
	s, err := readVerified(l.Log, 0, 1<<20)
	require.NoError(t, err)
	defer s.Release()
	require.True(t, s.Cold)
	require.Nil(t, s.Regions[0].Verifier)
	require.InEpsilon(t, s.Bytes, l.bytesRead, 0.03)
	require.Less(t, l.reads, int64(12))
}

func TestPreloadSparesTheReadItsWait(t *testing.T) {
	l := newAgedLog(t)
	l.evict(t)
	l.Preload(0, 1<<20)
	require.True(t, disk.InPageCache(l.file, 0, 1<<20))
	s, err := readVerified(l.Log, 0, 1<<20)
	require.NoError(t, err)
	defer s.Release()
	require.False(t, s.Cold)
	require.Nil(t, s.Regions[0].Verifier)
}
