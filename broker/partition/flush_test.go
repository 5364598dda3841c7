package partition

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// TestEarlySync: a busy log syncs every few megabytes when the disk has a free slot,
// and no ack waits for that.
func TestEarlySync(t *testing.T) {
	settings := testSettings()
	settings.SegmentBytes = 1 << 30
	f := leadAlone(t, settings)
	slots := make(chan struct{}, 1)
	f.p.cfg.EarlySyncSlots = func() chan struct{} { return slots }
	flushedAfter := func(eighths int) int {
		for range eighths {
			b := recordbatch.NewBuilder(recordbatch.Options{})
			b.Add(1, nil, make([]byte, earlySyncBytes/8))
			_, ack, err := f.p.Append(AppendRequest{
				Records:            b.Build(),
				CurrentLeaderEpoch: cluster.NoLeaderEpoch,
				RequiredAcks:       -1,
			})
			require.NoError(t, err)
			require.Nil(t, ack)
			f.p.flushers.Wait()
		}
		return int(f.p.FlushedOffset())
	}
	require.Zero(t, flushedAfter(7))
	require.Equal(t, 8, flushedAfter(3))
	slots <- struct{}{} // another partition's sync
	require.Equal(t, 8, flushedAfter(10))
	<-slots
	require.Equal(t, 21, flushedAfter(1))
}
