package mirror

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/request"
)

func TestGapMarkersAbortEachOpenTransaction(t *testing.T) {
	open := []producerstate.OpenTxn{{ProducerID: 7, ProducerEpoch: 1}, {ProducerID: 8, ProducerEpoch: 2}}
	markers, err := GapMarkers(open, request.OffsetRange{From: 8, To: 10})
	require.NoError(t, err)
	next := cluster.Offset(8)
	for b := range (Fetched{Records: markers}).Batches {
		require.NoError(t, b.VerifyCopied())
		marker, _, _ := b.Marker()
		require.Equal(t, recordbatch.ControlAbort, marker.Type)
		require.Equal(t, next, b.BaseOffset())
		require.Equal(t, open[next-8].ProducerID, b.ProducerID())
		require.Equal(t, open[next-8].ProducerEpoch, b.ProducerEpoch())
		require.EqualValues(t, recordbatch.NoTimestamp, b.MaxTimestamp())
		next = b.NextOffset()
	}
	require.EqualValues(t, 10, next)

	_, err = GapMarkers(open, request.OffsetRange{From: 9, To: 10})
	require.ErrorIs(t, err, ErrGapTooNarrow)
}

func TestGapsAreNamed(t *testing.T) {
	gaps := GapsOf(map[int32]request.SkippedOffsets{
		2: {Ranges: []request.OffsetRange{{From: 0, To: 1}}},
		0: {Earlier: 4, EarlierEnd: 20, Ranges: []request.OffsetRange{{From: 30, To: 40}}},
	})
	require.Equal(t, "0 to 19 of partition 0 (4 of them), 30 to 39 of partition 0, 0 to 0 of partition 2", gaps.String())
}
