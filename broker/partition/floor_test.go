package partition

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// belowAFloor has one record for each offset, all of them in one local segment. The
// tier has offsets 0 to 4. It has removed 0 and 2, and emptied 3, which ends at the floor.
func belowAFloor(t *testing.T) *fixture {
	f := tieredLog(t)
	f.lead(1)
	for _, ts := range []int64{100, 200, 900, 300, 400, 250} {
		b := recordbatch.NewBuilder(recordbatch.Options{})
		b.Add(ts, []byte("k"), []byte("v"))
		f.append(b.Build())
	}
	r, err := f.read(consumer(0))
	require.NoError(t, err)
	local := batchesOf(t, bytesOf(t, &r))
	f.remote.known, f.remote.end, f.remote.floor = true, 5, 4
	f.remote.batches = []recordbatch.Batch{local[1], local[3].AppendWithoutRecords(nil), local[4]}
	return f
}

func TestOffsetsBelowTheFloorComeFromTheTier(t *testing.T) {
	f := belowAFloor(t)
	check := func() {
		for offset, want := range []cluster.Offset{1, 1, 3, 3, 4, 5} {
			req := consumer(cluster.Offset(offset))
			req.AnyReplica = true
			r, err := f.read(req)
			require.NoError(t, err)
			require.Equal(t, offset < 4, r.Tier == Remote, "offset %d", offset)
			require.Equal(t, want, batchesOf(t, bytesOf(t, &r))[0].BaseOffset())
		}
	}
	check()
	require.NoError(t, f.ledBy(2, 2))
	check()

	require.NoError(t, f.ledBy(self, 3))
	req := consumer(2)
	req.Replica = 2
	_, err := f.p.Read(req)
	require.ErrorIs(t, err, ErrMovedToTier, "a follower starts again after the tier")

	f.remote.down = errors.New("store down")
	_, err = f.read(consumer(0))
	require.ErrorIs(t, err, ErrRemote, "the local copy is no fallback")
	f.remote.down, f.remote.end = nil, 2
	_, err = f.read(consumer(2))
	require.ErrorIs(t, err, ErrRemote, "offsets that a repair has yet to restore are not skipped")
}

func TestLookupsByTimeIgnoreLocalRecordsBelowTheFloor(t *testing.T) {
	f := belowAFloor(t)
	for ts, want := range map[int64]cluster.Offset{0: 1, 201: 4, 300: 4, 401: cluster.NoOffset, MaxTimestamp: 4} {
		got, err := f.p.ListOffset(t.Context(), ListOffsetRequest{
			Timestamp:          ts,
			Replica:            cluster.NoBroker,
			CurrentLeaderEpoch: cluster.NoLeaderEpoch,
		})
		require.NoError(t, err)
		require.Equal(t, want, got.Offset, "timestamp %d", ts)
	}
}
