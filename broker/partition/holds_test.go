package partition

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/hold"
)

func TestADivergedReplicaSaysWhyItKeepsItsSegments(t *testing.T) {
	f := tieredLog(t, 1, 2, 2, 2)
	require.NoError(t, f.ledBy(2, 5))
	f.publishOthers(t, 1, 3, 3)
	require.Zero(t, f.p.localDeletionLimit(f.p.HighWatermark()))
	require.Equal(t, []*hold.Hold{holdDiverged}, f.p.TierHolds())
	require.NoError(t, f.p.TruncateToLeader(5, Divergence{LeaderEpoch: 1, EndOffset: 10}))
	require.Empty(t, f.p.TierHolds())
}

func TestALocallyCompactedReplicaSaysWhyItKeepsItsSegments(t *testing.T) {
	f := tieredLog(t, 1, 1)
	segments := f.p.Status().Segments
	require.NoError(t, f.p.log.raw().SetCompactedTombstonesBelow(15))
	require.Empty(t, f.p.TierHolds(), "nothing could be evicted yet")
	f.remote.publish(t, f.p, segments[0])
	require.Zero(t, f.p.localDeletionLimit(f.p.HighWatermark()))
	require.Equal(t, []*hold.Hold{holdWholeLog}, f.p.TierHolds())
	f.remote.publish(t, f.p, segments[1])
	require.EqualValues(t, 20, f.p.localDeletionLimit(f.p.HighWatermark()))
	require.Empty(t, f.p.TierHolds())
}
