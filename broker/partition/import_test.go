package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// fetch appends one batch of ten records as a follower under epoch 5.
func (f *fixture) fetch(offset, tombstonesBelow cluster.Offset) {
	b := f.batch(10)
	b.SetBaseOffset(offset)
	b.SetPartitionLeaderEpoch(1)
	require.NoError(f.t, f.p.AppendFetched(Fetched{
		LeaderEpoch:     5,
		Offset:          f.p.LogEndOffset(),
		Records:         b,
		HighWatermark:   offset + 10,
		TombstonesBelow: tombstonesBelow,
	}))
}

// trimBelowFloor returns the local start after the housekeeping has run twice.
func (f *fixture) trimBelowFloor() cluster.Offset {
	for range 2 {
		_, _, err := f.p.TrimBelowFloor(f.t.Context())
		require.NoError(f.t, err)
		f.p.flushers.Wait()
	}
	return f.p.LocalLogStartOffset()
}

func TestFollowerDropsWhatStartsBelowTheFloor(t *testing.T) {
	f := tieredLog(t, 1)
	require.NoError(t, f.ledBy(2, 5))
	f.fetch(10, 0)
	f.fetch(20, 0)
	f.publishOthers(t, 1, 1)
	require.Zero(t, f.trimBelowFloor())
	f.remote.floor = 20
	require.EqualValues(t, 10, f.trimBelowFloor(), "the tier lacks the end of the second segment")
	require.EqualValues(t, 30, f.p.ActiveBase())
	f.fetch(30, 0)
	f.publishOthers(t, 1, 1, 1, 1)
	require.EqualValues(t, 30, f.trimBelowFloor())
	require.EqualValues(t, 30, f.p.ActiveBase(), "segments above the floor are left alone")

	require.NoError(t, f.p.Close(false))
	f.open(locallog.Config{})
	producers, err := f.p.Producers()
	require.NoError(t, err)
	require.Len(t, producers, 1)
}

func TestFollowerKeepsTheTombstoneBoundWhileTheTierIsEmpty(t *testing.T) {
	f := tieredLog(t, 1)
	require.NoError(t, f.ledBy(2, 5))
	f.fetch(20, 15)
	require.Zero(t, f.p.LogEndOffset())
}

// The tier has its objects from a replica that was never compacted.
func TestLogThatLostTombstonesIsNeverJoinedToOlderValues(t *testing.T) {
	f := tieredLog(t)
	require.NoError(t, f.ledBy(2, 5))
	for _, offset := range []cluster.Offset{0, 10, 30} {
		f.fetch(offset, 25)
		require.NoError(t, f.p.Roll())
	}
	f.publishOthers(t, 1, 1)
	f.remote.floor = 10
	removed, _, err := f.p.TrimLocal(t.Context(), 20)
	require.NoError(t, err)
	require.Zero(t, removed)
	require.Zero(t, f.p.firstLocalReadOffset(), "it serves its own log, and may have to import it")

	f.publishOthers(t, 1, 1, 1)
	require.EqualValues(t, 25, f.p.firstLocalReadOffset())
	require.EqualValues(t, 20, f.trimBelowFloor())
}

func TestShortReplicaSkipsNothingDuringAnImport(t *testing.T) {
	f := tieredLog(t, 1, 1)
	f.publishOthers(t, 1)
	_, _, err := f.p.TrimLocal(t.Context(), 10)
	require.NoError(t, err)
	f.remote.end, f.remote.batches, f.remote.importing = 0, nil, true
	_, err = f.read(consumer(0))
	require.ErrorIs(t, err, ErrRemote)
}

func TestNoRewriteEndsOnceTheTopicIsTiered(t *testing.T) {
	f := tieredLog(t, 1)
	f.append(f.batch(5))
	rw, err := f.p.log.raw().BeginRewrite(0, 10)
	require.NoError(t, err)
	end, epoch, err := f.p.SealForImport()
	require.NoError(t, err)
	require.Equal(t, []int64{15, 15, 1}, []int64{int64(end), int64(f.p.ActiveBase()), int64(epoch)})
	require.ErrorIs(t, f.p.InstallRewrite(rw, 0), locallog.ErrSourceChanged)
	require.NoError(t, rw.Abort())
}

func TestReplicaRemembersThatItsPeersMayHaveBeenCompacted(t *testing.T) {
	settings := testSettings()
	settings.CleanupPolicy, settings.MaxCompactionLag = config.CleanupCompact, config.Forever
	f := leadAlone(t, settings)
	f.append(f.batch(10))
	f.p.SetConfig(testSettings())
	f.append(f.batch(10))
	require.EqualValues(t, 10, f.p.CompactedBelow())
}

func TestIdleSegmentIsSealedAtAQuarterOfTheMaximumLag(t *testing.T) {
	settings := testSettings()
	settings.CleanupPolicy, settings.Tiered, settings.TierCompacted, settings.MaxCompactionLag = config.CleanupCompact,
		true, true, time.Hour
	settings.SegmentJitter = 24 * time.Hour
	f := leadAlone(t, settings)
	for _, want := range []cluster.Offset{0, 1} {
		f.append(f.batch(1))
		f.pass(7 * time.Minute)
		require.NoError(t, f.p.RollIfDue())
		require.Equal(t, want, f.p.ActiveBase())
		f.pass(9 * time.Minute)
		require.NoError(t, f.p.RollIfDue())
		require.Equal(t, want+1, f.p.ActiveBase())
	}
}
