package cleaner

import (
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
)

// compactPastHorizons runs three passes, more than delete.retention.ms apart.
func (b *bench) compactPastHorizons() {
	for range 3 {
		b.compact(limits())
		b.now = b.now.Add(2 * time.Minute)
	}
}

func (b *bench) left() []string { return values(recordsOf(b.t, b.batches(0))) }

// keyindex K3.
func TestAnIndexThatOutlivedItsLogStartsAnew(t *testing.T) {
	b := newBench(t, disktest.NewCrash(1))
	defer b.close(false)
	write := func() {
		b.keyed(recordbatch.Options{}, "a", "secret", "b", "1")
		b.seal()
		b.keyed(recordbatch.Options{}, "a", "-", "c", "1")
		b.seal()
	}
	write()
	b.compactPastHorizons()
	require.Equal(t, []string{"1 b=1", "3 c=1"}, b.left())

	require.NoError(t, b.log.Close(true))
	b.cfg.Dir = path.Join(path.Dir(logDir), "another-copy")
	var err error
	b.log, err = locallog.Open(b.cfg)
	require.NoError(t, err)
	write()
	b.compactPastHorizons()
	require.Equal(t, []string{"1 b=1", "3 c=1"}, b.left())
}

// C10.
func TestTombstonesAndMarkersWaitForTheirUpload(t *testing.T) {
	b := newBench(t, disktest.NewCrash(1))
	defer b.close(false)
	b.uploaded = new(cluster.Offset(0))
	producer := recordbatch.Producer{ID: 7}
	b.keyed(recordbatch.Options{}, "a", "1", "b", "1")
	b.keyed(recordbatch.Options{Producer: &producer, Transactional: true}, "c", "aborted")
	b.marker(producer, recordbatch.ControlAbort)
	b.keyed(recordbatch.Options{Producer: &recordbatch.Producer{ID: 7, BaseSequence: 1}}, "a", "-", "b", "2")
	b.seal()
	b.compactPastHorizons()
	require.Equal(t, []string{"3 marker", "4 a deleted", "5 b=2"}, b.left())
	require.Len(t, b.aborted(0, 6), 1, "another leader may have uploaded the aborted batch")
	require.Empty(t, b.compact(limits()).Due)

	*b.uploaded = 6
	b.keyed(recordbatch.Options{}, "d", "1")
	b.seal()
	b.compact(limits())
	require.Equal(t, []string{"3 marker", "4 a deleted", "5 b=2", "6 d=1"}, b.left(), "delete.retention.ms begins now")
	*b.uploaded = 7
	b.compactPastHorizons()
	require.Equal(t, []string{"5 b=2", "6 d=1"}, b.left())
}

// C10. An import empties the tier under tombstones that have their delete horizon.
func TestAnExpiredTombstoneGoesOnceItIsUploaded(t *testing.T) {
	b := newBench(t, disktest.NewCrash(1))
	defer b.close(false)
	b.keyed(recordbatch.Options{}, "a", "-", "b", "1")
	b.seal()
	b.compact(limits())
	b.uploaded, b.now = new(cluster.Offset(0)), b.now.Add(time.Hour)
	require.Empty(t, b.compact(limits()).Due)
	b.keyed(recordbatch.Options{}, "b", "2")
	b.seal()
	b.compact(limits())
	require.Equal(t, []string{"0 a deleted", "2 b=2"}, b.left())

	*b.uploaded = 3
	require.Equal(t, DueHorizon, b.compact(limits()).Due)
	require.Equal(t, []string{"2 b=2"}, b.left())
}

func TestASegmentThatAwaitsItsUploadIsNotRewrittenForItsTombstones(t *testing.T) {
	b := newBench(t, disktest.NewCrash(1))
	defer b.close(false)
	b.uploaded = new(cluster.Offset(0))
	b.keyed(recordbatch.Options{}, "a", "-")
	b.seal()
	require.Zero(t, b.compact(limits()).BytesWritten)
}
